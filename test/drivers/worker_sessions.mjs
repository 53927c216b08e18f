// Which connections a worker keeps, and what its queues find in them.  POOLER is the socket folder
// of a PgBouncer in transaction mode.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { mock } from 'node:test';
import pg from 'pg';
import { add, addMany } from 'pg-stream-worker';
import {
	administer, column, errors, finished, gate, pool, start, stream, test, until, value, write,
	written,
} from './worker_harness.mjs';

const { change, state } = JSON.parse(readFileSync(new URL('worker_sessions.json', import.meta.url)));
const STATE = `SELECT ARRAY[${state.map((sql) => `(${sql})::text`)}] AS state, 1 AS parsed,
	current_setting('app.tenant', true)`;
const SHOW_MARK = 'SHOW stream.session_mark';
const HOUR = 3_600_000;

const sent = mock.method(pg.Client.prototype, 'query');
const statements = (name = stream) => sent.mock.calls
	.filter((call) => call.this.connectionParameters.application_name === name)
	.map(({ arguments: [config] }) => typeof config === 'string' ? { text: config } : config);
const waitsFor = (key, name) => statements(name)
	.filter(({ text, values }) => /xwaitgroup_many/.test(text) && values[0].includes(key)).length;

const newPool = (options, Pool = pg.Pool) =>
	new Pool({ application_name: stream, idleTimeoutMillis: HOUR, ...options });
const pids = () => column(`SELECT pid FROM pg_stat_activity
	WHERE application_name = $1 AND datname = current_database()`, stream);
const closed = (pid) => until(async () => !(await pids()).includes(pid));

/** Starts a queue.  The result runs a handler as its job, and waits until the slot is free. */
async function queue(on, name) {
	const { application_name: application } = on.options;
	const key = `${application}.${name}`;
	let next;

	await start({ on, key, transactional: true }, (job) => next(job));
	return async (handler) => {
		let result;
		let waits;

		next = async ({ db }) => {
			waits = waitsFor(key, application);
			result = await handler(db);
		};
		await add(pool, key, 0);
		await finished(key);
		await until(() => waitsFor(key, application) > waits);
		return result;
	};
}

async function queues(on, count = 2) {
	const all = [];

	while (all.length < count) all.push(await queue(on, all.length));
	return all;
}

const connectionOf = (db) => db.processID;
const running = (sql) => (db) => db.query(sql).then(() => db.processID);
const setTenant = running('SET LOCAL app.tenant = 7');
const stateOf = async (db) =>
	[(await db.query(STATE)).rows, db.listenerCount('notice'), db.listenerCount('notification')];

await test('25 queues whose jobs run one by one need one session, and no round trip', async () => {
	const used = new Set();

	for (const run of await queues(newPool(), 25)) used.add(await run(connectionOf));
	assert.deepEqual([used.size, errors], [1, []]);
	assert((await pids()).length <= 5);
	assert.deepEqual(statements().filter(({ text }) => text.includes(SHOW_MARK))
		.map(({ text }) => text.endsWith(`COMMIT /* stream_job */; ${SHOW_MARK}`)),
	Array(25).fill(true));
});

await test('a single queue asks for no mark', async () => {
	const run = await queue(newPool(), 1);

	assert.equal(await run(setTenant), await run(setTenant));
	assert.deepEqual(statements().filter(({ text }) => /session_mark/.test(text)), []);
});

for (const [name, leave] of Object.entries({
	...Object.fromEntries(change.map((sql) => [sql, running(sql)])),
	'SET LOCAL': setTenant,
	'a named statement': running({ name: 'mine', text: 'SELECT' }),
	'a type parser': (db) => db.setTypeParser(pg.types.builtins.INT4, () => 'changed'),
	'a listener for notices': (db) => void db.on('notice', () => {}),
	'a listener for notifications': (db) => void db.on('notification', () => {}),
})) {
	await test(`on any server, only its own queue finds a handler's change: ${name}`, async () => {
		const [first, second] = await queues(newPool());
		const fresh = await second(stateOf);

		await pool.query("SELECT stream.xgrant($1, 'UPDATE', 'pg_database_owner')",
			[`${stream}.0`]);
		await first(leave);
		const left = await first(stateOf);

		assert.notDeepEqual(left, fresh);
		assert.deepEqual([await second(stateOf), await first(stateOf), errors], [fresh, left, []]);
	});
}

