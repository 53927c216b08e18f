// The keys and tenants of a queue whose jobs are held up, each with the job that they wait for.
import type { Child } from 'hono/jsx';
import type { Database } from './database.js';
import { idTime, number } from './format.js';
import { reasonLabel } from './labels.js';
import { Card, Empty, Note, State, Table, Time } from './layout.js';
import type { Queue } from './queue.js';
import { link, type Request } from './request.js';

const MAX_KEYS = 10;
const MAX_EXAMINED = 10_000;

type Options = Record<'order_key' | 'fair_key' | 'max_active_per_key' | 'rate_per_key',
	string | null>;

type Row = Record<'id' | 'state' | 'waiting' | 'total', string>
	& Record<'key' | 'error' | 'reason', string | null>;

/** The oldest jobs of each state in the stream $1 and group $2, with their value of the key $3. */
const JOBS = `job AS MATERIALIZED (
	SELECT id, state, error,
		coalesce(fields ->> $3, fields #>> string_to_array($3, '.')) AS key
	FROM unnest('{active,retrying,delayed,waiting}'::text[]) wanted,
		stream.xjobs_range($1, $2, wanted, '1-0', '+', ${MAX_EXAMINED})
	WHERE fields IS NOT NULL)`;

/** A key is blocked by the job that is running, or else by its oldest, if that has been tried. */
const BLOCKED = `
	SELECT *, NULL AS reason FROM (
		SELECT DISTINCT ON (key) *, count(*) OVER (PARTITION BY key) - 1 AS waiting
		FROM job ORDER BY key, state <> 'active', id) head
	WHERE state <> 'waiting' AND waiting > 0`;

/** A tenant waits for its oldest active job at the limit $4, or with its next job for the rate. */
const THROTTLED = `
	SELECT key, id, state, error, waiting, reason FROM (
		SELECT *, row_number() OVER (PARTITION BY key
			ORDER BY (state = 'active') <> (reason = 'max_active_per_key'), state = 'delayed', id)
		FROM job JOIN (
			SELECT count(*) FILTER (WHERE state IN ('waiting', 'retrying')) AS waiting,
				CASE WHEN count(*) FILTER (WHERE state = 'active') >= $4 THEN 'max_active_per_key'
					WHEN stream.lacks_token($1, $2, min(id)) THEN 'rate_per_key' END AS reason,
				concat(key IS NULL, key) AS tenant
			FROM job GROUP BY key) tenants ON tenant = concat(key IS NULL, key)
		WHERE reason IS NOT NULL AND waiting > 0) ranked
	WHERE row_number = 1`;

const load = (db: Database, query: string, ...values: unknown[]): Promise<Row[] | undefined> =>
	db.optional(() => db.rows<Row>(`
		WITH ${JOBS}
		SELECT left(key, 200) AS key, id, state, error, waiting, reason, count(*) OVER () AS total
		FROM (${query}) held ORDER BY id LIMIT ${MAX_KEYS}`, ...values));

export const keyText = (key: string | null): Child =>
	key === null ? <span class="muted">without this field</span> : <bdi>{key}</bdi>;

function card({ db }: Request, queue: Queue, title: string, field: string, rows?: Row[]): Child {
	const partial = [queue.waiting, queue.active, queue.retrying, queue.delayed]
		.some((n) => Number(n) > MAX_EXAMINED);
	const total = Number(rows?.[0]?.total ?? 0);
	const byLimit = Boolean(rows?.[0]?.reason);
	const all: [heading: string, kind: string, shown: boolean, cell: (row: Row) => Child][] = [
		[field, 'wide', true, ({ key }) => keyText(key)],
		['Limit', 'time', byLimit, ({ reason }) => reasonLabel(reason ?? '')],
		['Job', 'id', true,
			({ id }) => <a href={link('/job', { stream: queue.stream, id })}>{id}</a>],
		['State', 'time', true, ({ state }) => <State state={state} />],
		['Added', 'time', true, ({ id }) => <Time ms={idTime(id)} now={db.server.now} />],
		['Held up', 'n', true, ({ waiting }) => `${partial ? 'at least ' : ''}${number(waiting)}`],
		['Last error', 'wide error', !byLimit, ({ error }) => error],
	];
	const columns = all.filter(([, , shown]) => shown);

	if (rows?.length === 0 && !partial) return null;
	return (
		<Card title={title}>
			{rows?.[0] ? <Table columns={columns.map(([heading, kind]) => [heading, kind])}
				rows={rows.map((row) => columns.map(([, , , cell]) => cell(row)))} />
				: <Empty title={rows ? 'None so far' : 'Not available'} />}
			{total > MAX_KEYS && <Note>Showing the {MAX_KEYS} oldest of {number(total)}.</Note>}
			{rows && partial &&
				<Note>Examined only the oldest {number(MAX_EXAMINED)} jobs of each state.</Note>}
		</Card>
	);
}

export async function heldKeysCards(request: Request, queue: Queue): Promise<Child> {
	const { db } = request;
	const { stream, grp } = queue;
	const [options] = await db.optional(() => db.rows<Options>(`
		SELECT o.* FROM stream.options, jsonb_to_record(options)
			o(order_key text, fair_key text, max_active_per_key text, rate_per_key text)
		WHERE stream = $1::text AND grp = $2`, stream, grp)) ?? [];

	if (!options) return null;
	const { order_key: key, fair_key: tenant, max_active_per_key: limit } = options;

	return <>
		{key &&
			card(request, queue, 'Blocked keys', key, await load(db, BLOCKED, stream, grp, key))}
		{tenant && (limit ?? options.rate_per_key) && card(request, queue, 'Throttled tenants',
			tenant, await load(db, THROTTLED, stream, grp, tenant, limit))}
	</>;
}
