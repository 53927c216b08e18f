// The steady-state test's workers in Node.
import pg from 'pg';
import { Snooze, work, workBatch } from 'pg-stream-worker';

const pool = new pg.Pool();
const onError = (error) => error.code === 'P0001' || console.error(error);

work(pool, 'node', 'g', { concurrency: 2, timeout: '1 minute', onError },
	({ text }) => pool.query('SELECT perform($1)', [text]));

const batches = { size: 20, concurrency: 2, timeout: '1 minute', onError };
const performMany = (jobs) =>
	pool.query('CALL perform_many($1)', [JSON.stringify(jobs.map(({ data }) => data))]);

workBatch(pool, 'node-many', 'g', batches, performMany);
workBatch(pool, 'node-split', 'g', { ...batches, splitOnError: true }, performMany);

let calls = 0;

workBatch(pool, 'node-throttled', 'g', { size: 20, splitOnError: true, onError }, (jobs) => {
	if (++calls % 2 === 0) throw new Snooze(5, { pause: true });
	return performMany(jobs);
});

// After a serialization failure, the library hands the rest of the batch back.
work(pool, 'node-batch', 'g', { transactional: true, batch: 20, concurrency: 1, onError },
	({ db, text }) => db.query('SELECT perform($1)', [text]).catch((error) => {
		throw error.code === '40001' ? new Snooze(20) : error;
	}));