await test("on any server, an erasure does not see another queue's tenant", async () => {
	const [notes, erasures] = await queues(newPool());

	await pool.query(`CREATE TABLE note(tenant text);
		ALTER TABLE note ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY own
		ON note USING (tenant = coalesce(current_setting('app.tenant', true), tenant))`);
	await notes(running('SET LOCAL app.tenant = 7; INSERT INTO note VALUES (7)'));
	assert.equal((await erasures((db) => db.query('DELETE FROM note'))).rowCount, 1);
});

await test("on any server, a rare job does not find its last run's temporary table", async () => {
	const [run] = await queues(newPool({ idleTimeoutMillis: undefined }));

	await closed(await run(running('CREATE TEMP TABLE staging()')));
	await run(running('CREATE TEMP TABLE staging()'));
	assert.deepEqual(errors, []);
});

await test('queues with the same settings share a session, within the idle timeout', async () => {
	const [first, second] = await queues(newPool());
	const pid = await first(setTenant);
	const shared = await second(setTenant);
	const now = performance.now.bind(performance);

	await pool.query('SELECT pg_terminate_backend($1)', [pid]);
	await closed(pid);
	assert.equal(await first(setTenant), shared);
	const clock = mock.method(performance, 'now', () => now() + HOUR);

	assert.notEqual(await second(setTenant).finally(() => clock.mock.restore()), shared);
});

await pool.query(`CREATE FUNCTION conflict() RETURNS int LANGUAGE plpgsql
	AS 'BEGIN RAISE serialization_failure; END'`);

for (const [what, sql] of [['job', 'SELECT 1 / 0'],
	['commit', 'DECLARE late CURSOR WITH HOLD FOR SELECT conflict()']]) {
	await test(`a ${what} that fails leaves nothing to another queue`, async () => {
		const [first, second] = await queues(newPool());
		const fresh = await second(stateOf);
		let attempts = 0;

		await first((db) => ++attempts > 1 || db.query(`SET LOCAL app.tenant = 7; ${sql}`));
		assert.deepEqual([await second(stateOf), attempts], [fresh, what === 'job' ? 1 : 2]);
	});
}

/** Its clients send this statement in the place of SHOW. */
const failingPool = (sql) => newPool({
	Client: class extends pg.Client {
		query(config, ...rest) {
			return super.query(config.replace?.(SHOW_MARK, sql) ?? config, ...rest);
		}
	},
});

for (const sql of ['SELECT 1 / 0', 'SELECT conflict()',
	'SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(3600)',
	'SET LOCAL statement_timeout = 1; SELECT pg_sleep(3600)']) {
	await test(`a job has not failed if its COMMIT is followed by ${sql}`, async () => {
		const [first, second] = await queues(failingPool(sql));
		const pid = await first((db) => write(db, 1).then(() => db.processID));

		assert.notEqual(await second(connectionOf), pid);
		assert.deepEqual([await written(), errors], [[1], []]);
		assert(statements().every(({ text }) => !/ROLLBACK|xfail/.test(text)));
	});
}

await test('an error before the COMMIT of that message still fails the job', async () => {
	const [run] = await queues(newPool());

	await pool.query('CREATE TABLE once(n int UNIQUE DEFERRABLE INITIALLY DEFERRED)');
	await run(running('INSERT INTO once VALUES (1), (1)'));
	assert.match(errors.join(), /^duplicate key[^,]*$/);
});

