// One stream: its arrivals, its newest entries, and a search.
import type { Child, FC } from 'hono/jsx';
import { Chart, loadArrivals, type Position, RANGES } from '../chart.js';
import {
	bytes, capitalize, idTime, isTime, number, plural, relative, timestamp,
} from '../format.js';
import { Card, Empty, Note, SearchForm, Table, Tabs, Tile, Time } from '../layout.js';
import { Preview } from '../payload.js';
import { Problem } from '../problem.js';
import { link, type Page, type Request, required } from '../request.js';
import {
	delayedEntries, entries, isSearch, jobs, type Row, scan, searchHint, type Source,
} from '../scan.js';

const MAX_GROUPS = 8;
const DELAYED = 'Delayed entries';

type Stream = Record<'length' | 'bytes' | 'last_id', string>
	& { first_id: string | null };
type Group = Position & { dead_letter: string | null; total: string };

interface EntriesProps {
	stream: string;
	rows: Row[];
	now: number;
	/** The id of a delayed entry is not a time. */
	delayed?: boolean;
}

const Entries: FC<EntriesProps> = ({ stream, rows, now, delayed }) => (
	<Table columns={[['Id', 'id'], [delayed ? 'Due' : 'Added', 'time'], ['Payload', 'wide']]}
		rows={rows.map((row) => [
			<a href={link('/job', { stream, id: row.id })}>{row.id}</a>,
			<Time ms={delayed ? Number(row.due) : idTime(row.id)} now={now} />,
			<Preview text={row.preview} size={row.size} />,
		])} />
);

async function arrivalsCard({ db, params }: Request, stream: string, info: Stream,
	groups: Group[]): Promise<Child> {
	const { now } = db.server;
	const first = Math.min(idTime(info.first_id ?? String(now)), now);
	const last = idTime(info.last_id);
	// By default, the shortest range from an hour on that reaches the newest entry.
	const range = params.range ?? [...RANGES].slice(1)
		.find(([, span]) => info.first_id === null || now - last < span)?.[0] ?? 'All';
	const span = RANGES.get(range);
	const end = span === undefined && info.first_id !== null && isTime(2 * last) ? last : now;
	const arrivals = await db.optional(() =>
		loadArrivals(db, stream, end, span ?? Math.max((end - first) * 1.02, 300_000)));
	const tabs = <Tabs label="Period" tabs={[...RANGES.keys(), 'All'].map((name) =>
		[name, link('/stream', { ...params, range: name }), name === range])} />;
	const total = Number(groups[0]?.total ?? 0);

	return (
		<Card title="Arrivals" tools={tabs}>
			{arrivals ? <Chart stream={stream} arrivals={arrivals} positions={groups} />
				: <Empty title="Counting took too long">Choose a shorter period.</Empty>}
			{total > groups.length && <Note>
				<span>Showing the {groups.length} of {number(total)} groups that lag most.</span>
				<a class="button" href={link('/', { name: `${stream} / ` })}>All groups</a>
			</Note>}
		</Card>
	);
}

