// timeout, Retry and Snooze.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { mock } from 'node:test';
import pg from 'pg';
import { add, addMany, Retry, Snooze, work } from 'pg-stream-worker';
import {
	administer, column, dead, declared, errors, finished, gate, never, pool, start, stream, test,
	until, value, write, written,
} from './worker_harness.mjs';

if (process.argv[2] === 'freeze') {
	await work(pool, process.argv[3], 'g', { transactional: true, timeout: 1, policy: {} },
		() => process.kill(process.pid, 'SIGSTOP')).stopped;
}

// The server takes five seconds, during which the other tests run.
await add(pool, await declared('frozen'), 1);
const frozen = fork(process.argv[1], ['freeze', 'frozen']);
process.on('exit', () => frozen.kill('SIGKILL'));

// A test below revokes xgroup_declare, which that worker needs to start.
await until(() => value("SELECT true FROM stream.groups WHERE stream::text = 'frozen'"));

/** Loads the package again, as npm installs it for workspaces that need different versions. */
function secondCopy() {
	const require = createRequire(import.meta.url);
	const folder = mkdtempSync(join(dirname(process.argv[1]), 'copy-'));

	cpSync(join(dirname(require.resolve('pg-stream-worker')), '..'), folder, { recursive: true });
	try {
		return require(folder);
	} finally {
		rmSync(folder, { recursive: true });
	}
}

const HOUR = 3_600_000;

/** Runs a statement for a handler whose timeout is an hour, and fires that once it sleeps. */
function timeOutIn(timers, db, sql) {
	const [fire, , ...rest] = timers.mock.calls.findLast((call) => call.arguments[1] === HOUR).arguments;

	void until(() => value("SELECT wait_event = 'PgSleep' FROM pg_stat_activity WHERE pid = $1",
		db.processID)).then(() => fire(...rest));
	return db.query(sql);
}

for (const transactional of [false, true]) {
	await test(`Retry has its own delay, and uses an attempt: ${transactional}`, async () => {
		const calls = [];

		await addMany(pool, stream, ['later', 'soon']);
		await start({ transactional, policy: { backoff: ['1h'], max_deliveries: 3 } }, async (job) => {
			calls.push(`${job.data} ${job.attempt}`);
			if (transactional) await write(job.db, 1);
			throw job.data === 'later' ? new Retry('2 days') : new Retry(0, 'HTTP 429');
		});
		await until(async () => (await dead()).length > 0);
		assert.deepEqual(calls, ['later 1', 'soon 1', 'soon 2', 'soon 3']);
		assert.deepEqual([await dead(), await written(), errors.length],
			[['"soon": Retry: HTTP 429'], [], 4]);
		assert.deepEqual(await column(`SELECT deliveries = 1 AND due > now() + '47h'
			FROM stream.xjobs($1, 'g', 'retrying')`, stream), [true]);
		assert.throws(() => new Retry('soon'), /duration of a Retry/);
	});
}

