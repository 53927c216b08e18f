// Handlers that catch the failure of an inner transaction, in the style of each library.  Its
// rollback undoes what it wrote itself, and fails the attempt if it undoes any other write.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { drizzle } from 'drizzle-orm/node-postgres';
import { drizzle as oldDrizzle } from 'drizzle-orm-0.44/node-postgres';
import Knex from 'knex';
import { Kysely, PostgresDialect, sql } from 'kysely';
import { add, addMany } from 'pg-stream-worker';
import {
	dead, errors, finished, pool, start, stream, test, value, write, written,
} from './worker_harness.mjs';

const knex = Knex({ client: 'pg' });
const UNDONE = 'INSERT INTO written VALUES (-1)';

const withDrizzle = (orm) => ({
	transact: (body) => orm.transaction((tx) => body(async (text) => tx.execute(text))),
	outer: async (text) => orm.execute(text),
});

// `transact` passes its body a function that runs a statement.  `outer` runs one outside it.
const styles = {
	Kysely: (db, orm = new Kysely({ dialect: new PostgresDialect({ pool: db }) })) => ({
		transact: (body) =>
			orm.transaction().execute((trx) => body((text) => sql.raw(text).execute(trx))),
		outer: (text) => sql.raw(text).execute(orm),
	}),
	Drizzle: (db) => withDrizzle(drizzle(db)),
	'Drizzle 0.44': (db) => withDrizzle(oldDrizzle(db)),
	'Drizzle 0.44 on a handle': (db) => ({
		...withDrizzle(oldDrizzle(db)),
		transact: async (body) => withDrizzle(oldDrizzle(await db.connect())).transact(body),
	}),
	Knex: (db) => ({
		transact: async (body) => knex.transaction((trx) => body(async (text) => trx.raw(text)),
			{ connection: await db.connect() }),
		outer: async (text) => knex.raw(text).connection(db),
	}),
	'node-postgres': (db) => ({
		async transact(body) {
			const client = await db.connect();

			await client.query('BEGIN').then(() => client.query("SET LOCAL app.tenant = 'a'"));
			await body((text) => client.query(text))
				.then(() => client.query('COMMIT'), () => client.query('ROLLBACK'));
			client.release();
		},
		outer: (text) => db.query(text),
	}),
};

/** Its answer arrives on a socket that may be older than the job. */
const service = () => pool.query('SELECT');
const timer = () => sleep(5);
const follow = (db) => add(db, 'follow', 1);
const inCallback = (db) => new Promise((done) => setTimeout(() => db.query(UNDONE, done), 5));

const own = [
	({ fail }) => fail((run) => run(UNDONE).then(service).then(() => run(UNDONE))),
	({ fail }) => fail((run) => run(UNDONE).then(() => run('SELECT 1 / 0'))),
];

const harmless = [
	({ fail, db }) => fail((run) => run('SELECT').then(() => db.query('SELECT'))),
	({ transact, db }) => transact((run) => run('SELECT'))
		.then(() => db.query(`SAVEPOINT s; ${UNDONE}; ROLLBACK TO s`)),
];

const inside = [
	({ fail, db }) => fail((run) => run(UNDONE).then(() => follow(db))),
	({ fail, db }) => fail(() => db.query(UNDONE)),
	({ fail, db }) => fail(() => timer().then(() => follow(db)).then(timer)),
	({ fail, db }) => fail(async () => { await service(); await follow(db); await service(); }),
	({ fail, db }) => fail((run) => Promise.all([follow(db), run(UNDONE), db.query(UNDONE)])),
	({ fail, db }) => fail((run) => follow(db).then(() => run('SELECT 1 / 0'))),
	({ fail, outer }) => fail(() => outer(UNDONE)),
	({ fail, db }) => fail(() => inCallback(db)),
	async ({ fail, db }) => { for (let n = 0; n < 3; n++) await fail(() => follow(db)); },
];

const beside = [
	({ race, outer }) => race(() => outer('SELECT'), () => outer(UNDONE)),
	({ race, db }) => race(timer, () => db.query(UNDONE)),
	({ race, outer }) => race(service, () => outer(UNDONE)),
	({ race, db }) => race(timer, () => db.query(UNDONE), (run) => run('SELECT')),
	({ race, db }) => race(service, () => inCallback(db)),
	({ race, transact, db }) =>
		transact((run) => run('SELECT')).then(() => race(service, () => db.query(UNDONE))),
];

/** Runs each program as a job, which then writes its number. */
async function runAll(style, programs) {
	await addMany(pool, stream, [...programs.keys()]);
	await start({ transactional: true, concurrency: 4 }, async ({ db, data }) => {
		const { transact, outer } = style(db);
		const fail = (body) => transact(async (run) => {
			await body(run);
			throw new Error('the coupon has expired');
		}).catch((error) => assert.match(error.message, /expired|by zero|1 \/ 0/));
		let open, done;

		// A second task repeats `wait` until the transaction is open, and then acts.
		const race = (wait, act, meanwhile = timer) => Promise.all([
			fail(async (run) => { for (open = true; !done;) await meanwhile(run); }),
			(async () => {
				do await wait(); while (!open);
				await act().finally(() => { done = true; });
			})()]);

		await programs[data]({ db, transact, outer, fail, race });
		await write(db, data);
	});
	await finished();
}

await pool.query("SELECT stream.xdeclare('follow')");
for (const [name, style] of Object.entries(styles)) {
	// Its statements cannot be told from those beside its transaction.
	const isShared = name === 'Drizzle 0.44';

	await test(`${name}: a rollback undoes the transaction's writes`, async () => {
		const programs = isShared ? harmless : [...own, ...harmless];

		await runAll(style, programs);
		assert.deepEqual([await dead(), await written()], [[], [...programs.keys()]]);
	});

	await test(`${name}: a caught rollback loses no other write`, async () => {
		const programs = [...isShared ? own : [], ...inside, ...beside];
		const refusal = isShared ? /would also undo|update Drizzle/ : /would also undo/;

		await runAll(style, programs);
		assert.deepEqual([await written(), await value("SELECT stream.xlen('follow')"),
			errors.map((error) => refusal.test(error))], [[], '0', programs.map(() => true)]);
	});
}

await pool.end();
