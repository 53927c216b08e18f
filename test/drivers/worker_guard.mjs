// A handler that gets past the loan and ends its job's transaction.  POOLER is the socket folder of
// a PgBouncer in transaction mode.
import assert from 'node:assert/strict';
import pg from 'pg';
import { addMany } from 'pg-stream-worker';
import {
	administer, column, errors, finished, pool, start, stream, test, write, written,
} from './worker_harness.mjs';

const ENDS = ['COMMIT', 'END', 'COMMIT AND CHAIN', "PREPARE TRANSACTION 'job'"];
const ROUTES = { directly: {}, 'behind PgBouncer': { host: process.env.POOLER } };

/** In its first attempt, job 2 of 3 calls `escape` with the client.  Each must write once. */
async function runJobs(config, batch, escape) {
	const on = new pg.Pool(config);
	const clients = new Map();
	let escaped = false;

	on.on('connect', (client) => clients.set(client.processID, client));
	await addMany(pool, stream, [1, 2, 3]);
	await start({ on, transactional: true, batch, policy: { max_deliveries: 5 } }, async ({ db, data }) => {
		await write(db, data);
		if (data === 2 && !escaped) {
			escaped = true;
			await escape(clients.get(db.processID));
		}
		await write(db, -data);
	});
	await finished();
	assert.deepEqual([await written(), await column('SELECT gid FROM pg_prepared_xacts')],
		[[-3, -2, -1, 1, 2, 3], []]);

	// Behind the pooler, these run on the server connections that the worker has used.
	await Promise.all([1, 2, 3].map(() => on.query('BEGIN; SELECT pg_current_xact_id(); COMMIT')));
	await on.end();
}

for (const [name, config] of Object.entries(ROUTES)) {
	for (const [i, sql] of ENDS.entries()) {
		await test(`${name}: ${sql} acknowledges nothing`, async () => {
			await runJobs(config, i % 2 ? 3 : 1, (client) => client.query(sql));
			assert.match(errors[0], /^a job handler must not COMMIT$/);
		});
	}
	await test(`${name}: after ROLLBACK AND CHAIN, the worker commits nothing`, async () => {
		await runJobs(config, 1, (client) => client.query('ROLLBACK AND CHAIN'));
		assert.match(errors[0], /has already ended/);
	});
}

await test('a handler may switch to a role that cannot use the extension', async () => {
	await administer(`CREATE ROLE tenant ROLE app; GRANT INSERT ON written TO tenant;
		GRANT USAGE ON SCHEMA stream TO app; REVOKE USAGE ON SCHEMA stream FROM PUBLIC`);
	await runJobs({}, 1, (client) => client.query('SET LOCAL ROLE tenant'));
	assert.deepEqual(errors, []);
});

await pool.end();
