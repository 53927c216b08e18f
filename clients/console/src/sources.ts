// The lists that the console pages through and searches, each in its own order.
import type { Database } from './database.js';
import { VERSION } from './versions.js';

export interface Source {
	/** $1 is the position to start from and $2 the number of rows; values follow from $6. */
	sql: string;
	values: string[];
	start: string;
	/** An SQL expression for a row's position, if that is not its id. */
	position?: string;
	/** The same for its version. */
	version?: string;
	/** Every query reads the whole list, so small slices save nothing. */
	sorts?: boolean;
	/** A value is looked for only in the error, because the entries are searched elsewhere. */
	onlyErrors?: boolean;
}

export interface PagedSource extends Source {
	/** The position of the nth row before another, or before the end. */
	nthBefore(db: Database, n: number, position?: string): Promise<string | undefined>;
}

const NO_ATTEMPTS = 'NULL AS deliveries, NULL AS consumer, NULL::text AS error';

/** A group's jobs can be listed only forwards, so a page back tries these spans in turn. */
const WINDOWS_MS = [1000n, 100_000n, 10_000_000n];

export const entries = (stream: string): PagedSource => ({
	sql: `SELECT id, fields, NULL::timestamptz AS due, ${NO_ATTEMPTS}
		FROM stream.xrevrange($6, $1, '-', $2)`,
	values: [stream],
	start: '+',
	nthBefore: (db, n, id) => db.value(
		`SELECT id FROM stream.xrange($1, $2, '+', ${n}) OFFSET ${n - 1}`,
		stream, id ? `(${id}` : '-'),
});

export const jobsById = (stream: string, grp: string, state: string): PagedSource => ({
	sql: `SELECT * FROM stream.xjobs_range($6, $7, $8, $1, '+', $2)`,
	values: [stream, grp, state],
	start: '-',
	version: VERSION,
	async nthBefore(db, n, id) {
		const end = await db.value('SELECT coalesce($1::stream.streamid, stream.xtail($2))',
			id, stream);
		const ms = BigInt(end?.split('-')[0] ?? 0);
		// Any range of dead jobs scans the whole dead-letter queue.
		const windows = state === 'dead' ? [] : WINDOWS_MS.filter((span) => span < ms);

		for (const start of [...windows.map((span) => `${ms - span}-0`), '-']) {
			const found = await db.value(`SELECT id FROM stream.xjobs_range($1, $2, $3, $4, $5)
				ORDER BY id DESC OFFSET ${n - 1} LIMIT 1`,
			stream, grp, state, start, id ? `(${id}` : '+');

			if (found !== undefined) return found;
		}
		return undefined;
	},
});

const DUE_POSITION = "concat(to_json(due) #>> '{}', '/', id)";
const DUE_START = '-infinity/0-0';

const dueAndId = (position: string): string => `(
	split_part(ltrim(${position}, '('), '/', 1)::timestamptz,
	split_part(${position}, '/', 2)::stream.streamid)`;

/** xjobs has the scheduled jobs in this order, so the first page needs only a few of those. */
const delayedJobs = (stream: string, grp: string): PagedSource => ({
	sql: `SELECT * FROM (
			SELECT * FROM stream.xjobs($6, $7, 'delayed',
				CASE WHEN $1 = '${DUE_START}' THEN $2::bigint END)
			WHERE id < '1-0'
			UNION ALL SELECT * FROM stream.xjobs_range($6, $7, 'delayed', '1-0')) job
		WHERE (due, id) > ${dueAndId('$1')} ORDER BY due, id LIMIT $2`,
	values: [stream, grp],
	start: DUE_START,
	position: DUE_POSITION,
	sorts: true,
	nthBefore: (db, n, position) => db.value(`
		SELECT ${DUE_POSITION} FROM (
			SELECT due, id FROM stream.xjobs_range($1, $2, 'delayed')
			WHERE $3::text IS NULL OR (due, id) < ${dueAndId('$3')}
			ORDER BY due DESC, id DESC OFFSET ${n - 1} LIMIT 1) job`, stream, grp, position),
});

/** Delayed jobs are listed by due time, and the others by id. */
export const jobs = (stream: string, grp: string, state: string): PagedSource =>
	state === 'delayed' ? delayedJobs(stream, grp) : jobsById(stream, grp, state);

/** For a stream without groups.  The view reads the delayed entries of all streams. */
export const delayedEntries = (stream: string): Source => ({
	sql: `SELECT id, fields, due, ${NO_ATTEMPTS} FROM stream.delayed
		WHERE stream = $6::text AND (due, id) > ${dueAndId('$1')} ORDER BY due, id LIMIT $2`,
	values: [stream],
	start: DUE_START,
	position: DUE_POSITION,
	sorts: true,
});
