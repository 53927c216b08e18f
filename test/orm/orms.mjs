// Each library's row in docs/clients.md, evaluated as it stands there.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { PrismaPg } from '@prisma/adapter-pg';
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import prismaPostgres from '@prisma/orm-postgres/runtime';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable } from 'drizzle-orm/pg-core';
import Knex from 'knex';
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import Cursor from 'pg-cursor';
import { add, addMany, drain } from 'pg-stream-worker';
import postgres from 'postgres';
import { QueryTypes, Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import { PrismaClient } from '../prisma/client.mts';
import {
	column, dead, errors, finished, pool, start, stream, test, transaction, value,
} from './worker_harness.mjs';

const manual = readFileSync(`${process.env.STREAM_TREE}/docs/clients.md`, 'utf8');
const { PGHOST: host, PGPORT: port, PGUSER: username, PGDATABASE: database } = process.env;
const JOBS = `SELECT (stream.xlen($1) + count(*))::int FROM stream.delayed WHERE stream = $1`;

const warnings = [];
process.on('warning', ({ message }) => warnings.push(message));

const knex = Knex({ client: 'pg', connection: {} });
const kysely = new Kysely({ dialect: new PostgresDialect({ pool }) });
const prisma = new PrismaClient({ adapter: new PrismaPg({}) });
const prisma8 = prismaPostgres({ pg: pool, transactionOptions: { timeout: 1e5 },
	contract: defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] }) });
const postgresJs = postgres();
const sequelize = new Sequelize({ dialect: 'postgres', host, port, username, database,
	logging: false });
const typeorm = await new DataSource({ type: 'postgres' }).initialize();
const invoice = pgTable('invoice', { cents: integer() });

function fromManual(library, cell, variables) {
	// A comma after the library's name starts a remark.
	const row = manual.split('\n').find((line) => line.split(/ \||,/)[0] === `| ${library}`);
	const [, code] = /`(.*)`/.exec(row.split('|')[cell + 1]);
	const scope = {
		knex, sequelize, drizzle, CompiledQuery, Kysely, PostgresDialect, QueryTypes, ...variables,
	};

	return new Function(...Object.keys(scope), `return ${code}`)(...Object.values(scope));
}

// Each runs `body` in a transaction, and passes the variables that the manual uses.
const transactions = {
	'node-postgres': (body) =>
		transaction((client) => body({ client }).then(() => client.query('COMMIT'))),
	Knex: (body) => knex.transaction((trx) => body({ trx })),
	Kysely: (body) => kysely.transaction().execute((trx) => body({ trx })),
	Drizzle: (body) => drizzle(pool).transaction((tx) => body({ tx })),
	Prisma: (body) => prisma.$transaction((tx) => body({ tx }), { maxWait: 1e5, timeout: 1e5 }),
	'Prisma 8': (body) => prisma8.transaction((tx) => body({ tx, db: prisma8 })),
	'postgres.js': (body) => postgresJs.begin((tx) => body({ tx })),
	Sequelize: (body) => sequelize.transaction((transaction) => body({ transaction })),
	TypeORM: (body) => typeorm.transaction((manager) => body({ manager })),
};

for (const [library, inTransaction] of Object.entries(transactions)) {
	await test(`${library}: jobs commit and roll back with its transaction`, async () => {
		const odd = { text: "it's ? $1 :name \\ $$ ü", list: [1, null] };
		const ids = [];
		const addAll = async (variables) => {
			const db = fromManual(library, 1, variables);

			ids.push(await add(db, stream, odd), await add(db, stream, '1', { key: 'k' }),
				...await addMany(db, stream, [2, odd]));
			await add(db, stream, 3, { delay: '1h', key: 'k', replace: true });
			await addMany(db, stream, [4], { at: new Date('2999-01-01') });
		};

		await assert.rejects(inTransaction(async (variables) => {
			await addAll(variables);
			throw new Error('undo');
		}), /undo/);
		assert.equal(await value(JOBS, stream), 0);
		await assert.rejects(inTransaction((variables) =>
			add(fromManual(library, 1, variables), 'misspelt', 1)), /"misspelt" does not exist/);
		await inTransaction(addAll);
		assert.deepEqual(await column('SELECT id::text FROM stream.xrange($1)', stream),
			ids.slice(4));
		assert.equal(await value('SELECT count(*)::int FROM stream.delayed WHERE stream = $1',
			stream), 2);

		const seen = [];
		const drainWith = (name) => transactions[name]((variables) =>
			drain(fromManual(name, 1, variables), stream, 'g', ({ data }) => seen.push(data),
				{ policy: {} }));

		// Prisma 8 needs each statement's columns declared, and the manual declares those of add.
		if (library === 'Prisma 8') {
			await assert.rejects(drainWith(library), { code: 'RUNTIME.RAW_ROW_COLUMN_MISSING' });
			await drainWith('node-postgres');
		} else {
			await drainWith(library);
		}
		assert.deepEqual(seen, [odd, '1', 2, odd]);
	});
}

