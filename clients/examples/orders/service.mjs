// Bills each order exactly once, and mails a receipt. The queues are in schema.sql.
import pg from 'pg';
import { add, work } from 'pg-stream-worker';
import { sendReceipt } from './mail.mjs';    // your own module

const pool = new pg.Pool();
const options = { timeout: '1 minute' };

// Call it inside your transaction: the order and its job commit together.
export async function takeOrder(client, customer, cents) {
	const { rows: [order] } = await client.query(
		'INSERT INTO purchase(customer, cents) VALUES ($1, $2) RETURNING *', [customer, cents]);
	await add(client, 'purchases', order);
}

const billing = work(pool, 'purchases', 'billing',
	{ ...options, transactional: true, concurrency: 4 },
	({ data, db }) => db.query('INSERT INTO invoice VALUES ($1, $2)', [data.id, data.cents]));

const receipts = work(pool, 'purchases', 'receipts', { ...options, concurrency: 50 },
	({ data, signal }) => sendReceipt(data, { signal }));

process.on('SIGTERM', async () => {
	await Promise.all([billing.stop(), receipts.stop()]);
	await pool.end();
});