for (const transactional of [false, true]) {
	const mode = transactional ? 'transactional' : 'default';

	await test(`${mode}: jobs that hang fail at the timeout, and free their slots`, async () => {
		const over = gate();
		const hung = [];

		await addMany(pool, stream, [1, 2, 3, 4, 5, 6]);
		await start({ transactional, concurrency: 2, timeout: 500, policy: { max_deliveries: 2 } },
			async ({ db, data, signal }) => {
				if (data > 2) return;
				hung.push([signal, over.then(() => db && write(db, -1).catch(() => {}))]);
				if (db) await write(db, data);
				await over;
			});
		await finished();
		over.open();
		await Promise.all(hung.map(([, late]) => late));
		assert.deepEqual(hung.map(([signal]) => signal.reason.name), Array(4).fill('TimeoutError'));
		assert.deepEqual([await dead(), await written()],
			[['1: timed out after 0.5 s', '2: timed out after 0.5 s'], []]);
	});

	await test(`${mode}: snoozing costs no attempt and is no error`, async () => {
		const attempts = [];

		await add(pool, stream, 1);
		await start({ transactional }, async ({ db, attempt }) => {
			if (db) await write(db, 1);
			if (attempts.push(attempt) <= 10) throw new Snooze('1ms');
		});
		await finished();
		assert.deepEqual([attempts, errors, await written()],
			[Array(11).fill(1), [], transactional ? [1] : []]);
	});

	await test(`${mode}: Snooze and Fatal may come from another copy of the package`, async () => {
		const copy = secondCopy();
		const namesake = Object.assign(new Error('ours'), { name: 'Fatal' });
		const attempts = { snooze: [], fatal: [], namesake: [] };

		assert.notEqual(copy.Snooze, Snooze);
		await addMany(pool, stream, Object.keys(attempts));
		await start({ transactional, policy: { max_deliveries: 2 } }, ({ data, attempt }) => {
			if (attempts[data].push(attempt) > 3) return;
			throw { snooze: new copy.Snooze(1), fatal: new copy.Fatal('hopeless'), namesake }[data];
		});
		await finished();
		assert.deepEqual(attempts, { snooze: [1, 1, 1, 1], fatal: [1], namesake: [1, 2] });
	});

	await test(`${mode}: a snoozed job lets others pass`, async () => {
		const seen = [];

		await addMany(pool, stream, [1, 2, 3]);
		await start({ transactional }, ({ data }) => {
			if (seen.push(data) === 1) throw new Snooze('1 hour');
		});
		await until(() => seen.length >= 3);
		assert.deepEqual(seen, [1, 2, 3]);
	});

	await test(`${mode}: a pause stops the group and keeps the order`, async () => {
		const seen = [];

		await addMany(pool, stream, [1, 2, 3]);
		await start({ transactional, batch: transactional ? 3 : 1, policy: { max_deliveries: 5 } },
			({ data, attempt }) => {
				if (seen.push(`${data}/${attempt}`) === 1) throw new Snooze(3_600_000, { pause: true });
			});
		await until(() => value(`SELECT (options->>'paused_until')::timestamptz > now() + '50 min'
			FROM stream.options WHERE stream::text = $1 AND grp = 'g'`, stream));
		assert.deepEqual(seen, ['1/1']);
		await pool.query(`SELECT stream.xgroup_declare($1, 'g', '{"paused": false}')`, [stream]);
		await finished();
		assert.deepEqual([seen, errors], [['1/1', '1/1', '2/1', '3/1'], []]);
	});

	await test(`${mode}: jobs only lengthen a pause, even at the same moment`, async () => {
		const all = gate();
		let running = 0;

		await addMany(pool, stream, [1, 1, 1, 9, 1, 1]);
		await start({ transactional, concurrency: 6, policy: { max_deliveries: 5 } }, async ({ data }) => {
			await (++running < 6 ? all : all.open());
			throw new Snooze(`${data}h`, { pause: true });
		});
		await all;
		await until(() => value('SELECT active = 0 FROM stream.queues WHERE stream::text = $1', stream));
		assert.equal(await value(`SELECT (options->>'paused_until')::timestamptz > now() + '8h'
			FROM stream.options WHERE stream::text = $1 AND grp = 'g'`, stream), true);
	});

	await test(`${mode}: a role that may not pause the group postpones its job`, async () => {
		const attempts = [];

		await administer(`DROP ROLE IF EXISTS ${stream}; CREATE ROLE ${stream} LOGIN;
			SET ROLE ${process.env.PGUSER};
			SELECT stream.xgroup_declare('${stream}', 'g', '{"retry": "1h", "max_deliveries": 1}');
			SELECT stream.xgrant('${stream}', 'SELECT, UPDATE', '${stream}');
			RESET ROLE;
			REVOKE EXECUTE ON FUNCTION stream.xgroup_declare FROM PUBLIC`);
		try {
			await add(pool, stream, 1);
			await start({ on: new pg.Pool({ user: stream }), transactional, policy: null },
				({ attempt }) => {
					if (attempts.push(attempt) === 1) throw new Snooze(1, { pause: true });
				});
			await finished();
		} finally {
			await administer('GRANT EXECUTE ON FUNCTION stream.xgroup_declare TO PUBLIC');
		}
		assert.deepEqual([attempts, errors],
			[[1, 1], [`permission denied to pause group "g" of stream "${stream}"; only the job waits`]]);
	});
}