await test("an ORM's own transaction object is refused, and adds nothing", async () => {
	for (const library of ['Kysely', 'Drizzle', 'Prisma', 'postgres.js', 'Sequelize']) {
		await transactions[library]((variables) =>
			assert.rejects(add(Object.values(variables)[0], stream, 1), /unknown kind/));
	}

	// These have a method `query`, as a client of node-postgres does, and raise their own errors.
	await assert.rejects(add(sequelize, stream, 1));
	await prisma8.transaction((tx) => assert.rejects(add(tx, stream, 1), TypeError));
	assert.equal(await value(JOBS, stream), 0);
});

// Each writes `data` directly, and in a transaction of its own that `end` may fail.
const handlers = {
	Knex: {
		write: (db, data) => fromManual('Knex', 2, { db, data }),
		nested: async (db, data, end) => knex.transaction(
			(trx) => trx('invoice').insert(data).then(end), { connection: await db.connect() }),
	},
	Kysely: {
		write: (db, data) => fromManual('Kysely', 2, { db })
			.insertInto('invoice').values(data).execute(),
		nested: (db, data, end) => fromManual('Kysely', 2, { db }).transaction()
			.execute((trx) => trx.insertInto('invoice').values(data).execute().then(end)),
	},
	Drizzle: {
		write: (db, data) => fromManual('Drizzle', 2, { db }).insert(invoice).values(data),
		nested: (db, data, end) => fromManual('Drizzle', 2, { db })
			.transaction((tx) => tx.insert(invoice).values(data).then(end)),
	},
};

for (const [library, { write, nested }] of Object.entries(handlers)) {
	await test(`${library}: a handler's writes commit once, with its job`, async () => {
		const jobs = Array.from({ length: 20 }, (_, n) => n);

		await pool.query('DROP TABLE IF EXISTS invoice; CREATE TABLE invoice(cents int)');
		await addMany(pool, stream, jobs);
		await start({ transactional: true, concurrency: 4, batch: 2,
			policy: { max_deliveries: 3 } },
			async ({ db, data, attempt }) => {
				await write(db, { cents: 2 * data });
				await nested(db, { cents: 2 * data + 1 }, () => {});
				await assert.rejects(nested(db, { cents: -1 }, () => assert.fail('undo')), /undo/);
				if (data % 5 === 0 && attempt === 1) throw new Error('busy');
			});
		await finished();
		assert.deepEqual([await column('SELECT cents FROM invoice ORDER BY 1'), errors],
			[jobs.flatMap((n) => [2 * n, 2 * n + 1]), Array(4).fill('busy')]);
	});
}

await test('pg calls nothing deprecated that the library does', async () => {
	await addMany(pool, stream, ['1', 'pg_sleep(3600)']);
	await start({ transactional: true, timeout: '3s' }, ({ db, data }) => Promise.all([
		db.query('SELECT'), db.query('SELECT'), db.query(new Cursor('SELECT')).read(9),
		db.query(`SELECT ${data}`)]));
	await finished();
	assert.deepEqual([warnings, errors], [[], ['timed out after 3 s']]);
});

await test('pg-cursor works in a handler, even if it is left open', async () => {
	await addMany(pool, stream, [1, 100, 1]);
	await start({ transactional: true }, async ({ db, data }) => {
		const rows = await db.query(new Cursor('SELECT generate_series(1, 5)')).read(data);

		assert.equal(rows.length, Math.min(data, 5));
	});
	await finished();
	assert.deepEqual([await dead(), errors], [[], []]);
});

await Promise.all([pool.end(), knex.destroy(), prisma.$disconnect(), postgresJs.end(),
	sequelize.close(), typeorm.destroy()]);
