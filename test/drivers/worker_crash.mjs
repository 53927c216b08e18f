// A job that kills its process.  This program restarts its worker as a supervisor would.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { add, addMany, work } from 'pg-stream-worker';
import {
	column, dead, declared, errors, finished, pool, start, stream, test, transaction, until, value,
} from './worker_harness.mjs';

const CONCURRENCY = 4;
const STARTS_MAX = 50;

// A job stays for a while, so that jobs that start together die together.  The first crash waits
// until all slots are busy.
if (process.argv[2]) {
	const { queues, policy, first } = JSON.parse(process.argv[2]);
	const on = new pg.Pool({ application_name: 'supervised' });
	let running = 0;

	for (const [key, transactional] of queues) {
		work(on, key, 'g', { concurrency: CONCURRENCY, transactional, policy, onError() {} },
			async ({ data, attempt }) => {
				running++;
				assert(attempt <= (policy.max_deliveries ?? Infinity));
				if (first) await until(() => running === CONCURRENCY * queues.length);
				// Not a wait: a job that takes time, so that others could overlap it.
				await sleep(data === 'poison' ? 20 : first ? 3_600_000 : 100);
				if (data === 'poison') process.kill(process.pid, 'SIGKILL');
			});
	}
	await once(process, 'disconnect');
	process.exit();
}

/** Lets the visibility timeout of a dead process's jobs pass, once its statements have ended. */
async function expireJobs(queues) {
	await until(() => value(`SELECT count(*) = 0 FROM pg_stat_activity
		WHERE application_name = 'supervised' AND datname = current_database()`));
	for (const [key] of queues) {
		await pool.query(`SELECT stream.xclaim($1, 'g', consumer, '0', id, idle => '2 h', justid => true)
			FROM stream.xjobs($1, 'g', 'active')`, [key]);
	}
}

/** The first queue has the poison, as its first job.  Runs workers until the condition holds. */
async function supervise(modes, options, condition) {
	const queues = modes.map((transactional, i) => [`${stream}.${i}`, transactional]);
	const policy = { retry: '1h', backoff: null, ...options };
	let done = false;

	for (const [i, [key]] of queues.entries()) {
		await addMany(pool, await declared(key), [i ? 1 : 'poison', 2, 3, 4]);
	}
	for (let starts = 0; !done; starts++) {
		assert(starts < STARTS_MAX, `the workers keep crashing before ${condition}`);
		if (starts > 0) await expireJobs(queues);
		const worker = fork(process.argv[1], [JSON.stringify({ queues, policy, first: !starts })]);

		await until(async () => {
			done = await value(`SELECT count(*) = ${queues.length} AND ${condition}
				FROM stream.queues WHERE stream::text LIKE $1`, `${stream}.%`);
			return done || !worker.connected;
		}).finally(() => worker.kill('SIGKILL'));
	}
	return column('SELECT acked::int FROM stream.groups WHERE stream::text LIKE $1 ORDER BY stream::text',
		`${stream}.%`);
}

for (const [transactional, reason] of [[false, 'timed out'], [true, 'connection lost']]) {
	const mode = transactional ? 'transactional' : 'default';

	if (!transactional) {
		await test('default: with a single attempt, no job runs again after a crash', async () => {
			assert.deepEqual(await supervise([false, false],
				{ max_deliveries: 1 }, 'sum(waiting + active + retrying) = 0'), [0, 0]);
			assert.equal((await dead(`${stream}.1`)).length, 4);
		});
	}
	for (const limit of transactional ? [1, 2] : [2]) {
		await test(`${mode}: a job that kills its process dies alone (${limit} attempts)`, async () => {
			assert.deepEqual(await supervise([transactional, transactional],
				{ max_deliveries: limit }, 'sum(waiting + active + retrying) = 0'), [3, 4]);
			assert.deepEqual(await dead(`${stream}.0`), [`"poison": ${reason}`]);
		});
	}

	// The other queue always has a job running, unless it is held back.
	await test(`${mode}: a suspect's last attempt runs alone, between other jobs`, async () => {
		const busy = await declared(`${stream}.busy`);
		const running = new Set();
		const company = [];
		let others = 0;

		await add(pool, busy, 0);
		await start({ key: busy, transactional: !transactional, concurrency: 2 }, async ({ id }) => {
			running.add(id);
			others++;
			await add(pool, busy, 0);
			await sleep(100); // Not a wait: a job that takes time, so that others could overlap it.
			running.delete(id);
		});
		await addMany(pool, stream, [1, 2, 3]);
		await pool.query("SELECT stream.xgroup_declare($1, 'g', $2)", [stream, { retry: '1h' }]);
		await transaction((client) => client.query("SELECT stream.xtake($1, 'g', 'crashed')", [stream]));
		await start({ transactional, concurrency: 3 }, async () => {
			const [before, beside] = [others, running.size];

			await sleep(150); // Not a wait: a job that takes time, so that others could overlap it.
			company.push(beside + others - before);
		});
		await finished();
		assert.deepEqual([company, await dead(), errors], [[0, 0, 0], [], []]);

		const soFar = others;
		await until(() => others > soFar);
	});

	await test(`${mode}: with unlimited attempts, its neighbours in all queues finish`, async () => {
		assert.deepEqual(await supervise([transactional, !transactional], {},
			'sum(waiting + active + retrying) = 1'), [3, 4]);
	});
}

await pool.end();
