// A commit that waits for a synchronous standby outlives its client, and takes effect.  Giving its
// statement up would cost the server a connection, and the jobs that it has read an attempt.  So an
// overdue statement is given up only once the server says that no commit is waiting.
//
// While the server cannot be asked, the statement waits too: waiting commits may have filled the
// server or its pooler, and a new connection would get no further than the question does.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Pool } from 'pg';

import { Connections, PERMISSION_DENIED, query, sqlstate } from './connections';

// It names no process, so it also works behind a pooler.
const FIND_WAITING = `SET LOCAL ROLE NONE; SELECT FROM pg_stat_activity
	WHERE wait_event = 'SyncRep' AND query_start < now() - interval '1s' LIMIT 1`;

// Follows each question, so that statements can finish if the standby has just returned.
const PAUSE_MS = 3000;

const WAITING = 'commits are waiting for a synchronous standby, and so is the worker';
const UNKNOWN = 'no answer from the server, nor on a new connection; the worker keeps waiting';

export class StandbyWait {
	/** Its own, since the shared ones may all be waiting. */
	private readonly connections: Connections;
	private readonly closing = new AbortController();
	private question?: Promise<Error | false>;
	private overdue = 0;
	private reported = false;

	constructor(pool: Pool, private readonly report: (error: Error) => void) {
		this.connections = new Connections(pool);
	}

	/** Waits for an overdue answer while there is a reason, and returns whether it has come. */
	async outlast(answer: Promise<unknown>): Promise<boolean> {
		const answered = answer.then(() => true);

		if (this.overdue++ === 0) this.reported = false;
		try {
			for (;;) {
				const result = await Promise.race([answered, this.question ??= this.ask()]);

				if (typeof result === 'boolean') return result;
				if (!this.reported) this.report(result);
				this.reported = true;
			}
		} finally {
			this.overdue--;
		}
	}

	close(): void {
		this.closing.abort();
		this.connections.close();
	}

	/** Returns the reason to go on waiting, if there is one. */
	private async ask(): Promise<Error | false> {
		const { signal } = this.closing;
		const reason = await this.connections.use(signal, (db) => query(db, FIND_WAITING)).then(
			(rows) => rows.length > 0 && new Error(WAITING),
			(cause) => sqlstate(cause) !== PERMISSION_DENIED && new Error(UNKNOWN, { cause }));

		await sleep(PAUSE_MS, undefined, { ref: false });
		this.question = undefined;
		return !signal.aborted && reason;
	}
}
