// The steady-state test's worker in Node, in the default mode.
import pg from 'pg';
import { work } from 'pg-stream-worker';

const pool = new pg.Pool();
const onError = (error) => error.code === 'P0001' || console.error(error);

work(pool, 'node', 'g', { concurrency: 2, timeout: '1 minute', onError },
	({ text }) => pool.query('SELECT perform($1)', [text]));