await test('a session prepares the reads of at most 200 queues', async () => {
	const { Prepared } = await import('pg-stream-worker/dist/prepared.js');
	const run = await queue(newPool(), 1);
	const pid = await run(connectionOf);
	const db = sent.mock.calls.find((call) => call.this.processID === pid).this;

	for (let n = 0; n < 210; n++) {
		const rows = await new Prepared().between(db, 'BEGIN', `SELECT ${n} AS n`, 'END');

		assert.deepEqual(rows, [{ n }]);
	}
	assert.equal((await db.query('TABLE pg_prepared_statements')).rowCount, 200);
});

for (const transactional of [false, true]) {
	for (const concurrency of [1, 2]) {
		await test(`a full worker does not wait: ${JSON.stringify({ transactional, concurrency })}`,
			async () => {
				const [on, over] = [newPool(), gate()];
				let running = 0;

				await addMany(pool, stream, Array(concurrency).fill(0));
				await start({ on, transactional, concurrency, policy: { max_deliveries: 5 } },
					() => ++running && over);
				await until(() => running === concurrency);
				await start({ on, key: `${stream}.idle` }, () => {});
				await until(() => waitsFor(`${stream}.idle`));
				assert.equal(waitsFor(stream), 0);
				over.open();
				await until(() => waitsFor(stream));
			});
	}
}

for (const [setting, value] of [['role', await column('SELECT current_user').then(String)],
	['search_path', 'tenant']]) {
	await test(`a patched driver's ${setting} reaches every queue`, async () => {
		const { connect } = pg.Client.prototype;
		const shown = async (db) => (await db.query(`SHOW ${setting}`)).rows[0][setting];

		pg.Client.prototype.connect = function (done) {
			const sql = this.connectionParameters.application_name === stream
				? `SET ${setting} = ${value}` : '';

			connect.call(this, (error) => error ? done(error) : this.query(sql, done));
		};
		try {
			const on = newPool();
			const [first, second] = [await queue(on, 1), await queue(on, 2)];

			for (const run of [first, second, first]) assert.equal(await run(shown), value);
		} finally {
			pg.Client.prototype.connect = connect;
		}
	});
}

const GREET = "SET app.login = 'greeted'";
const greeting = async (db) => [db.processID, (await db.query('SHOW app.login')).rows];
const hasLoginTriggers = await value("SELECT current_setting('server_version_num')::int >= 170000");

await test('a connect listener that is added later reaches later queues', async () => {
	const on = newPool();
	const [first] = await queues(on);

	await first(connectionOf);
	on.on('connect', (client) => client.query(GREET));
	await (await queue(on, 'later'))(greeting);
	assert.deepEqual(errors, []);
});

await test('behind a pooler, each queue keeps its connection, and asks for no mark', async () => {
	const [first, second] = await queues(newPool({ host: process.env.POOLER }));
	const pid = await first(connectionOf);

	assert.notEqual(await second(connectionOf), pid);
	assert.deepEqual([await first(connectionOf), errors], [pid, []]);
	assert.deepEqual(statements().filter(({ text }) => /RESET|session_mark/.test(text)), []);
});

for (const [name, makePool] of Object.entries({
	'a connect listener': () => newPool().on('connect', (client) => client.query(GREET)),
	'verify': () => newPool({ verify: (client, done) => client.query(GREET, done) }),
	'onConnect': () => newPool({ onConnect: (client) => client.query(GREET) }),
	'its own connect': () => newPool({}, class extends pg.Pool {
		connect() { return super.connect().then((db) => db.query(GREET).then(() => db)); }
	}),
	...hasLoginTriggers && {
		'a login trigger': () => administer(`
			CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql
				AS $$BEGIN ${GREET}; END$$;
			CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet()`).then(newPool),
	},
})) {
	await test(`queues share a session as ${name} has prepared it`, async () => {
		const [first, second] = await queues(await makePool());
		const [pid, rows] = await first(greeting);

		assert.deepEqual(await second(greeting), [pid, [{ 'app.login': 'greeted' }]]);
		await first(running('RESET ALL'));
		assert.deepEqual([(await second(greeting))[1], errors], [rows, []]);
	});
}

await pool.end();
