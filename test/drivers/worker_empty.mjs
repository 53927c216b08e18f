// untilEmpty.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import pg from 'pg';
import { add, addMany, Snooze } from 'pg-stream-worker';
import {
	column, dead, errors, gate, pool, start, stream, test, transaction, until,
} from './worker_harness.mjs';

const numbers = (count) => [...Array(count).keys()];
const declare = (options) => pool.query("SELECT stream.xgroup_declare($1, 'g', $2)", [stream, options]);

async function stopsItself(worker) {
	let stopped = false;

	void worker.stopped.then(() => { stopped = true; });
	await until(() => stopped);
}

for (const [mode, options] of Object.entries({
	default: {}, transactional: { transactional: true }, batch: { size: 1 },
})) {
	const begin = (more, handler) => start({ ...options, untilEmpty: true, ...more },
		(job) => handler(options.size ? job[0] : job));

	/** Returns the payloads that the worker has seen by the time it stops. */
	async function run(more = {}, handler = () => {}) {
		const seen = [];

		await stopsItself(await begin(more, (job) => (seen.push(job.data), handler(job))));
		return seen;
	}

	await test(`${mode}: it stops at once on an empty queue, and leaves no consumer`, async () => {
		assert.deepEqual([await run(), errors], [[], []]);
		assert.deepEqual(await column("SELECT name FROM stream.xinfo_consumers($1, 'g')", stream), []);
	});

	await test(`${mode}: it works off the backlog, and the jobs that those add`, async () => {
		await addMany(pool, stream, numbers(50));
		const seen = await run({ concurrency: 8 }, ({ db = pool, data }) =>
			data >= 49 && data < 55 && add(db, stream, data + 1));

		assert.deepEqual([seen.sort((a, b) => a - b), errors], [numbers(56), []]);
	});

	await test(`${mode}: it takes new jobs while one is running`, async () => {
		const second = gate();

		await add(pool, stream, 1);
		assert.deepEqual(await run({ concurrency: 2 }, ({ data }) =>
			data === 1 ? add(pool, stream, 2).then(() => second) : second.open()), [1, 2]);
	});

	await test(`${mode}: it follows an order_key to its end, past dead jobs`, async () => {
		const jobs = numbers(20).map((n) => ({ key: 'a', n }));

		await addMany(pool, stream, jobs);
		assert.deepEqual(await run({ concurrency: 4, policy: { order_key: 'key' } },
			({ data }) => assert(data.n % 5 > 0)), jobs);
		assert.equal((await dead()).length, 4);
	});

	await test(`${mode}: it goes on after reads that only park jobs`, async () => {
		await addMany(pool, stream, numbers(251).map((n) => ({ key: n % 250 })));
		await declare({ order_key: 'key', retry: '1h' });
		await pool.query(`SELECT stream.xnack($1, 'g', 'FAIL', array_agg(id))
			FROM stream.xreadgroup($1, 'g', 'other', count => 1000)`, [stream]);
		await run();
		assert.deepEqual(await column("SELECT DISTINCT state FROM stream.xjobs($1, 'g')", stream),
			['dead']);
	});

	await test(`${mode}: it runs suspects`, async () => {
		await addMany(pool, stream, [1, 2, 3]);
		await declare({ retry: '1h' });
		await transaction((db) => db.query("SELECT stream.xtake($1, 'g', 'crashed')", [stream]));
		assert.deepEqual((await run({ concurrency: 3 })).sort(), [1, 2, 3]);
	});

	await test(`${mode}: it waits for no backoff, delay, pause or rate`, async () => {
		const policy = { max_deliveries: 5, backoff: ['1h'] };

		await add(pool, stream, 0, { delay: '1h' });
		await addMany(pool, stream, [1, 2, 3, 4, 5]);
		assert.deepEqual(await run({ policy }, ({ data }) => {
			throw data === 1 ? new Error('declined') : new Snooze('1h', { pause: data === 3 });
		}), [1, 2, 3]);
		assert.deepEqual(await run({ policy: { ...policy, paused: false, rate: 1, rate_period: '1h' } }),
			[3]);
	});

	await test(`${mode}: a failure does not pass for an empty queue`, async () => {
		let probes = 0;

		class Client extends pg.Client {
			async query(config, ...rest) {
				if (/xwaitgroup\(/.test(config.text) && ++probes === 2) {
					await add(pool, stream, 1);
					throw new Error('cut off');
				}
				return super.query(config, ...rest);
			}
		}
		assert.deepEqual([await run({ on: new pg.Pool({ Client }) }), errors], [[1], ['cut off']]);
	});
}

await test('stopped rejects if it cannot start, but handling ready is enough', () => {
	const statusOf = (untilEmpty, code) => spawnSync(process.execPath, ['-e', `
		const worker = require('pg-stream-worker').work(new (require('pg').Pool)(),
			'missing', 'g', { untilEmpty: ${untilEmpty} }, () => {});

		worker.ready.catch(() => {});
		${code}`], { cwd: new URL('.', import.meta.url) }).status;
	const awaiting = `worker.stopped.then(() => process.exit(2),
		({ message }) => process.exit(/does not exist/.test(message) ? 3 : 4))`;

	assert.deepEqual([statusOf(true, awaiting), statusOf(true, ''), statusOf(false, awaiting)],
		[3, 0, 2]);
});

await pool.end();
