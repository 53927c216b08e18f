// The libraries' schedules.  The server knows only their state streams, STREAM:periodic:NAME.
import type { Database } from './database.js';
import { MINUTE } from './history.js';

const OVERDUE_MS = 5 * MINUTE;

/** Slots are in milliseconds.  A library before 0.9.0 stores no next one. */
export interface Schedule extends Record<'state' | 'stream' | 'name', string> {
	/** null if the role can list the state stream, but not read it. */
	definition: string | null;
	last: string | null;
	next: string | null;
}

export const isOverdue = ({ next }: Schedule, now: number): boolean =>
	next !== null && now - Number(next) > OVERDUE_MS;

/** The schedules whose name, or their state's, contains the filter, by their next slot. */
export async function loadSchedules(db: Database, filter: string): Promise<Schedule[]> {
	const states = (await db.rows<{ stream: string }>(`
		SELECT stream FROM stream.streams
		WHERE stream ~ ':periodic:[^:]+$' AND length = 1 AND (strpos(lower(stream), lower($1)) > 0
			OR strpos(lower(regexp_replace(stream, ':periodic:(?=[^:]+$)', ' / ')),
				lower($1)) > 0)`,
	filter)).map((row) => row.stream);

	if (states.length === 0) return [];
	const slot = (name: string) =>
		`substring(fields ->> '${name}' FROM '^[1-9][0-9]{0,14}$')::bigint AS ${name}`;

	return db.rows<Schedule>(`
		SELECT state, substring(state FROM '^(.*):periodic:[^:]+$') AS stream,
			substring(state FROM '[^:]+$') AS name,
			left(fields ->> 'definition', 200) AS definition, ${slot('last')}, ${slot('next')}
		FROM unnest($1::text[]) state
		LEFT JOIN (SELECT state, fields
			FROM unnest($2::text[]) state, stream.xrevrange(state, count => 1)) s USING (state)
		WHERE fields IS NULL OR fields ->> 'definition' IS NOT NULL
		ORDER BY next, state`, states, [...await db.allowing('SELECT', ...states)]);
}
