// Logins for transactional jobs that are many, hang or are refused.
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import pg from 'pg';
import { add, addMany } from 'pg-stream-worker';
import { Connections } from 'pg-stream-worker/dist/connections.js';
import { Group } from 'pg-stream-worker/dist/group.js';
import sessions from 'pg-stream-worker/dist/sessions.js';
import time from 'pg-stream-worker/dist/time.js';
import {
	administer, declared, errors, finished, gate, never, pool, start, stream, test, until, value,
	write, written,
} from './worker_harness.mjs';

const HOUR = 3_600_000;
const { open } = Connections.prototype;
const newPool = (options) => new pg.Pool({ idleTimeoutMillis: HOUR, ...options });
const limit = (count) => administer(`ALTER ROLE limited CONNECTION LIMIT ${count}`);

/** Counts the logins of sessions, and awaits `before` with the number of each. */
function watchLogins(before) {
	const logins = { begun: 0, running: 0, most: 0 };

	Connections.prototype.open = async function (prepare) {
		logins.most = Math.max(logins.most, ++logins.running);
		logins.begun++;
		await before?.(logins.begun);
		return open.call(this, prepare).finally(() => logins.running--);
	};
	return logins;
}

/** Starts a queue that has a backlog. */
async function backlog(on, name, jobs, handler, concurrency = 1) {
	const key = await declared(`${stream}.${name}`);

	await addMany(pool, key, [...Array(jobs).keys()]);
	return start({ on, key, transactional: true, concurrency }, handler);
}

await administer('CREATE ROLE limited LOGIN IN ROLE app');

await test('backlogs reach their concurrency with one login at a time', async () => {
	const [on, logins, over] = [newPool(), watchLogins(), gate()];
	let running = 0;

	await Promise.all([1, 2].map((name) => backlog(on, name, 10, () => ++running && over, 10)));
	await until(() => running === 20);
	assert.deepEqual([logins.begun, logins.most, errors], [20, 1, []]);
	over.open();
});

await test('empty reads pass one session on', async () => {
	const [on, all, { within }] = [newPool(), gate(), time];
	const logins = watchLogins(() => all);
	const reads = mock.method(Group.prototype, 'consume').mock;

	mock.method(time, 'within', (ms, promise) => within(ms === 250 ? HOUR : ms, promise));
	for (let name = 0; name < 10; name++) {
		await backlog(on, name, 1, never);
		await pool.query("SELECT stream.xconsume($1, 'g', 'rival', count => 100)", [`${stream}.${name}`]);
	}
	all.open();
	await until(() => reads.callCount() >= 10).finally(() => mock.reset());
	assert.deepEqual([logins.begun, errors], [1, []]);
});

await test('a read that is blocked does not keep another from logging in', async () => {
	const on = newPool();

	watchLogins();
	mock.method(Group.prototype, 'consume', never, { times: 1 });
	for (const name of [1, 2]) await backlog(on, name, 1, () => {});
	await finished(`${stream}.2`);
});

const waits = () => value(`SELECT count(*)::int FROM stream.activity
	WHERE state = 'waiting' AND starts_with(stream::text, $1)`, `${stream}.`);

/** Starts a plain and a transactional queue, wakes the latter, and runs the body. */
async function afterWakeUp(blockedMs, body) {
	const [on, { BLOCKED_MS }] = [newPool(), sessions];

	await start({ on, key: `${stream}.plain` }, () => {});
	await backlog(on, 'woken', 0, () => {});
	await until(async () => await waits() === 2);
	sessions.BLOCKED_MS = blockedMs;
	await add(pool, `${stream}.woken`, 0).then(body).finally(() => {
		sessions.BLOCKED_MS = BLOCKED_MS;
		mock.reset();
	});
}

const plainJobRuns = () => add(pool, `${stream}.plain`, 0).then(() => finished(`${stream}.plain`));

await test('a worker stays out of the wait while the read of a woken queue runs', async () => {
	const [began, over, { within }, { consume }] = [gate(), gate(), time, Group.prototype];
	let ticks = 0;

	watchLogins();
	mock.method(Group.prototype, 'consume', function (...all) {
		began.open();
		return over.then(() => consume.apply(this, all));
	});
	// The login must not use up the first 10 ms.
	mock.method(time, 'within', async (ms, promise) =>
		(ms === 10 && ++ticks && await began, within(ms, promise)));
	await afterWakeUp(HOUR, async () => {
		await began;
		await until(async () => ticks > 5 || await waits() > 0);
		assert.equal(await waits(), 0);
		over.open();
		await plainJobRuns();
	});
});

