import type { PoolClient } from 'pg';

import { query } from './connections';
import { attempt, type Entry, payload } from './group';
import type { TransactionalJob } from './job';
import { type Context, Runner } from './runner';

// The server then notices a dropped connection during a handler's statement, too.
const BEGIN = "BEGIN; SET LOCAL client_connection_check_interval = '1s'";

// A handler's COMMIT would acknowledge jobs that have not run.  It has to evaluate this cursor
// first, and fails with the name of the setting.
const FORBID_COMMIT = `DECLARE stream_guard CURSOR WITH HOLD
	FOR SELECT current_setting('a job handler must not COMMIT')`;
const COMMIT = 'CLOSE stream_guard; COMMIT';

const SAVEPOINT = 'SAVEPOINT stream_job';

// Fails for a deferred constraint, and if the handler has swallowed an SQL error.  Before another
// job, a rollback defers the constraints again, and that job's savepoint is set.
const CHECK_LAST = 'SET CONSTRAINTS ALL IMMEDIATE; RELEASE stream_job';
const CHECK = `SAVEPOINT stream_check; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK TO stream_check;
	RELEASE stream_job; ${SAVEPOINT}`;

/** Each slot reads, handles and acknowledges a batch in one transaction. */
export class TransactionalRunner extends Runner {
	/** Resumes the slots that are waiting for entries. */
	private readonly idle = new Set<() => void>();

	constructor(
		context: Context,
		private readonly batch: number,
		private readonly handler: (job: TransactionalJob) => unknown,
	) {
		super(context);
	}

	async run(): Promise<void> {
		await Promise.all(Array.from({ length: this.context.concurrency },
			() => this.repeat(() => this.step(), () => this.stopping)));
	}

	override drain(): void {
		super.drain();
		for (const resume of this.idle) resume();
	}

	private async step(): Promise<void> {
		const found = await this.context.connections.use((db, lost) => this.consume(db, lost));
		if (found || this.stopping) return;

		let resume!: () => void;
		await new Promise<void>((resolve, reject) => {
			this.idle.add(resume = resolve);
			this.wait().then(resolve, reject);
		}).finally(() => this.idle.delete(resume));
	}

	/** Returns whether there were entries. */
	private async consume(db: PoolClient, lost: AbortSignal): Promise<boolean> {
		const { group } = this.context;

		await query(db, BEGIN);
		const entries = await group.read(db, 'xconsume', this.batch);
		for (const [i, entry] of entries.entries()) {
			if (i > 0 && this.stopping) {
				await group.release(db, entries.slice(i).map(({ id }) => id), { mode: 'SILENT' });
				break;
			}
			if (i === 0) await query(db, `${FORBID_COMMIT}; ${SAVEPOINT}`);
			await this.handle(db, entry, lost, i === entries.length - 1);
		}
		await db.query(entries.length > 0 ? COMMIT : 'COMMIT');
		return entries.length > 0;
	}

	private async handle(
		db: PoolClient, entry: Entry, lost: AbortSignal, last: boolean,
	): Promise<void> {
		const { group, report } = this.context;

		try {
			const text = payload(entry);
			await this.handler({
				id: entry.id, data: JSON.parse(text), text, attempt: attempt(entry),
				signal: lost, db,
			});
			await db.query(last ? CHECK_LAST : CHECK);
		} catch (error) {
			lost.throwIfAborted();
			report(error, entry.id);
			await db.query('ROLLBACK TO stream_job; RELEASE stream_job');
			await group.release(db, [entry.id], group.failure(entry, error));
			if (!last) await query(db, SAVEPOINT);
		}
	}
}
