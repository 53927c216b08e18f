// Bills each order exactly once: node worker.cjs
const { Client } = require('pg');

async function makeBills(client, me) {
	for (;;) {
		await client.query('BEGIN');
		// The amount is read as text, because a JSON number could be rounded.
		const { rows } = await client.query(`
			SELECT id, stream.unpack_json(fields) AS "order", fields->>'amount' AS amount
			FROM stream.xconsume('orders', 'billing', $1, count => 10, block => '5s')`, [me]);
		for (const { id, order, amount } of rows) {
			await client.query('SAVEPOINT one');
			try {
				await client.query('INSERT INTO bill VALUES ($1, $2, $3, $4)',
					[id, order.customer, amount, me]);
			} catch (e) {
				await client.query('ROLLBACK TO one');
				await client.query(
					"SELECT stream.xnack('orders', 'billing', 'FAIL', $1, reason => $2)",
					[id, e.message]);
			}
			await client.query('RELEASE one');
		}
		await client.query('COMMIT');    // acknowledges the jobs that xnack has not released
	}
}

const client = new Client();    // PGHOST, PGDATABASE … select the server
client.connect().then(() => makeBills(client, 'node'))
	.catch((e) => { console.error(e); process.exit(1); });
