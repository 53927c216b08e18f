import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { inspect } from 'node:util';
import type { PoolClient } from 'pg';

import { query, sqlstate } from './connections';
import { Fatal, type Policy } from './job';

const OLDEST_EXTENSION = '0.4.0';
const QUERY_CANCELED = '57014';
const UNDEFINED_OBJECT = '42704';
const REASON_LENGTH = 500;

// Without backoff, a job that always fails would be retried in a busy loop, ahead of all others.
// A new group gets this one.  For an older group that has none, each xnack passes the delay.
const BACKOFF = ['1s', '10s', '1min'];
const NEW_GROUP = { retry: '1 minute', backoff: BACKOFF };

// Looking a group's backoff up scans all groups, which is too slow to do for every failure.
const BACKOFF_CACHE_MS = 1000;

const ACKNOWLEDGE = 'stream.xack_owned($1, $2, $3, $4::text[])';

export interface Entry {
	id: string;
	deliveries: string;
	/** Null if the payload is malformed. */
	text: string | null;
}

/** The arguments of `xnack`. */
export interface Failure {
	mode: 'FAIL' | 'FATAL' | 'SILENT';
	reason?: string;
	/** Applies only if the group has no backoff. */
	delay?: string;
}

export function payload({ text }: Entry): string {
	if (text !== null) return text;
	throw new Fatal('the payload is malformed; stream.unpack_text(fields) reports why');
}

export const attempt = (entry: Entry): number => Number(entry.deliveries) + 1;

/** Ids need no quoting, which node-postgres would do one by one. */
const idArray = (ids: string[]): string => `{${ids.join()}}`;

/** The statements of one consumer in one group. */
export class Group {
	/** The first three arguments of most calls: stream, group and a unique consumer name. */
	private readonly me: [string, string, string];
	private unicode = true;
	/** The last look at the group's backoff.  A policy that names one has the last word. */
	private backoff = { missing: false, validUntil: Infinity };

	constructor(readonly stream: string, readonly name: string) {
		const consumer = `${hostname().slice(0, 32)}:${process.pid}:${randomUUID().slice(0, 8)}`;
		this.me = [stream, name, consumer];
	}

	toString(): string {
		return `group "${this.name}" of stream "${this.stream}"`;
	}

	/** Declares the group, and throws if the worker could not use it. */
	async open(db: PoolClient, transactional: boolean, policy?: Policy): Promise<void> {
		await this.checkExtension(db);
		if (policy) {
			await query(db, `SELECT CASE WHEN stream.xgroup_declare($1, $2, $3)
				THEN stream.xgroup_declare($1, $2, $4::jsonb || $3) END`,
			[this.stream, this.name, JSON.stringify(policy), JSON.stringify(NEW_GROUP)]);
		}
		try {
			await query(db, "CALL stream.xwaitgroup($1, $2, '0')", [this.stream, this.name]);
		} catch (cause) {
			if (sqlstate(cause) !== UNDEFINED_OBJECT) throw cause;
			throw new Error(`${this.toString()} does not exist; pass a policy to create it`,
				{ cause });
		}

		// LIMIT 0 calls nothing, but the server checks EXECUTE.
		await query(db, `SELECT stream.xack_owned($1, $2, $3, id), stream.xack($1, $2, id),
				stream.xnack_owned($1, $2, $3, 'FAIL', id), stream.xnack($1, $2, 'FAIL', id),
				stream.unpack_text(fields, null_on_error => true)
			FROM stream.xreadgroup($1, $2, $3) LIMIT 0`, this.me);
		await query(db, transactional
			? 'SELECT FROM stream.xconsume($1, $2, $3) LIMIT 0'
			: "SELECT stream.xextend($1, $2, $3, '{}'::text[])", this.me);

		if (policy?.backoff === undefined && !await this.lookUpBackoff(db)) {
			throw new Error(`this role cannot see whether ${this.toString()} has a backoff; ` +
				"grant SELECT on the stream, or pass policy: { backoff: ['1s', '10s', '1min'] }");
		}
	}

