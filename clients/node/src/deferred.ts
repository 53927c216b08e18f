// Fires a job's deferred triggers before the next job of its batch, so that they have the job's
// settings and their errors fail the right job.
import type { PoolClient } from 'pg';

import { query } from './connections';

export const FIRE_DEFERRED = 'SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED';

// FIRE_DEFERRED would defer such a constraint for the later jobs, which could not catch its error.
const FIND_IMMEDIATE = `SELECT format('%I on %s', conname, conrelid::regclass) AS name
	FROM pg_constraint WHERE condeferrable AND NOT condeferred ORDER BY oid LIMIT 1`;

const allowed = new WeakMap<PoolClient, boolean>();
const warned = new Set<string>();

/** Whether jobs may share a transaction.  Asking costs several jobs, so a connection asks once. */
export async function allowsBatches(db: PoolClient): Promise<boolean> {
	if (!allowed.has(db)) {
		const [found] = await query<{ name: string }>(db, FIND_IMMEDIATE);

		allowed.set(db, !found);
		if (found && !warned.has(found.name)) {
			warned.add(found.name);
			process.emitWarning(`batch is ignored, because constraint ${found.name} is ` +
				'DEFERRABLE INITIALLY IMMEDIATE; make it INITIALLY DEFERRED or NOT DEFERRABLE',
			{ code: 'STREAM_BATCH_IGNORED' });
		}
	}
	return allowed.get(db)!;
}
