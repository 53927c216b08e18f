// Which connections a worker keeps, and what its queues find in them.  POOLER is the socket folder
// of a PgBouncer in transaction mode.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { mock } from 'node:test';
import pg from 'pg';
import { add, addMany } from 'pg-stream-worker';
import {
	administer, column, errors, finished, gate, pool, start, stream, test, until, value,
} from './worker_harness.mjs';

const { change, state } = JSON.parse(readFileSync(new URL('worker_sessions.json', import.meta.url)));
const STATE = `SELECT ARRAY[${state.map((sql) => `(${sql})::text`)}] AS state, 1 AS parsed`;
const WAITING = "state = 'active' AND query ~ 'xwaitgroup_many' AND wait_event_type = 'Extension'";

const sent = mock.method(pg.Client.prototype, 'query');
const statements = (name = stream) => sent.mock.calls
	.filter((call) => call.this.connectionParameters.application_name === name)
	.map(({ arguments: [config] }) => typeof config === 'string' ? { text: config } : config);
const waitsFor = (key, name) => statements(name)
	.filter(({ text, values }) => /xwaitgroup_many/.test(text) && values[0].includes(key)).length;

const newPool = (options, Pool = pg.Pool) => new Pool({ application_name: stream, ...options });
const pids = (name, condition = 'true') => column(`SELECT pid FROM pg_stat_activity
	WHERE application_name = $1 AND datname = current_database() AND ${condition}`, name);

/** Starts a queue.  The result runs a handler as its job, and waits until the slot is free. */
async function queue(on, name, options) {
	const { application_name: application } = on.options;
	const key = `${application}.${name}`;
	let next;

	await start({ on, key, transactional: true, ...options }, (job) => next(job));
	return async (handler) => {
		let result;
		let waits;

		next = async ({ db }) => {
			waits = waitsFor(key, application);
			result = await handler(db);
		};
		await add(pool, key, 0);
		await finished(key);
		if (!options) await until(() => waitsFor(key, application) > waits);
		return result;
	};
}

const connectionOf = (db) => db.processID;
const stateOf = async (db) => [(await db.query(STATE)).rows, db.listenerCount('notice')];

await test('25 queues whose jobs run one by one need one session', async () => {
	const on = newPool();
	const used = new Set();

	for (let n = 0; n < 25; n++) used.add(await (await queue(on, n))(connectionOf));
	assert.deepEqual([used.size, errors], [1, []]);
	assert((await pids(stream)).length <= 5);
});

await test("a queue finds nothing of another's in its session", async () => {
	const on = newPool();
	const [first, second] = [await queue(on, 1), await queue(on, 2)];
	const fresh = await second(stateOf);

	for (let round = 0; round < 2; round++) {
		await first(() => {}); // the next read is prepared
		const pid = await first(async (db) => {
			await db.query({ name: 'same', text: 'SELECT 1' });
			await db.query(change.join(';'));
			db.on('notice', () => {}).setTypeParser(pg.types.builtins.INT4, () => 'changed');
			return db.processID;
		});

		assert.deepEqual(await second(async (db) => [db.processID, await stateOf(db),
			(await db.query({ name: 'same', text: 'SELECT 2 AS n' })).rows]), [pid, fresh, [{ n: 2 }]]);
	}
	assert.deepEqual(errors, []);
	assert.equal(statements().filter(({ text }) => /EXECUTE stream_/.test(text)).length, 2);
	assert(statements().every(({ text }) => !/RESET/.test(text) || /xtake_text/.test(text)));
});

await test('a commit that fails does not undo the reset', async () => {
	const on = newPool();
	const [first, second] = [await queue(on, 1), await queue(on, 2)];
	const found = [];

	await pool.query(`CREATE FUNCTION conflict() RETURNS int LANGUAGE plpgsql
		AS 'BEGIN RAISE serialization_failure; END'`);
	const fresh = await first(async (db) => (await Promise.all([stateOf(db), db.query(change.join(';'))]))[0]);

	await second(async (db) => found.push(await stateOf(db)) === 1 &&
		db.query('DECLARE late CURSOR WITH HOLD FOR SELECT conflict()'));
	assert.deepEqual(found, [fresh, fresh]);
});

await test('a session that cannot be reset is closed, and no job loses an attempt', async () => {
	const on = newPool();
	const [first, second] = [await queue(on, 1), await queue(on, 2)];
	const pid = await first(connectionOf);

	await administer('REVOKE EXECUTE ON FUNCTION pg_advisory_unlock_all FROM PUBLIC');
	const other = await second(connectionOf)
		.finally(() => administer('GRANT EXECUTE ON FUNCTION pg_advisory_unlock_all TO PUBLIC'));

	assert(other && other !== pid);
	assert.deepEqual(errors, ['permission denied for function pg_advisory_unlock_all']);
	await until(async () => !(await pids(stream)).includes(pid));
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

await test('an idle worker keeps its wait and one session, but no lock of a handler', async () => {
	const on = newPool();
	const inSession = await queue(on, 1);
	const outside = await queue(on, 2, { transactional: false, concurrency: 2 });

	// The acknowledgement needs a connection beside the wait, which is not kept.
	await outside(() => until(async () => (await pids(stream, WAITING))[0]));
	const pid = await inSession((db) => db.query('SELECT pg_advisory_lock(2)').then(() => db.processID));

	// An ordinary pool shows when the idle timeout has passed.
	const witness = new pg.Pool();

	await witness.query('SELECT');
	await once(witness, 'remove');
	await until(() => value('SELECT pg_try_advisory_xact_lock(2)'));
	await until(async () => (await pids(stream)).length <= 2);
	assert.deepEqual([(await pids(stream)).length, await inSession(connectionOf), errors], [2, pid, []]);
});

await test('queues share a connection beside a listener that only counts logins', async () => {
	const on = newPool().on('connect', () => {});
	const [first, second] = [await queue(on, 1), await queue(on, 2)];

	await until(async () => await first(connectionOf) === await second(connectionOf));
	assert.deepEqual(errors, []);
});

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

for (const [name, makePool] of Object.entries({
	'a connect listener': () => newPool().on('connect', (client) => client),
	'a wrapped connect listener': () => newPool().on('connect', (...all) => all),
	'verify': () => newPool({ verify: (client, done) => done() }),
	'onConnect': () => newPool({ onConnect() {} }),
	'its own Client': () => newPool({ Client: class extends pg.Client {} }),
	'its own connect': () => newPool({}, class extends pg.Pool {
		connect() { return super.connect(); }
	}),
	'a pooler': () => newPool({ host: process.env.POOLER }),
	// The update also works before PostgreSQL 17, which ignores the trigger.
	'a login trigger': () => administer(`
		CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
		CREATE EVENT TRIGGER greet ON table_rewrite EXECUTE FUNCTION greet();
		UPDATE pg_event_trigger SET evtevent = 'login' WHERE evtname = 'greet'`).then(newPool),
})) {
	await test(`with ${name}, each queue has its own connection, which is not reset`, async () => {
		const on = await makePool();
		const [first, second] = [await queue(on, 1), await queue(on, 2)];

		assert.notEqual(await first(connectionOf), await second(connectionOf));
		assert.deepEqual([statements().filter(({ text }) => /RESET/.test(text)), errors], [[], []]);
	});
}

await pool.end();
