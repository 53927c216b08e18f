// The Node worker of test/t/rewind_workers.pl.
import pg from 'pg';
import { work } from 'pg-stream-worker';

const pool = new pg.Pool();

pool.on('error', console.error);
work(pool, 'bookings', 'node', { transactional: true, concurrency: 2 },
	({ db, group, data }) => db.query('SELECT project($1, $2)', [group, data.n]));
