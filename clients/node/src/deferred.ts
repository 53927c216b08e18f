// Fires a job's deferred triggers before the next job of its batch, so that they have the job's
// settings and their errors fail the right job.
import type { PoolClient } from 'pg';

import { query } from './connections';

const FIRE = 'SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED';

// FIRE would also defer the constraints that are DEFERRABLE INITIALLY IMMEDIATE.  Only a rollback
// restores each one's own mode, but the triggers then fire again with every later job.
const FIRE_AND_UNDO = `SAVEPOINT stream_check; SET CONSTRAINTS ALL IMMEDIATE;
	ROLLBACK TO stream_check`;
const FIND_IMMEDIATE = 'SELECT FROM pg_constraint WHERE condeferrable AND NOT condeferred LIMIT 1';

const chosen = new WeakMap<PoolClient, string>();

/** The statements that suit the database.  Asking costs several jobs, so a connection asks once. */
export async function deferredCheck(db: PoolClient): Promise<string> {
	const sql = chosen.get(db) ??
		((await query(db, FIND_IMMEDIATE)).length > 0 ? FIRE_AND_UNDO : FIRE);

	chosen.set(db, sql);
	return sql;
}
