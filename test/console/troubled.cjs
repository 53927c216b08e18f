// Queues in trouble.  Most of it takes a minute to show.
const { setTimeout: pause } = require('node:timers/promises');
const pg = require('pg');
const { advanceClock, patience } = require('./harness.cjs');

const worker = new pg.Client();

async function prepare(db) {
	advanceClock(3600); // catches up with the groups' clock
	await db.query(`
		SELECT stream.xgroup_declare('ill-' || name, 'g',
			'{"backoff": ["1h"], "target": "45s"}')
		FROM unnest('{lost,purged,failing,hung,orphan,busy,slow,names,flaky,greedy}'::text[]) name;
		SELECT stream.xdeclare('ill-busy', '{"delete_acked": true}');
		SELECT stream.xreadgroup('ill-names', 'g', 'pod-' || n) FROM generate_series(1, 1001) n;
		SELECT stream.xadd('ill-' || name, stream.fields('n', n))
		FROM (VALUES ('lost', 3001), ('failing', 50), ('hung', 50), ('orphan', 1), ('busy', 500),
			('slow', 2), ('names', 1), ('flaky', 50), ('greedy', 3), ('purged', 9)) q(name, jobs),
			generate_series(1, jobs) n`);
	await db.query(`SELECT stream.xadd('ill-lost', '{"n": 0}', maxlen => 101, refs => 'DELREF'),
		stream.xtrim('ill-purged', 0);
		SELECT stream.xnack('ill-failing', 'g', 'FAIL', id, reason => 'HTTP 503')
		FROM stream.xreadgroup('ill-failing', 'g', 'w', count => 50)`);
	await db.query("SELECT * FROM stream.xconsume('ill-lost', 'g', 'w', count => 3000)");
	await db.query(`SELECT stream.xreadgroup(key, 'g', 'w', count => 1)
		FROM unnest('{ill-orphan,ill-slow}'::text[]) key`);
	await worker.connect();
	await worker.query("BEGIN; SELECT * FROM stream.xconsume('ill-hung', 'g', 'w', count => 1)");
}

// Lets that minute pass, and returns the process id of the worker that hangs.
async function ripen(db) {
	const deadline = performance.now() + patience * 1000;

	advanceClock(61);
	while ((await db.query(
		"SELECT FROM stream.stalled WHERE stream = 'ill-hung' AND reason = 'busy'"
	)).rowCount === 0) {
		if (performance.now() > deadline) throw new Error('the worker that hangs is not reported');
		await pause(250);
	}
	await db.query(`
		SELECT * FROM stream.xconsume('ill-busy', 'g', 'w', count => 500);
		SELECT stream.xextend('ill-slow', 'g', 'w', id) FROM stream.xpending('ill-slow', 'g')`);
	await db.query(`
		SELECT stream.xnack('ill-greedy', 'g', 'SILENT', id)
		FROM stream.xreadgroup('ill-greedy', 'g', 'w');
		SELECT stream.xreadgroup('ill-flaky', 'g', 'w', count => 50);
		SELECT stream.xnack('ill-flaky', 'g', 'FAIL', id, reason => 'HTTP 503')
		FROM stream.xrange('ill-flaky', count => 40)`);
	await db.query(`SELECT stream.xack('ill-flaky', 'g', id)
		FROM stream.xrevrange('ill-flaky', count => 10)`);
	return worker.processID;
}

module.exports = { prepare, ripen };