/** Delayed entries, errors and dead letters are not in the stream. */
async function searchElsewhere(request: Request, stream: string, groups: Group[]): Promise<Child> {
	const { db, params: { field, value } } = request;
	const grp = groups[0]?.grp;
	const more = (grp: string, state: string) =>
		link('/jobs', { stream, grp, state, field, value });
	const place = (grp: string, state: string, onlyErrors: boolean): [string, Source, string] => [
		`${capitalize(state)} jobs of ${grp}`, { ...jobs(stream, grp, state), onlyErrors },
		more(grp, state),
	];
	const byError = !field?.trim();
	const places: [string, Source, string?][] = [
		grp === undefined ? [DELAYED, delayedEntries(stream)]
			: [DELAYED, jobs(stream, grp, 'delayed'), more(grp, 'delayed')],
		...groups.filter(() => byError).map(({ grp }) => place(grp, 'retrying', true)),
		...groups.filter((group) => byError || group.dead_letter)
			.map(({ grp, dead_letter }) => place(grp, 'dead', !dead_letter)),
	];
	const cards: Child[] = [];
	let failed = false;

	for (const [title, source, href] of places) {
		// One timeout is enough for a page.
		const found = failed ? undefined : await db.attempt(/^(57014|55P03)$/, async () =>
			await db.attempt(/^42501$/, () => scan(request, source, undefined, 0.1)) ?? null);

		if (found === undefined) failed = true;
		if (found && found.rows.length === 0 && found.last === undefined) continue;
		cards.push(
			<Card title={title}>
				{found?.rows[0] && <Entries stream={stream} rows={found.rows} now={db.server.now}
					delayed={title === DELAYED} />}
				{(!found || found.last) && <Note>
					<span>
						{found ? `Searched the first ${number(found.examined)}.` : found === null
							? 'Not searched: your role cannot read them.' : 'Not searched in time.'}
					</span>
					{href && found !== null && <a class="button" href={href}>Search these</a>}
				</Note>}
			</Card>);
	}
	return <>
		{cards}
		{Number(groups[0]?.total) > groups.length &&
			<p class="muted">The failed jobs of groups that are not shown were not searched.</p>}
	</>;
}

export async function streamPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const { now } = db.server;
	const stream = required(params, 'stream');
	const searching = isSearch(request);
	// First, because it tells a missing privilege from a missing stream.
	const found = await scan(request, entries(stream), params.after);
	const [info] = await db.rows<Stream>(`
		SELECT length, bytes, last_id, CASE WHEN length > 0 THEN first_id END AS first_id
		FROM stream.streams WHERE stream = $1::text`, stream);
	if (!info)
		throw new Problem(404, `There is no stream "${stream}".`,
			'It may have been dropped or renamed, or have expired.');
	const groups = await db.rows<Group>(`
		SELECT grp, lag, oldest_undelivered, last_delivered_id, dead_letter,
			count(*) OVER () AS total
		FROM stream.groups WHERE stream = $1::text ORDER BY lag DESC, grp LIMIT ${MAX_GROUPS}`,
	stream);
	const age = (id: string) => info.first_id === null ? '–' : relative(idTime(id), now);

	return {
		title: stream,
		trail: [['Streams', '/streams']],
		tools: <SearchForm keep={{ stream, range: params.range }} params={params} />,
		body: <>
			{!searching && params.after === undefined && <>
				<dl class="tiles">
					<Tile label="Entries" value={number(info.length)} />
					<Tile label="Oldest" value={age(info.first_id ?? '')} />
					<Tile label="Newest" value={age(found.rows[0]?.id ?? info.last_id)} />
					<Tile label="In memory" value={bytes(info.bytes)} />
				</dl>
				{await arrivalsCard(request, stream, info, groups)}
			</>}
			<Card title={searching ? 'Matching entries' : 'Newest entries'}
				tools={(searching || params.after) &&
					<a class="button" href={link('/stream', { stream })}>Back to the stream</a>}>
				{found.rows.length > 0 ? <Entries stream={stream} rows={found.rows} now={now} />
					: <Empty title={!searching ? 'No entries'
						: found.last ? 'No match so far' : 'No match in the stream'}>
						{searchHint(request)}
					</Empty>}
				{(searching || found.last) && <Note>
					<span>
						{searching ? 'Searched' : 'Showing'}{' '}
						{plural(found.examined, 'entry', 'entries')}, back to{' '}
						{found.last ? timestamp(idTime(found.last)) : 'the start of the stream'}.
					</span>
					{found.last &&
						<a class="button" href={link('/stream', { ...params, after: found.last })}>
							{searching ? 'Continue searching' : 'Older entries'}
						</a>}
				</Note>}
			</Card>
			{searching && params.after === undefined &&
				await searchElsewhere(request, stream, groups)}
		</>,
	};
}
