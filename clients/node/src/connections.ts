import type { Pool, PoolClient, PoolConfig, QueryConfig } from 'pg';

// A server that fails over may vanish without closing its connections.
const CONNECT_TIMEOUT_MS = 10_000;
const QUERY_TIMEOUT_MS = 30_000;

const ignore = (): void => {};

export const sqlstate = (error: unknown): string => String((error as { code?: unknown })?.code);

/** Runs one of the library's statements.  Their columns are text, whatever the type parsers. */
export async function query<Row>(db: PoolClient, text: string, values?: unknown[]): Promise<Row[]> {
	const config = { text, values, query_timeout: QUERY_TIMEOUT_MS } as QueryConfig;
	return (await db.query(config)).rows as Row[];
}

/**
 * A worker's own connections, configured like the application's pool.  If they shared that pool,
 * waiting workers would starve the application, and busy handlers the heartbeats.
 */
export class Connections {
	private readonly pool: Pool;
	private readonly inUse = new Set<AbortController>();

	constructor(template: Pool, max: number) {
		const { options } = template;

		this.pool = new (template.constructor as new (config: PoolConfig) => Pool)({
			keepAlive: true,
			keepAliveInitialDelayMillis: CONNECT_TIMEOUT_MS,
			...options,
			password: options.password, // not enumerable
			connectionTimeoutMillis: options.connectionTimeoutMillis || CONNECT_TIMEOUT_MS,
			max,
		});
		this.pool.on('connect', (client) => {
			client.on('error', ignore);
			template.emit('connect', client); // for SET ROLE and the like
		});

		// Without a listener, an idle connection that breaks ends the process.
		this.pool.on('error', ignore);
		if (template.listenerCount('error') === 0) template.on('error', ignore);
	}

	/**
	 * Lends a connection, and closes it after an error: it may lead to a demoted server.  If it
	 * breaks or is dropped, `lost` is aborted and the call rejects without waiting for `action`.
	 */
	async use<T>(action: (db: PoolClient, lost: AbortSignal) => Promise<T>): Promise<T> {
		const db = await this.pool.connect();
		const lost = new AbortController();
		const onError = (error: Error): void => lost.abort(error);
		let failed = true;

		this.inUse.add(lost);
		db.on('error', onError);
		try {
			if (this.pool.ending) throw new Error('the worker has stopped');
			const result = await new Promise<T>((resolve, reject) => {
				lost.signal.addEventListener('abort', () => reject(lost.signal.reason as Error));
				action(db, lost.signal).then(resolve, reject);
			});
			failed = false;
			return result;
		} finally {
			this.inUse.delete(lost);
			db.off('error', onError);
			db.release(failed);
		}
	}

	/** Drops all connections, which rolls back their transactions. */
	close(): void {
		if (!this.pool.ending) this.pool.end().catch(ignore);
		for (const lost of this.inUse) lost.abort(new Error('the worker has stopped'));
	}
}
