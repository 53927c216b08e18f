// add() in the caller's transaction.  Each library commits one job and rolls one back.
import assert from 'node:assert/strict';
import Knex from 'knex';
import pg from 'pg';
import { add } from 'pg-stream-worker';

const client = new pg.Client();
await client.connect();
for (const end of ['COMMIT', 'ROLLBACK']) {
	await client.query('BEGIN');
	assert.match(await add(client, 'added', { by: 'node-postgres', end }), /^\d+-\d+$/);
	await client.query(end);
}

const knex = Knex({ client: 'pg', connection: {} });
await knex.transaction((trx) => add(trx, 'added', { by: 'Knex', end: 'COMMIT' }));
await assert.rejects(knex.transaction(async (trx) => {
	await add(trx, 'added', { by: 'Knex', end: 'ROLLBACK' });
	throw new Error('undo');
}), /undo/);

await add(knex, 'later', 'Knex', { at: new Date('2999-01-01T00:00:00Z') });
for (const value of [null, [1, 'a'], "it's ? $1 %s"]) await add(client, 'values', value);
await assert.rejects(add(client, 'values', undefined), TypeError);
await Promise.all([client.end(), knex.destroy()]);
