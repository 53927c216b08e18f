// Adds or handles jobs one at a time, or 50 at once, for release.py and libraries.py.
//
// Usage: release_client.mjs LIBRARY-FOLDER MODE JOBS PAYLOAD
// MODE is add, delay, key, many, first, job, job50 or transactional.
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const [folder, mode, jobs, payload] = process.argv.slice(2);
const { Client, Pool } = require('pg');
const { add, addMany, work } = require(folder);

const pool = new Pool();
let left = Number(jobs);

const delay = '1 hour';
const adding = { add: () => ({}), delay: () => ({ delay }), key: () => ({ key: `job-${left}` }) };

if (mode in adding) {
	while (left-- > 0) await add(pool, 'q', JSON.parse(payload), adding[mode]());
} else if (mode === 'many') {
	const list = Array(50).fill(JSON.parse(payload));

	for (; left > 0; left -= list.length) await addMany(pool, 'q', list, { delay });
} else if (mode === 'first') {
	// The first connection loads the database.
	for (let adds of [1, left]) {
		const client = new Client();

		await client.connect();
		while (adds-- > 0) await add(client, 'q', JSON.parse(payload), { delay });
		await client.end();
	}
} else {
	const policy = { retry: '1 minute' };
	const concurrency = mode === 'job50' ? 50 : 1;
	const transactional = mode === 'transactional';
	const options = { policy, concurrency, transactional, ...transactional && { timeout: '30s' } };
	let worker;

	await new Promise((resolve, reject) => {
		worker = work(pool, 'q', 'g', { ...options, onError: reject }, async () => {
			if (--left === 0) resolve();
		});
		worker.ready.catch(reject);
	});
	await worker.stop();
}
await pool.end();
