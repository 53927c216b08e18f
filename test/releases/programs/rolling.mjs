// The load of rolling.pl.  Each job has a row in "sent", and its handler writes one in "done".
//
// Usage: rolling.mjs produce|work LIBRARY-FOLDER
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const { Client, Pool } = require('pg');
const { add, work } = require(process.argv[3]);

async function produce() {
	const client = new Client().on('error', () => {});

	await client.connect();
	for (;;) {
		await client.query('BEGIN');
		const { rows } = await client.query("INSERT INTO sent VALUES ('node') RETURNING n");

		await add(client, 'node', rows[0]);
		await client.query('SELECT pg_sleep(0.005); COMMIT');
	}
}

if (process.argv[2] === 'work') {
	work(new Pool().on('error', () => {}), 'node', 'g', { transactional: true, concurrency: 2 },
		({ data, db }) => db.query("INSERT INTO done VALUES ('node', $1)", [data.n]));
} else {
	for (;;) {
		await produce().catch((error) => console.log(error.code, error.message));
		await new Promise((resolve) => setTimeout(resolve, 50));
	}
}
