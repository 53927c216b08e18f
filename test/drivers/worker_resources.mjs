// What a job leaves behind in the server and in the process, and unusual options and errors.
import assert from 'node:assert/strict';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import pg from 'pg';
import { add, addMany } from 'pg-stream-worker';
import { describe } from 'pg-stream-worker/dist/errors.js';
import {
	errors, finished, pool, start, stream, test, until, write, written,
} from './worker_harness.mjs';

const ROLLBACKS = {
	async 'on db'(db) {
		await db.query('BEGIN');
		await write(db, 0);
		assert.equal((await db.query('ROLLBACK')).command, 'ROLLBACK');
	},
	async 'after an error'(db) {
		await db.query('BEGIN');
		await write(db, 0);
		await assert.rejects(write(db, 'rejected'), { code: '22P02' });
		await db.query('ROLLBACK');
	},
	async 'in one message'(db) {
		const results = await db.query('BEGIN; SAVEPOINT s; INSERT INTO written VALUES (0); ROLLBACK');

		assert.equal(results.length, 4);
	},
	async 'of a handle that is destroyed'(db) {
		const other = await db.connect();

		await other.query('BEGIN');
		await write(other, 0);
		other.release(true);
		await db.query('SELECT');
	},
};

for (const [name, rollBack] of Object.entries(ROLLBACKS)) {
	await test(`a rollback ${name} keeps no lock`, async () => {
		const locks = [];

		await add(pool, stream, 0);
		await start({ transactional: true }, async ({ db }) => {
			await write(db, 1);
			for (let round = 0; round < 5; round++) {
				await rollBack(db);
				locks.push((await db.query(`SELECT FROM pg_locks
					WHERE pid = pg_backend_pid() AND locktype = 'transactionid'`)).rowCount);
			}
			await write(db, 2);
		});
		await finished();
		assert.deepEqual([locks, await written(), errors], [Array(5).fill(locks[0]), [1, 2], []]);
	});
}

await test("an id that the program keeps does not keep its read's payloads", async () => {
	setFlagsFromString('--expose-gc');
	const collect = runInNewContext('gc');
	const used = () => (collect(), process.memoryUsage().heapUsed);
	const [ids, jobs, bytes] = [[], 200, 50_000];

	await pool.query(`SELECT count(stream.xadd_json($1, to_jsonb(repeat('x', $2))))
		FROM generate_series(1, $3)`, [stream, bytes, jobs]);
	const before = used();

	await start({ concurrency: 5 }, ({ id }) => ids.push(id));
	await finished();
	assert.equal(ids.length, jobs);
	assert(used() - before < jobs * bytes / 2);
});

for (const [mode, options] of Object.entries({
	default: {}, transactional: { transactional: true, batch: null }, batch: { size: null },
})) {
	await test(`${mode}: null stands for the default concurrency`, async () => {
		await addMany(pool, stream, [1, 2]);
		await start({ ...options, concurrency: null }, () => {});
		await finished();
		assert.deepEqual(errors, []);
	});
}

await test("untilEmpty ends if the pool's type parsers leave all values as text", async () => {
	const on = new pg.Pool({ types: { getTypeParser: () => String } });
	const seen = [];
	let stopped = false;

	await addMany(pool, stream, [1, 2]);
	const worker = await start({ on, untilEmpty: true }, ({ data }) => seen.push(data));

	void worker.stopped.then(() => { stopped = true; });
	await until(() => stopped);
	assert.deepEqual([seen, errors], [[1, 2], []]);
});

// In quadratic time this would take an hour, and block the timers of the test.
await test('an error with a long run of blanks is described', () => {
	const error = new Error(`first \n\n a${' '.repeat(2_000_000)}b`);
	const timeout = 1000 * (process.env.PG_TEST_TIMEOUT_DEFAULT || 120);

	assert.match(runInNewContext('describe(error)', { describe, error }, { timeout }),
		/^Error: first\nDETAIL: a /);
	assert.match(describe(new Error(' \n ')), /^Error: \nSTACK: /);
});

await pool.end();
