// The console's verdicts and forecasts for given facts.  Prints a line of JSON for each case.
const path = require('node:path');
const { pathToFileURL } = require('node:url');

const load = (name) =>
	import(pathToFileURL(path.join(process.env.STREAM_CLIENTS, 'console/dist', name)));

const NOW = 100_000 * 60_000 + 59_000;
const ago = (seconds) => NOW - seconds * 1000;
const stall = (reason) => ({ stalls: [{ reason, detail: '', pid: null, until: null }] });

// It has finished 100 jobs in each of the last minutes, and none was added.
const HEALTHY = {
	waiting: 500, active: 1, retrying: 0, dead: 0, missed: 0, oldest: 600_000, paused: 'f',
	stalls: [], failed_in_a_row: 0, recent_finished: 500, recent_failed: 0,
	last_read: ago(1), last_finished: ago(1), last_missed: null,
};
const EMPTY = { waiting: 0, active: 0, oldest: null };
const UNPROVEN = { last_finished: null, recent_finished: 0 };

const CASES = [
	['healthy', {}, 'good running, empty in 4 min'],
	['empty', EMPTY, 'good keeping up'],
	['a few failures', { recent_failed: 20 }, 'good running, empty in 4 min'],
	['a fifth fail', { recent_failed: 125 }, 'warn failures, empty in 4 min'],
	['four fifths fail', { recent_failed: 2000 }, 'bad failing, empty in 4 min'],
	['four fifths failed', { ...EMPTY, recent_failed: 2000 }, 'bad failing'],
	['four of five fail', { ...EMPTY, recent_failed: 4, recent_finished: 1 }, 'warn failures'],
	['one retry succeeded', { ...EMPTY, recent_failed: 1, recent_finished: 1 }, 'good keeping up'],
	['a young backlog', { ...UNPROVEN, oldest: 5000 }, 'plain starting, not moving'],
	['jobs start but never finish', UNPROVEN, 'warn no progress, not moving'],
	['ids of the future', { ...UNPROVEN, oldest: 0 }, 'warn no progress, not moving'],
	['limited', stall('rate'), 'info rate limit, empty in 4 min'],
	['limited, and never finishing', { ...UNPROVEN, ...stall('rate') },
		'warn no progress, not moving'],
	['keys take turns', stall('blocked key'), 'info blocked key, empty in 4 min'],
	['a key waits for a retry', { ...stall('blocked key'), retrying: 1 }, 'warn blocked key'],
	['a worker died, others go on', stall('busy'), 'warn slow or stuck'],
	['just stopped', { last_finished: ago(20) }, 'good running, not moving'],
	['stuck', { ...stall('busy'), last_read: ago(70), last_finished: ago(70) },
		'bad stuck, not moving'],
	['breaker open', stall('circuit breaker'), 'bad circuit breaker'],
	['just paused', { paused: 't' }, 'warn paused'],
	['only a backoff is left', { waiting: 0, active: 0, retrying: 1 }, 'good running'],
	['a recent loss', { ...EMPTY, missed: 9, last_missed: ago(3600) }, 'bad lost jobs'],
	['an old loss', { ...EMPTY, missed: 9, last_missed: ago(90_000) }, 'good keeping up'],
	['a loss of unknown age', { ...EMPTY, missed: 9 }, 'warn lost jobs'],
	['losses not counted', { ...EMPTY, missed: undefined }, 'warn unknown'],
];

async function main() {
	const [{ findings }, { ratesOf }] = await Promise.all(['verdict.js', 'history.js'].map(load));
	const minutes = [3, 2, 1, 0].map((i) =>
		({ start: ago(59 + 60 * i), added: 0, finished: 100, failed: 0, dead: 0, backlog: 500 }));

	for (const [name, facts, expected] of CASES) {
		// The driver returns numbers as text.
		const queue = JSON.parse(JSON.stringify({ ...HEALTHY, ...facts },
			(_, value) => typeof value === 'number' ? String(value) : value));
		const [{ tone, label }] = findings(queue, NOW);
		const { trend } = ratesOf(queue, minutes, NOW);
		const got = `${tone} ${label}${trend ? `, ${trend}` : ''}`;

		console.log(JSON.stringify({ name, got, expected }));
	}
}

main();