await test('a read that is blocked does not keep its worker out of the wait', async () => {
	const [began, { within }] = [gate(), time];

	mock.method(Group.prototype, 'consume', () => (began.open(), never()));
	mock.method(time, 'within', async (ms, promise) =>
		(ms === 10 && await began, within(ms, promise)));
	await afterWakeUp(sessions.BLOCKED_MS, () => began.then(plainJobRuns));
});

await test('a login that hangs does not keep its worker out of the wait', async () => {
	const logins = watchLogins(never);

	await afterWakeUp(HOUR, () => until(() => logins.begun).then(plainJobRuns));
});

await test('a login that hangs delays no read that can have another session', async () => {
	const [on, over] = [newPool(), gate()];
	const logins = watchLogins((n) => n > 1 && (over.open(), never()));

	await backlog(on, 'idle', 0, never);
	for (const name of [1, 2, 3]) await backlog(on, name, 5, () => over, 2);
	for (const name of [1, 2, 3]) await finished(`${stream}.${name}`);
	assert.deepEqual([logins.begun, errors], [2, []]);
});

await test('a long backlog passes its session to a queue that waits', async () => {
	const on = newPool();
	let [jobs, served] = [0, false];

	watchLogins((n) => n > 1 && never());
	await backlog(on, 'quiet', 0, () => { served = true; });
	await backlog(on, 'busy', 3, (job) => (jobs++, served || add(job.db, job.stream, 0)));
	await until(() => jobs > 60);
	await add(pool, `${stream}.quiet`, 0);
	await until(() => served);
});

await test('a login that hangs does not delay a stop', async () => {
	const logins = watchLogins(never);
	const worker = await backlog(newPool(), 1, 1, never);
	let stopped = false;

	await until(() => logins.begun);
	worker.stop({ timeout: HOUR }).then(() => { stopped = true; });
	await until(() => stopped);
	assert.deepEqual(errors, []);
});

await test('after a refused login, all queues back off together and use what is open', async () => {
	const [on, over, pause, all] = [newPool({ user: 'limited' }), gate(), gate(), gate()];
	const logins = watchLogins((n) => n === 2 && all.then(() => limit(0)));
	const pauses = mock.method(time, 'backOff', () => limit(-1).then(over.open).then(() => pause));

	try {
		await backlog(on, 'idle', 0, never);
		for (const name of [1, 2, 3]) await backlog(on, name, 5, () => over, 2);
		all.open();
		for (const name of [1, 2, 3]) await finished(`${stream}.${name}`);
		assert.deepEqual([logins.begun, ...new Set(errors)],
			[2, 'too many connections for role "limited"']);
	} finally {
		pauses.mock.restore();
		pause.open();
	}
});

await test('if there is room for one session only, queues that change it take turns', async () => {
	const on = newPool();
	let last;

	watchLogins(() => assert(!last || last.destroyed, 'full'));
	for (const name of [1, 2, 3]) {
		await backlog(on, name, 1, ({ db }) => {
			last = db.connection.stream;
			return db.query('CREATE TEMP TABLE mine()');
		});
		await finished(`${stream}.${name}`);
	}
	assert.deepEqual([...new Set(errors)], ['full']);
});

for (const room of [1, 2]) {
	await test(`with room for ${room}, a backlog gives sessions up for other queues`, async () => {
		const [on, sockets] = [newPool(), new Set()];
		const pin = ({ db }) => sockets.add(db.connection.stream) && db.query('LISTEN mine');

		watchLogins(() => assert([...sockets].filter(({ destroyed }) => !destroyed).length < room));
		await backlog(on, 'busy', 20,
			(job) => pin(job).then(() => add(job.db, job.stream, 0)), 10);
		await until(() => errors.length > 0);
		for (const name of [1, 2, 3]) await backlog(on, name, 1, pin);
		for (const name of [1, 2, 3]) await finished(`${stream}.${name}`);
	});
}

await test("queues that change their sessions stay within a role's limit", async () => {
	await administer('CREATE ROLE few LOGIN CONNECTION LIMIT 16 IN ROLE app');
	const on = newPool({ user: 'few' });

	watchLogins();
	for (let name = 0; name < 25; name++) {
		await backlog(on, name, 1, ({ db }) => db.query('PREPARE mine AS SELECT'));
		await finished(`${stream}.${name}`);
	}
	assert.deepEqual(errors, []);
});

await test('with maxUses: 1, each job has a new session', async () => {
	watchLogins();
	await backlog(newPool({ maxUses: 1 }), 1, 3, ({ db }) => write(db, db.processID));
	await finished(`${stream}.1`);
	assert.deepEqual([new Set(await written()).size, errors], [3, []]);
});

await pool.end();
