// A session in which transactional handlers run, and what they have left in it.
//
// The server describes that with a mark, which is equal for sessions with equal settings, and empty
// if a session holds an object.  There is none behind a pooler, so there any job counts as a
// change.
import type { Pool, PoolClient, QueryResult } from 'pg';

import {
	type Action, type Connections, isDirect, isFromServer, PERMISSION_DENIED, query, sqlstate,
} from './connections';
import { onCommit, stateOf } from './private';

// Unlike a function, a setting can be read by any role that a handler may have set.
const MARK = 'stream.session_mark';
const FIRST_MARK = `SELECT current_setting('${MARK}', true) AS mark`;

// It counts all of the server's processes, and so errs towards a crowded one.
const HAS_ROOM = `(2 * count(*) <= least(current_setting('max_connections')::int,
	(SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
	(SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())
	))::text AS room FROM pg_stat_get_backend_idset()`;

interface Server {
	mark: string | null;
	room?: string;
}

/** How a session was before its first job. */
interface Login {
	db: PoolClient;
	connectListeners: number;
	mark?: string | null;
	driver?: unknown[];
}

async function askServer(db: PoolClient): Promise<Server | undefined> {
	const [row] = await query<Server>(db, `${FIRST_MARK}, ${HAS_ROOM}`).catch((error) => {
		if (sqlstate(error) !== PERMISSION_DENIED) throw error;
		return query<Server>(db, FIRST_MARK);
	});

	return row;
}

export class Session {
	/** Its latest user. */
	queue?: object;
	/** It is as it was after the login. */
	isNew = true;
	/** Undefined if a job has run since the server was asked. */
	mark?: string | null;
	private login?: Login;
	/** Kept from the login for the first use, because a release counts towards `maxUses`. */
	private held?: PoolClient;

	/** A pool cannot lend a chosen client, so `connections` has only this session. */
	constructor(private readonly template: Pool, readonly connections: Connections) {}

	/** For one that is not in use.  pg closes it after an error, or at the pool's limits. */
	get isOpen(): boolean {
		return this.connections.unclaimed() > 0;
	}

	/** The application may add a `connect` listener after a worker has started. */
	get missesListener(): boolean {
		return this.login?.connectListeners !== this.template.listenerCount('connect');
	}

	/**
	 * Returns whether the server is crowded: over half of a limit on connections may be taken.
	 * Call `use` or `rest` next.
	 */
	async logIn(isShared: boolean): Promise<boolean> {
		let server: Server | undefined;

		this.held = await this.connections.open(async (db) => {
			const connectListeners = this.template.listenerCount('connect');

			if (isShared && isDirect(db)) server = await askServer(db);
			this.login = { db, connectListeners, mark: server?.mark, driver: stateOf(db) };
		});
		this.queue = undefined;
		this.isNew = true;
		this.mark = server?.mark;
		return server !== undefined && server.room !== 'true';
	}

	/** Releases the connection that `logIn` has kept. */
	rest(): void {
		this.held?.release();
		this.held = undefined;
	}

	use<T>(owner: AbortSignal, action: Action<T>): Promise<T> {
		const { held } = this;

		this.held = undefined;
		return this.connections.use(owner, action, held);
	}

	noteJob(): void {
		this.isNew = false;
		this.mark = undefined;
	}

	/** Runs statements that end in COMMIT, and asks for the mark in the same message. */
	async commit(db: PoolClient, text: string): Promise<void> {
		if (this.mark !== undefined || !this.isComparable(db)) return void await db.query(text);
		let committed = false;
		const stopListening = onCommit(db, () => { committed = true; });

		try {
			const results = await db.query(`${text}; SHOW ${MARK}`) as unknown as
				QueryResult<Record<string, string>>[];

			this.mark = results.at(-1)?.rows[0]?.[MARK];
			this.isNew = this.mark === this.login?.mark;
		} catch (error) {
			// A cancel or a timeout can hit the SHOW.  The jobs have committed nevertheless.
			if (!committed || !isFromServer(error)) throw error;
		} finally {
			stopListening();
		}
	}

	/** Whether it has had a mark, and the driver's side of it is unchanged. */
	private isComparable(db: PoolClient): boolean {
		if (db !== this.login?.db || !this.login.mark) return false;
		const [before, now] = [this.login.driver, stateOf(db)];

		return !!now && now.length === before?.length && now.every((each, i) => each === before[i]);
	}
}
