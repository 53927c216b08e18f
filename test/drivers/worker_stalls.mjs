// Slow, silent and refused logins, which must not stall the queues that have a session.
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import pg from 'pg';
import { add, addMany } from 'pg-stream-worker';
import { Connections } from 'pg-stream-worker/dist/connections.js';
import { Group } from 'pg-stream-worker/dist/group.js';
import sessions from 'pg-stream-worker/dist/sessions.js';
import { StandbyWait } from 'pg-stream-worker/dist/standby.js';
import time from 'pg-stream-worker/dist/time.js';
import {
	administer, declared, errors, finished, gate, never, pool, start, stream, test, until, value,
} from './worker_harness.mjs';

const HOUR = 3_600_000;
const { open } = Connections.prototype;
const { backOff, within } = time;
const newPool = (options) => new pg.Pool({ idleTimeoutMillis: HOUR, ...options });

/** A test in which a login counts as working for as long as it takes. */
const withMocks = (name, body) => test(name, async () => {
	sessions.STUCK_MS = HOUR;
	await body().finally(() => mock.reset());
});

async function queue(on, name, jobs, handler) {
	await addMany(pool, await declared(`${stream}.${name}`), Array(jobs).fill(0));
	await start({ on, key: `${stream}.${name}`, transactional: true }, handler);
}

async function stopsItself(worker) {
	let stopped = false;

	void worker.stopped.then(() => { stopped = true; });
	await until(() => stopped);
}

/** Returns the order in which a backlog's jobs, b, and another queue's, q, run in one session. */
async function besideLogin() {
	const [on, loggingIn] = [newPool(), gate()];
	let [logins, order] = [0, ''];

	mock.method(Connections.prototype, 'open', function (prepare) {
		return ++logins === 1 ? open.call(this, prepare) : (loggingIn.open(), never());
	});
	await queue(on, 'quiet', 0, () => { order += 'q'; });
	await queue(on, 'busy', 5, () => (order += 'b', loggingIn));
	await until(() => order);
	await add(pool, `${stream}.quiet`, 0);
	await until(() => order.length === 6);
	return order;
}

await withMocks('a backlog keeps its session while another queue logs in', async () => {
	assert.deepEqual([await besideLogin(), errors], ['bbbbbq', []]);
});

await withMocks('they take turns once that login is stuck', async () => {
	sessions.STUCK_MS = 0;
	assert.deepEqual([await besideLogin(), errors], ['bqbbbb', []]);
});

await withMocks('a queue gets a login beside a backlog that never ends', async () => {
	const on = newPool();
	let jobs = 0;

	await queue(on, 'quiet', 0, () => {});
	await queue(on, 'busy', 3, (job) => (jobs++, add(job.db, job.stream, 0)));
	await until(() => jobs > 3);
	await add(pool, `${stream}.quiet`, 0);
	await finished(`${stream}.quiet`);
});

/** Returns a pool whose next login hangs in this hook, after `arm`, until its time is up. */
function silentIn(hook) {
	const silent = gate();
	const hang = (db) => armed && (armed = false, silent.open(db), never());
	const hooks = { onConnect: hang, verify: (db, done) => hang(db) || done() };
	let armed = false;

	mock.method(StandbyWait.prototype, 'outlast', async () => false);
	mock.method(time, 'within', (ms, promise) => armed && ms === HOUR
		? Promise.race([promise.then(() => true), silent.then(() => false)]) : within(ms, promise));
	const on = newPool({ [hook]: hooks[hook], connectionTimeoutMillis: HOUR });

	return { on, silent, arm: () => { armed = true; } };
}

for (const hook of ['onConnect', 'verify']) {
	await withMocks(`a session that goes silent in ${hook} is closed and replaced`, async () => {
		const { on, silent, arm } = silentIn(hook);

		for (const name of [1, 2]) await queue(on, name, 0, () => {});
		mock.method(Connections.prototype, 'open', function (prepare) {
			arm();
			return open.call(this, prepare);
		}, { times: 1 });
		for (const name of [1, 2]) await add(pool, `${stream}.${name}`, 0);
		for (const name of [1, 2]) await finished(`${stream}.${name}`);
		const { processID } = await silent;

		await until(() => value('SELECT count(*) = 0 FROM pg_stat_activity WHERE pid = $1', processID));
		assert.deepEqual([...new Set(errors)], ['Query read timeout']);
	});

	await withMocks(`a worker whose first connection goes silent in ${hook} fails to start`, async () => {
		const { on, arm } = silentIn(hook);
		let refusal;

		arm();
		start({ on }, () => {}).catch((error) => { refusal = error; });
		await until(() => refusal);
		assert.equal(refusal.message, 'Query read timeout');
	});
}

await withMocks("a login has 30 seconds by default", async () => {
	const limits = mock.method(time, 'within').mock;
	const loggingIn = gate();
	const onConnect = () => loggingIn.open(limits.calls.map((call) => call.arguments[0]));

	await start({ on: newPool({ onConnect }) }, () => {});
	assert.deepEqual(await loggingIn, [30_000]);
});

await withMocks('untilEmpty ends although a session has the last connection', async () => {
	await administer('CREATE ROLE pair LOGIN CONNECTION LIMIT 2 IN ROLE app');
	await add(pool, stream, 0);
	await stopsItself(await start({
		on: newPool({ user: 'pair', idleTimeoutMillis: 1000 }), transactional: true, untilEmpty: true,
		concurrency: 2,
	}, () => until(() => value(`SELECT count(*) > 0 FROM stream.activity
		WHERE state = 'waiting' AND stream::text = $1`, stream))));
	await finished();
	assert(errors.every((message) => /too many connections/.test(message)));
});

for (const transactional of [false, true]) {
	await withMocks(`a refused check backs off, and reads nothing (${transactional})`, async () => {
		const { hasEntries } = Group.prototype;
		const pauses = mock.method(time, 'backOff', () => backOff(1)).mock;
		const reads = mock.method(Group.prototype, transactional ? 'consume' : 'read').mock;
		let checks = 0;

		// The first check belongs to the startup.
		mock.method(Group.prototype, 'hasEntries', async function (db) {
			assert(++checks === 1 || checks > 4, 'refused');
			return hasEntries.call(this, db);
		});
		await stopsItself(await start({ transactional, untilEmpty: true }, () => {}));
		assert.deepEqual([pauses.calls.map((call) => call.arguments[0]), reads.callCount(), errors],
			[[1, 2, 3], 0, Array(3).fill('refused')]);
	});
}

await pool.end();
