// Inserts an order and adds its job in one transaction: node producer.cjs
const { Client } = require('pg');

async function takeOrder(client, customer, amount) {
	await client.query('BEGIN');
	try {
		await client.query('INSERT INTO orders(customer, amount) VALUES ($1, $2)',
			[customer, amount]);
		const order = { customer, amount, payment: { paid: false, coupon: null } };
		await client.query("SELECT stream.xadd_json('orders', $1)", [JSON.stringify(order)]);
		await client.query('COMMIT');
	} catch (e) {
		await client.query('ROLLBACK');
		throw e;
	}
}

const client = new Client();    // PGHOST, PGDATABASE … select the server
client.connect().then(() => takeOrder(client, 'Ada', 12.5)).finally(() => client.end());
