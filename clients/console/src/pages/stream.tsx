// One stream: its arrivals, its newest entries, and a search.
import type { Child, FC } from 'hono/jsx';
import { Chart, loadArrivals, type Position, RANGES } from '../chart.js';
import { bytes, idTime, isTime, number, plural, relative, timestamp } from '../format.js';
import { Card, Empty, Note, SearchForm, State, Table, Tabs, Tile, Time } from '../layout.js';
import { LetterLink } from '../letter.js';
import { type Listing, loadListing, PageLinks } from '../paging.js';
import { Preview } from '../payload.js';
import { Problem } from '../problem.js';
import { link, type Page, type Request, required } from '../request.js';
import { isSearch, type Row, scan, searchHint } from '../scan.js';
import { delayedEntries, entries, jobs, type Source } from '../sources.js';
import { failuresOf } from '../versions.js';

const MAX_GROUPS = 8;

type Stream = Record<'length' | 'bytes' | 'last_id', string>
	& { first_id: string | null };
type Group = Position & { dead_letter: string | null; total: string };

/** A list of delayed or failed jobs.  All groups have the same delayed ones. */
interface Place {
	state: string;
	grp?: string;
	source: Source;
}

type Entry = Row & { places: Omit<Place, 'source'>[] };

interface Results {
	rows: Entry[];
	/** On the places that were not searched to their end. */
	notes: Child[];
}

const Entries: FC<{ stream: string; rows: Entry[]; now: number }> = ({ stream, rows, now }) => {
	const isDue = ({ places }: Entry) => places[0]?.state === 'delayed';
	const columns: [string, string][] = [['Id', 'id'],
		[rows.some(isDue) ? 'Added or due' : 'Added', 'time'], ['Payload', 'wide']];

	if (rows.some(({ places }) => places.length > 0)) columns.push(['State', 'wide']);
	return <Table columns={columns} rows={rows.map((row) => [
		<a href={link('/job', { stream, id: row.id })}>{row.id}</a>,
		<Time ms={isDue(row) ? Number(row.due) : idTime(row.id)} now={now} />,
		<><Preview text={row.preview} size={row.size} /><LetterLink of={row} /></>,
		row.places.map(({ state, grp }) => <div>
			<State state={state} />{state !== 'delayed' && <> in <bdi>{grp}</bdi></>}
		</div>),
	])} />;
};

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

function placesOf({ params }: Request, stream: string, groups: Group[]): Place[] {
	const place = (grp: string, state: string, onlyErrors: boolean): Place =>
		({ state, grp, source: { ...jobs(stream, grp, state), onlyErrors } });
	const byError = !params.field?.trim();

	return [
		groups[0] ? place(groups[0].grp, 'delayed', false)
			: { state: 'delayed', source: delayedEntries(stream) },
		...groups.filter(() => byError).map(({ grp }) => place(grp, 'retrying', true)),
		...groups.filter((group) => byError || group.dead_letter)
			.map(({ grp, dead_letter }) => place(grp, 'dead', !dead_letter)),
	];
}

/** Delayed entries, errors and dead letters are not in the stream. */
async function searchElsewhere(request: Request, stream: string,
	groups: Group[]): Promise<Results> {
	const { db, params: { field, value } } = request;
	const results: Results = { rows: [], notes: [] };
	let failed = false;

	for (const place of placesOf(request, stream, groups)) {
		const { state, grp, source } = place;
		// One timeout is enough for a page.
		const found = failed ? undefined : await db.attempt(/^(57014|55P03)$/, async () =>
			await db.attempt(/^42501$/, () => scan(request, source, undefined, 0.1)) ?? null);

		if (found === undefined) failed = true;
		results.rows.push(...found?.rows.map((row) => ({ ...row, places: [place] })) ?? []);
		if (found && !found.last) continue;
		results.notes.push(<Note>
			<span>
				{found ? `Searched only the first ${number(found.examined)}` : 'Not searched: the'}
				{' '}{state} jobs{state !== 'delayed' && <> of <bdi>{grp}</bdi></>}
				{found ? '.' : found === null ? ', which your role cannot read.'
					: ', for lack of time.'}
			</span>
			{grp !== undefined && found !== null && <a class="button"
				href={link('/jobs', { stream, grp, state, field, value })}>Search these</a>}
		</Note>);
	}
	if (Number(groups[0]?.total) > groups.length)
		results.notes.push(
			<Note>Searched the failed jobs of only {groups.length} of the groups.</Note>);
	return results;
}

