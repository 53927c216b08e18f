// Lists and searches.  A scan reads slices of growing size until the page is full, or it has used
// up its entries or its time.  It then says how far it came, so that the user can continue.
import { type Origin, originOf } from './letter.js';
import { previewOf, unpacking } from './payload.js';
import { Problem } from './problem.js';
import { type Params, type Request, required } from './request.js';
import { jobsById, type Source } from './sources.js';
import { loadVersions, VERSION, type Versioned, withDeaths } from './versions.js';

export const PAGE_ROWS = 25;
const FIRST_SLICE = 4;
const MAX_SLICE = 100_000;

/** An entry's version is its id. */
export interface Row extends Origin, Versioned {
	position: string;
	preview: string | null;
	size: string | null;
	deliveries: string | null;
	consumer: string | null;
	due: string | null;
	error: string | null;
}

export interface Scan {
	rows: Row[];
	examined: number;
	/** The position of the last row examined, if more may follow. */
	last?: string;
}

type SliceRow = Row & Record<'hit' | 'n' | 'total', string>;

export const isSearch = ({ params }: Request): boolean =>
	Boolean(params.field || params.value) || params.cause !== undefined;

/** Such a search would match nearly every job. */
export const blankSearch = ({ field = '', value = '' }: Params): Problem | undefined =>
	/^\s+$/.test(field + value)
		? new Problem(400, 'Enter a field or a value to search for.', 'Spaces alone do not count.')
		: undefined;

export const searchHint = ({ params }: Request): string | undefined => params.field && params.value
	&& 'A field must equal the value. Leave the field empty to match any part of the payload.';

/**
 * The SQL of a query "matched", which has the rows of the source and the column hit.
 *
 * A field must equal the value, or exist if there is none.  A value alone matches the id, the
 * error, or any part of the payload: as it is shown, as JSON escapes it, or in raw bytes.  Spaces
 * around either usually come from pasting, and are ignored.
 */
function matched(source: Source, json: string, raw: boolean): string {
	const value = "coalesce(nullif(btrim($4), ''), $4)";
	const found =
		raw ? 'fields ->> $3' : "coalesce(fields ->> $3, fields #>> string_to_array($3, '.'))";

	// OFFSET 0 keeps each expression from being evaluated twice, and payloads out of the window.
	return `
		converted AS (
			SELECT *, CASE WHEN $3 = '' AND $4 <> '' THEN ${json} END AS text
			FROM (${source.sql}) source OFFSET 0
		), matched AS (
			SELECT *, CASE
				WHEN $5::text IS NOT NULL AND $5 <> coalesce(stream.error_cause(error), '')
					THEN false
				WHEN $3 = '' AND $4 = '' THEN true
				WHEN ${source.onlyErrors ?? false} THEN strpos(error, ${value}) > 0
				WHEN $3 = '' THEN id::text = ${value} OR strpos(text, ${value}) > 0
					OR strpos(error, ${value}) > 0
					OR strpos(text, (SELECT substr(left(to_json(${value})::text, -1), 2))) > 0
					OR strpos(text, '"$bytea"') > 0 AND text ~ (SELECT
						'"[$]bytea": "..x(?:[0-9a-f]{2})*'
						|| encode(convert_to(${value}, 'UTF8'), 'hex'))
				WHEN $4 = '' THEN ${found} IS NOT NULL
				ELSE ${found} IN ($4, ${value}) END AS hit
			FROM converted OFFSET 0
		)`;
}

const terms = ({ params }: Request): (string | null)[] =>
	[params.field?.trim() ?? '', params.value ?? '', params.cause ?? null];

/** The first jobs after an id that match the request's state, and its id or search. */
export async function matchingJobs(request: Request, limit: number,
	after?: string): Promise<Versioned[]> {
	const { db, params } = request;
	const { state = 'dead' } = params;
	const queue = [required(params, 'stream'), required(params, 'grp'), state] as const;
	const source = jobsById(...queue);
	const blank = blankSearch(params);

	if (blank) throw blank;
	if (params.id !== undefined) return loadVersions(db, ...queue, [params.id]);
	return withDeaths(db, ...queue, await unpacking(db, (json, raw) => db.rows<Versioned>(`
		WITH ${matched(source, json, raw)}
		SELECT id, ${VERSION} AS version FROM matched WHERE hit LIMIT ${limit}`,
	after ? `(${after}` : source.start, isSearch(request) ? null : limit, ...terms(request),
	...source.values)));
}

function readSlice(request: Request, source: Source, position: string, size: number,
	wanted: number): Promise<SliceRow[]> {
	const { db } = request;

	return unpacking(db, (json, raw) => db.rows<SliceRow>(`
		WITH ${matched(source, json, raw)}, shortened AS (
			SELECT id, hit, deliveries, consumer, error, extract(epoch FROM due) * 1000 AS due,
				${source.position ?? 'id'} AS position, pg_column_size(fields) AS size,
				CASE WHEN hit THEN ${previewOf(json)} END AS preview, ${originOf('hit')},
				CASE WHEN hit THEN ${source.version ?? 'id'} END AS version
			FROM matched OFFSET 0
		), numbered AS (
			SELECT *, row_number() OVER () AS n, count(*) OVER () AS total FROM shortened
		)
		SELECT * FROM numbered WHERE hit OR n = total LIMIT ${wanted}`,
	position, size, ...terms(request), ...source.values));
}

/** Scans what follows the position after.  share is its part of the request's entries and time. */
export async function scan(request: Request, source: Source, after?: string,
	share = 1): Promise<Scan> {
	const { db, config } = request;
	const deadline = Date.now() + config.timeoutMs * 0.4 * share;
	const limit = isSearch(request) ? Math.ceil(config.scanLimit * share) : PAGE_ROWS + 1;
	const result: Scan = { rows: [], examined: 0, last: after };
	const first = source.sorts ? MAX_SLICE : FIRST_SLICE;

	for (let size = first; ; size = Math.min(size * 8, MAX_SLICE)) {
		const count = Math.min(size, limit - result.examined);
		const position = result.last === undefined ? source.start : `(${result.last}`;
		const read = () =>
			readSlice(request, source, position, count, PAGE_ROWS + 1 - result.rows.length);
		// A timeout ends the scan early, unless it has made no progress at all.
		const slice = result.examined === 0 ? await read() : await db.attempt(/^57014$/, read);
		const before = result.examined;

		if (slice === undefined) return result;
		for (const row of slice) {
			if (row.hit === 't' && result.rows.length === PAGE_ROWS) return result;
			if (row.hit === 't') result.rows.push(row);
			result.examined = before + Number(row.n);
			result.last = row.position;
		}
		if (result.examined - before < count) return { ...result, last: undefined };
		if (result.examined >= limit || Date.now() > deadline) return result;
	}
}