	/** Returns whether the role can see the group's options. */
	private async lookUpBackoff(db: PoolClient): Promise<boolean> {
		const validUntil = performance.now() + BACKOFF_CACHE_MS;
		const [row] = await query<{ backoff: string | null }>(db, `
			SELECT options ->> 'backoff' AS backoff
			FROM stream.options WHERE stream::text = $1 AND grp = $2`, [this.stream, this.name]);

		if (row) this.backoff = { missing: row.backoff === null, validUntil };
		return row !== undefined;
	}

	private async checkExtension(db: PoolClient): Promise<void> {
		const [found] = await query<{ version: string; encoding: string }>(db, `
			SELECT extversion AS version, current_setting('server_encoding') AS encoding
			FROM pg_catalog.pg_extension WHERE extname = 'stream'`);

		if (!found) {
			throw new Error('extension "stream" is not installed in this database; ' +
				'run CREATE EXTENSION stream');
		}
		if (found.version.localeCompare(OLDEST_EXTENSION, 'en', { numeric: true }) < 0) {
			throw new Error(`extension "stream" is version ${found.version}, but this library ` +
				`needs ${OLDEST_EXTENSION}; run ALTER EXTENSION stream UPDATE`);
		}
		this.unicode = found.encoding === 'UTF8';
	}

	/** The visibility timeout in milliseconds, or 0. */
	async timeout(db: PoolClient): Promise<number> {
		const [row] = await query<{ ms: string | null }>(db, `
			SELECT (extract(epoch FROM retry) * 1000)::text AS ms
			FROM stream.xinfo_groups($1) WHERE name = $2`, [this.stream, this.name]);
		return Number(row?.ms ?? 0);
	}

	/** Takes no entry and holds no snapshot, so its connection can be dropped at any moment. */
	async wait(db: PoolClient): Promise<void> {
		try {
			await query(db, "CALL stream.xwaitgroup($1, $2, '5s')", [this.stream, this.name]);
		} catch (error) {
			if (sqlstate(error) !== QUERY_CANCELED) throw error; // a short statement_timeout
		}
	}

	/** Acknowledges `done` first, in the same statement. */
	read(
		db: PoolClient, call: 'xreadgroup' | 'xconsume', count: number, done: string[] = [],
	): Promise<Entry[]> {
		const [limit, values] = done.length > 0
			? [`CASE WHEN ${ACKNOWLEDGE} >= 0 THEN $5::bigint END`, [idArray(done), count]]
			: ['$4', [count]];

		return query<Entry>(db, `SELECT id::text, deliveries::text,
				stream.unpack_text(fields, null_on_error => true)::text AS text
			FROM stream.${call}($1, $2, $3, count => ${limit})`, [...this.me, ...values]);
	}

	/** Restarts the visibility timeouts, and returns the ids that this consumer has lost. */
	async extend(db: PoolClient, ids: string[]): Promise<Set<string>> {
		const rows = await query<{ id: string }>(db, `SELECT id FROM unnest($4::text[]) id
			WHERE stream.xextend($1, $2, $3, id) = 0`, [...this.me, ids]);
		return new Set(rows.map((row) => row.id));
	}

	async acknowledge(db: PoolClient, ids: string[]): Promise<void> {
		await query(db, `SELECT ${ACKNOWLEDGE}`, [...this.me, idArray(ids)]);
	}

	async release(db: PoolClient, ids: string[], { mode, reason, delay }: Failure): Promise<void> {
		if (delay && performance.now() >= this.backoff.validUntil) await this.lookUpBackoff(db);
		await query(db,
			'SELECT stream.xnack_owned($1, $2, $3, $4, $5::text[], reason => $6, delay => $7)',
			[...this.me, mode, ids, reason, this.backoff.missing ? delay : null]);
	}

	/** Whatever a handler throws, the server must accept the reason. */
	failure(entry: Entry, error: unknown): Failure {
		const text = error instanceof Error ? `${error.name}: ${error.message}` : inspect(error);
		const reason = text.slice(0, REASON_LENGTH).replaceAll('\0', '');
		const fatal = error instanceof Fatal;

		return {
			mode: fatal ? 'FATAL' : 'FAIL',
			delay: fatal ? undefined : BACKOFF[Math.min(attempt(entry), BACKOFF.length) - 1],
			reason: this.unicode ? reason : reason.replace(/\P{ASCII}/gu, '?'),
		};
	}
}