await test('the timeout cancels a statement, and the batch goes on', async () => {
	const timers = mock.method(globalThis, 'setTimeout');
	const transactions = new Set();

	await addMany(pool, stream, [1, 2, 3]);
	await start({ transactional: true, batch: 3, timeout: HOUR, policy: { max_deliveries: 2 } },
		async ({ db, data, attempt }) => {
			const { rows } = await db.query('SELECT pg_current_xact_id() AS xid');

			if (attempt === 1) transactions.add(rows[0].xid);
			await write(db, data);
			if (data === 2 && attempt === 1) await timeOutIn(timers, db, 'SELECT pg_sleep(3600)');
		});
	await finished().finally(() => timers.mock.restore());
	assert.deepEqual([await written(), transactions.size, errors],
		[[1, 2, 3], 1, ['timed out after 3600 s']]);
});

await test('a statement that ignores the cancel loses its connection', async () => {
	const timers = mock.method(globalThis, 'setTimeout');

	await add(pool, stream, 1);
	await start({ transactional: true, timeout: HOUR }, ({ db }) => timeOutIn(timers, db, `DO $$ BEGIN LOOP
		BEGIN PERFORM pg_sleep(3600); EXCEPTION WHEN query_canceled THEN END; END LOOP; END $$`));
	await until(async () => (await dead())[0] === '1: connection lost')
		.finally(() => timers.mock.restore());
	// The server cannot tell that from a neighbour's crash, so the attempt is repeated alone.
	const once = ['timed out after 3600 s', 'a statement has not ended after its job timed out'];
	assert.deepEqual(errors, [...once, ...once]);
});

await test("a job that starts later gets its own time, not the rest of another's", async () => {
	const lasted = [];
	const added = [];

	// The library sets the deadline before it calls the handler, so the stopwatch starts here.
	const addNext = () => add(pool, stream, added.push(performance.now()) - 1);

	await start({ concurrency: 2, timeout: 200 }, async ({ data, signal }) => {
		const began = performance.now();
		const aborted = once(signal, 'abort');

		if (data < 3) await until(() => performance.now() > began + 100).then(addNext);
		await aborted;
		lasted.push(performance.now() - added[data]);
	});
	await addNext();
	await until(() => lasted.length === 4);
	assert(Math.min(...lasted) >= 200, String(lasted));
});

await test('a worker stops once many handlers ignore their timeout', async () => {
	await addMany(pool, stream, Array(10).fill(0));
	await assert.rejects((await start({ timeout: 1 }, never)).stopped, /10 handlers still run/);
});

await test('durations are checked', () => {
	for (const duration of ['30', 'soon', '1 month', -1, NaN, Infinity, undefined, new Date()]) {
		assert.throws(() => new Snooze(duration), /duration of a Snooze must be/);
	}
	assert.throws(() => new Snooze(1, { paused: true }), /unknown option "paused"/);
	assert.deepEqual(['1.5s', '2 minutes', '1h', 7].map((d) => new Snooze(d).ms),
		[1500, 120_000, 3_600_000, 7]);
	for (const timeout of [0, '5', 2 ** 31]) {
		assert.throws(() => work(pool, stream, 'g', { timeout }, never), /timeout must be/);
	}
});

await test("the server frees a frozen worker's job", async () => {
	await until(async () => (await column(
		"SELECT FROM stream.xjobs('frozen', 'g') WHERE state <> 'active' AND deliveries = 1")).length);
});

frozen.kill('SIGKILL');
await once(frozen, 'exit');
await pool.end();
