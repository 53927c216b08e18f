// The Node workers of test/t/guarantees_workers.pl.  Each mode has a group of its own.
import pg from 'pg';
import { work, workBatch } from 'pg-stream-worker';

const pool = new pg.Pool();
const options = { concurrency: 2 };

const run = ({ db = pool, stream, group, data, attempt }) =>
	db.query('SELECT run_job($1, $2, $3, $4)', [stream, group, data.n, attempt]);

pool.on('error', console.error);
for (const stream of ['plain', 'keyed']) {
	work(pool, stream, 'node', options, run);
	work(pool, stream, 'node_tx', { ...options, transactional: true }, run);
	workBatch(pool, stream, 'node_batch', options, async (jobs) => {
		for (const job of jobs) await run(job);
	});
}
