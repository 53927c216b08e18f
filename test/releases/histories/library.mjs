// Prints what the Node library makes of some plans: each job's outcomes, attempt by attempt.
// Only the interface of the last release is used.
//
// Usage: library.mjs PLAN-FILE LIBRARY-FOLDER
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const { Pool } = require('pg');
const { add, addMany, work, Fatal, Snooze } = require(process.argv[3]);

const RESULT = `
	SELECT 'written', n, NULL FROM written WHERE stream = $1 UNION ALL
	SELECT state, (fields->>'n')::int, deliveries FROM stream.xjobs($1, 'g') ORDER BY 1, 2`;
const FINISHED = `
	SELECT FROM stream.queues WHERE stream = $1 AND waiting + active + retrying + delayed = 0`;

const plans = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const pool = new Pool();

async function run(plan, mode) {
	const stream = `node, ${plan.name}, ${JSON.stringify(mode)}`;
	const { policy, concurrency } = plan;
	const order = [];
	const calls = plan.jobs.map(() => []);
	const options = { ...mode, policy, concurrency, onError() {} };

	await pool.query('SELECT stream.xdeclare($1)', [stream]);
	for (const job of plan.jobs.slice(0, 20)) await add(pool, stream, job);
	await addMany(pool, stream, plan.jobs.slice(20));
	const worker = work(pool, stream, 'g', options, async ({ data, db, attempt }) => {
		const outcome = data.outcomes[calls[data.n].push(attempt) - 1];

		order.push(data.n);
		assert.deepEqual(data, plan.jobs[data.n]);
		await db?.query('INSERT INTO written VALUES ($1, $2)', [stream, data.n]);
		if (outcome === 'fail') throw new Error('no');
		if (outcome === 'fatal') throw new Fatal('never');
		if (outcome === 'snooze') throw new Snooze('1ms');
	});

	await worker.ready;
	while ((await pool.query(FINISHED, [stream])).rowCount === 0);
	await worker.stop();
	console.log('history', stream);
	if (concurrency === 1) console.log('order', ...order);
	calls.forEach((attempts, n) => console.log(n, ...attempts));
	for (const row of (await pool.query({ text: RESULT, rowMode: 'array' }, [stream])).rows) {
		console.log(...row);
	}
}

for (const plan of plans) {
	for (const mode of [{}, { transactional: true }, { transactional: true, batch: 10 }]) {
		await run(plan, mode);
	}
}
await pool.end();
