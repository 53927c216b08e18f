// Adds or handles jobs one at a time, or 50 at once, for release.py.
//
// Usage: release_client.mjs LIBRARY-FOLDER add|job|job50|transactional JOBS PAYLOAD
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const [folder, mode, jobs, payload] = process.argv.slice(2);
const { Pool } = require('pg');
const { add, work } = require(folder);

const pool = new Pool();
let left = Number(jobs);

if (mode === 'add') {
	while (left-- > 0) await add(pool, 'q', JSON.parse(payload));
} else {
	const policy = { retry: '1 minute' };
	const concurrency = mode === 'job50' ? 50 : 1;
	const options = { policy, concurrency, transactional: mode === 'transactional' };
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