/** Says which of the entries are failed jobs, where the search itself has not found that. */
async function addStates({ db }: Request, stream: string, groups: Group[],
	rows: Map<string, Entry>): Promise<void> {
	const ids = [...rows.keys()];

	await db.optional(async () => {
		for (const { grp } of groups)
			for (const { id, state } of await failuresOf(db, stream, grp, ids)) {
				const { places } = rows.get(id)!;

				if (!places.some((place) => place.grp === grp)) places.push({ state, grp });
			}
	});
}

/** One list, in which a job that was found in several places has one row, on the first page. */
async function entriesCard(request: Request, stream: string, listing: Listing,
	groups: Group[]): Promise<Child> {
	const { db, here } = request;
	const searching = isSearch(request);
	const elsewhere =
		searching ? await searchElsewhere(request, stream, groups) : { rows: [], notes: [] };
	const notes = listing.isFirst ? elsewhere.notes : [];
	const own = listing.rows.map((each) => ({ ...each, places: [] }));
	const rows = new Map<string, Entry>();

	for (const row of [...elsewhere.rows, ...own]) {
		const known = rows.get(row.id);

		if (known) known.places.push(...row.places);
		else rows.set(row.id, row);
	}
	if (!listing.isFirst) for (const { id } of elsewhere.rows) rows.delete(id);
	if (listing.rows.some(({ id }) => !rows.has(id)))
		notes.push(<Note>Some failed jobs are left out here. They are on the first page.</Note>);
	if (searching) await addStates(request, stream, groups, rows);
	return (
		<Card title={searching ? 'Matches' : listing.isFirst ? 'Newest entries' : 'Entries'}
			tools={searching &&
				<a class="button" href={link('/stream', { stream })}>Back to the stream</a>}>
			{rows.size > 0
				? <Entries stream={stream} rows={[...rows.values()]} now={db.server.now} />
				: <Empty title={!searching ? 'No entries' : listing.last || notes.length > 0
					? 'No match so far' : listing.isFirst ? 'No match' : 'No further match'}>
					{searchHint(request)}
				</Empty>}
			{(searching || listing.last || !listing.isFirst) && <Note>
				<span>
					{searching ? 'Searched' : 'Showing'}{' '}
					{plural(listing.examined, 'entry', 'entries')}, back to{' '}
					{listing.last ? timestamp(idTime(listing.last)) : 'the start of the stream'}.
				</span>
				<PageLinks request={request} listing={listing} address={here}
					labels={['Newest', 'Newer', 'Older', 'Oldest']} />
			</Note>}
			{notes}
		</Card>
	);
}

export async function streamPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const { now } = db.server;
	const stream = required(params, 'stream');
	// First, because it tells a missing privilege from a missing stream.
	const listing = await loadListing(request, entries(stream));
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
			{!isSearch(request) && listing.isFirst && <>
				<dl class="tiles">
					<Tile label="Entries" value={number(info.length)} />
					<Tile label="Oldest" value={age(info.first_id ?? '')} />
					<Tile label="Newest" value={age(listing.rows[0]?.id ?? info.last_id)} />
					<Tile label="In memory" value={bytes(info.bytes)} />
				</dl>
				{await arrivalsCard(request, stream, info, groups)}
			</>}
			{await entriesCard(request, stream, listing, groups)}
		</>,
	};
}
