// Transactional handlers that each write the rows 1, 2 and 3 at their first attempt, and no mail.
//
// Usage: handlers.mjs LIBRARY-FOLDER
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const pg = require('pg');
const { add, work } = require(process.argv[2]);

const INSERT = 'INSERT INTO written(n) VALUES ($1)';
const RESULT = `
	WITH w AS (DELETE FROM written RETURNING n)
	SELECT ARRAY(TABLE w ORDER BY n)::text AS written, stream.xlen('mails') AS mails`;

/**
 * What an ORM does with the pool that it is given.
 * @param {import('pg').Pool} db
 * @param {(client: import('pg').PoolClient) => Promise<unknown>} body
 */
async function transaction(db, body) {
	const client = await db.connect();

	try {
		await client.query('BEGIN');
		await body(client);
		await client.query('COMMIT');
	} catch (error) {
		await client.query('ROLLBACK');
		throw error;
	} finally {
		client.release();
	}
}

const handlers = {
	// The mail is meant to be rolled back with the coupon.
	async rollback(db) {
		await transaction(db, async (client) => {
			await add(client, 'mails', 'coupon redeemed');
			throw new Error('the coupon has expired');
		}).catch(() => {});
		for (const n of [1, 2, 3]) await db.query(INSERT, [n]);
	},

	// A helper opens a transaction on a pool, and joins that of a client.
	helper(db) {
		const atomically = (body) => (db instanceof pg.Pool ? transaction(db, body) : body(db));

		return Promise.all([1, 2, 3].map((n) => atomically((client) => client.query(INSERT, [n]))));
	},

	// pg reads a query's object at the call.
	reuse(db) {
		const query = { name: 'line', text: INSERT };

		return Promise.all([1, 2, 3].map((n) => db.query(Object.assign(query, { values: [n] }))));
	},
};

const pool = new pg.Pool();

for (const [name, handler] of Object.entries(handlers)) {
	const errors = [];
	const options = { transactional: true, policy: {}, onError: (e) => errors.push(e.message) };
	let worker;

	await pool.query("SELECT stream.xdeclare($1), stream.xdeclare('mails')", [name]);
	await add(pool, name, {});
	await new Promise((started) => {
		worker = work(pool, name, 'g', options, ({ db }) => {
			started();
			return handler(db);
		});
	});
	await worker.stop();
	const { written, mails } = (await pool.query(RESULT)).rows[0];

	console.log('history', name, written, mails, ...errors);
}
await pool.end();
