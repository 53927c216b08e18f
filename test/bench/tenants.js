// The measurements and the drawing of tenants.sh.  Each side has 20 slots.  The flood's jobs take
// 0.25 to 0.75 s, so that pg-boss, which polls twice a second, is not limited by its polling.
const { writeFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');

const SECONDS = Number(process.env.SECONDS_EACH ?? 8);
const FLOOD = Number(process.env.FLOOD ?? 100000);
const SLOTS = 20;
const PER_TENANT = 15;
const pool = new Pool();

// Each side can add the flood, add one job, and start a worker, which returns its stop function.
function stream(key, policy) {
	const { add, work } = require(`${process.env.STREAM_CLIENTS}/node`);

	return {
		flood: () => pool.query(`SELECT count(stream.xadd($1::text,
			stream.pack_text(json_build_object('tenant', 'busy', 'n', n))))
			FROM generate_series(1, $2) n`, [key, FLOOD]),
		add: (data) => add(pool, key, data),
		async start(handler) {
			const worker = work(pool, key, 'g', { concurrency: SLOTS, policy },
				(job) => handler(job.data));
			await worker.ready;
			return () => worker.stop();
		},
	};
}

async function pgBoss() {
	const { PgBoss } = require('pg-boss');
	const boss = await new PgBoss({ host: process.env.PGHOST, max: SLOTS + 2 }).start();

	await boss.createQueue('jobs');
	return {
		async flood() {
			for (let n = 0; n < FLOOD; n += 10000) {
				await boss.insert('jobs', Array.from({ length: Math.min(10000, FLOOD - n) },
					(_, i) => ({ data: { tenant: 'busy', n: n + i }, group: { id: 'busy' } })));
			}
		},
		add: (data) => boss.send('jobs', data, { group: { id: data.tenant } }),
		async start(handler) {
			for (let i = 0; i < SLOTS; i++) {
				await boss.work('jobs',
					{ groupConcurrency: PER_TENANT, pollingIntervalSeconds: 0.5 },
					([job]) => handler(job.data));
				await sleep(500 / SLOTS); // spreads the polls
			}
			return () => boss.offWork('jobs');
		},
	};
}

const sides = [
	['no fair_key', '#777777', () => stream('plain', {})],
	['pg-boss 12, groupConcurrency 15', '#d55e00', pgBoss],
	['fair_key', '#0072b2', () => stream('fair', { fair_key: 'tenant' })],
	['fair_key, max_active_per_key 15', '#009e73',
		() => stream('capped', { fair_key: 'tenant', max_active_per_key: PER_TENANT })],
];

// Ten short jobs a second, of 100 tenants.  Those that have not started a second after the last one
// count with their wait until then.
async function measure(side) {
	const jobs = [];
	let flooded = 0;

	await side.flood();
	await pool.query('VACUUM ANALYZE');
	const stop = await side.start(({ tenant, n }) => {
		if (tenant !== 'busy') {
			jobs[n].started ??= performance.now();
			return sleep(20);
		}
		flooded++;
		return sleep(250 + (n * 7919) % 500);
	});
	await sleep(500);
	const begin = performance.now();
	const adds = [];
	flooded = 0;
	for (let n = 0; n < 10 * SECONDS; n++) {
		await sleep(Math.max(begin + 100 * n - performance.now(), 0));
		jobs.push({ added: performance.now() });
		adds.push(side.add({ tenant: `tenant ${n % 100}`, n }));
	}
	await Promise.all([...adds, sleep(1000)]);
	const end = performance.now();
	const result = {
		rate: 1000 * flooded / (end - begin),
		points: jobs.map(({ added, started }) => ({
			second: (added - begin) / 1000, ms: (started ?? end) - added, waiting: !started })),
	};
	await stop();
	return result;
}

function draw(results) {
	const x = (second) => (70 + 500 * second / SECONDS).toFixed(1);
	const y = (ms) => (234 - 50 * Math.log10(Math.min(Math.max(ms, 1), 1e4))).toFixed(1);
	const text = (left, top, words, more = '') =>
		`<text x="${left}" y="${top}"${more}>${words}</text>`;
	const dot = (left, top, colour, hollow) => `<circle cx="${left}" cy="${top}" r="2.5" ` +
		`stroke="${colour}" fill="${hollow ? '#fff' : colour}"/>`;
	const title = `Wait of other tenants' jobs behind a flood of `
		+ `${FLOOD.toLocaleString('en')} (log scale)`;

	return [
		'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 840 276" width="840" height="276" ' +
			'font-family="sans-serif" font-size="12" fill="#222">',
		`<title>${title}</title>`, '<rect width="840" height="276" fill="#fff"/>',
		text(70, 18, title, ' font-weight="bold"'),
		...['1 ms', '10 ms', '100 ms', '1 s', '10 s'].flatMap((label, e) => [
			`<path d="M70 ${y(10 ** e)}h500" stroke="#d8d8d8"/>`,
			text(64, y(10 ** e), label, ' text-anchor="end" dy="4"')]),
		...[0, 1, 2, 3, 4].map((n) =>
			text(x(SECONDS * n / 4), 251, `${SECONDS * n / 4} s`, ' text-anchor="middle"')),
		text(320, 269, 'time at which the job was added', ' text-anchor="middle"'),
		...results.flatMap(({ name, colour, points }, i) => [
			...points.map((p) => dot(x(p.second), y(p.ms), colour, p.waiting)),
			dot(596, 50 + 22 * i, colour), text(606, 54 + 22 * i, name)]),
		dot(596, 160, '#222', true), text(606, 164, 'still waiting when the run ended'),
		'</svg>\n',
	].join('\n');
}

function row(name, ...cells) {
	console.log(name.padEnd(34) + cells.map((cell) => String(cell).padStart(16)).join(''));
}

(async () => {
	const results = [];

	row('', 'median wait, ms', 'longest, ms', 'never started', 'flood, jobs/s');
	for (const [name, colour, side] of sides) {
		const { points, rate } = await measure(await side());
		const waits = points.toSorted((a, b) => a.ms - b.ms);
		const shown = (p) => (p.waiting ? '> ' : '') + p.ms.toFixed(0);

		row(name, shown(waits[waits.length >> 1]), shown(waits.at(-1)),
			`${waits.filter((p) => p.waiting).length} of ${waits.length}`, rate.toFixed(1));
		results.push({ name, colour, points });
	}
	writeFileSync(process.argv[2], draw(results));
	process.exit();
})();
