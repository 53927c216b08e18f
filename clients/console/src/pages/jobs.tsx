// The jobs of one queue in one state, or the matches of a search in all states.
import type { Child } from 'hono/jsx';
import { capitalize, idTime, number, plural } from '../format.js';
import { Card, Empty, Note, SearchForm, State, Table, Tabs, Time } from '../layout.js';
import { type Listing, loadListing, PageLinks } from '../paging.js';
import { Preview } from '../payload.js';
import {
	attempts, JobButtons, loadQueue, type Queue, queueFrame, REPAIRABLE, STATES, verbs,
} from '../queue.js';
import { amend, link, type Page, type Request } from '../request.js';
import { isSearch, type Row, scan, searchHint } from '../scan.js';
import { jobs } from '../sources.js';
import { withDeaths } from '../versions.js';

/** The page's jobs in one state.  listing is undefined if the role cannot read them. */
interface Section {
	state: string;
	listing?: Listing;
	repairable: boolean;
}

type Job = Row & Section;
type Column = [heading: string, kind: string, states: string[], cell: (job: Job) => Child];

/** Stands for the state of a list that has all of them. */
const ALL = 'all';

function jobsTable({ db, params }: Request, shown: string, rows: Job[], back: string): Child {
	const { stream, grp } = params;
	const { now } = db.server;
	const django = grp === 'django' && /^tasks(-.+)?:/.test(stream ?? '');
	const all: Column[] = [
		['Id', 'id', [...STATES, ALL],
			({ id }) => <a href={link('/job', { stream, id })}>{id}</a>],
		['State', 'time', [ALL], ({ state }) => <State state={state} />],
		// A delayed entry's id is not a time.
		['Added', 'time', STATES.filter((name) => name !== 'delayed'),
			({ id }) => <Time ms={idTime(id)} now={now} />],
		['Payload', 'wide', [...STATES, ALL],
			(row) => <Preview text={row.preview} size={row.size} django={django} />],
		['Consumer', '', ['active'], (row) => row.consumer ?? 'an open transaction'],
		['Attempts', 'n', ['active', 'retrying', 'dead'], (row) => attempts(row.deliveries)],
		[shown === 'active' ? 'Times out' : 'Due', 'time', ['active', 'retrying', 'delayed'],
			({ due }) => due && <Time ms={Number(due)} now={now} />],
		['Last error', 'wide error', ['retrying', 'dead', ALL], (row) => row.error],
		['', 'end', rows.some((row) => row.repairable) ? [shown] : [],
			({ id, state, version, repairable }) => repairable &&
				<JobButtons job={{ stream, grp, id, state, back }} version={version} />],
	];
	const columns = all.filter(([, , states]) => states.includes(shown));

	return <Table columns={columns.map(([heading, kind]) => [heading, kind])}
		rows={rows.map((row) => columns.map(([, , , cell]) => cell(row)))} />;
}

/** What was read of one state, with the links to its other pages and its bulk actions. */
function footer(request: Request, { state, listing, repairable }: Section, back: string): Child {
	const { stream, grp, field, value, cause } = request.params;
	const searching = isSearch(request);
	const confirm = (action: string) =>
		link('/confirm', { stream, grp, state, field, value, cause, action, back });
	const { retryMany, discard } = verbs(state);
	const which = !searching ? 'all' : `${request.params.state ? 'all' : state} matches`;
	const byDue = state === 'delayed';

	if (!listing) return <Note>Your role cannot read the {state} jobs.</Note>;
	return (listing.rows.length > 0 || listing.last || !listing.isFirst) && <Note>
		<span>
			{searching ? 'Searched' : 'Showing'} {plural(listing.examined, `${state} job`)},{' '}
			{byDue ? 'by due time' : 'oldest first'}. {listing.last && 'More may follow.'}
		</span>
		<PageLinks request={request} listing={listing} address={amend(back, { state })}
			labels={byDue ? ['Earliest', 'Earlier', 'Later', 'Latest']
				: ['Oldest', 'Older', 'Newer', 'Newest']} />
		{repairable && listing.rows.length > 0 && <>
			{(searching || state !== 'waiting') &&
				<a class="button" href={confirm('retry')}>{retryMany} {which}</a>}
			<a class="button danger" href={confirm('discard')}>{discard} {which}</a>
		</>}
	</Note>;
}

function empty(request: Request, shown: string, sections: Section[], everywhere: string): Child {
	const { stream, field, value } = request.params;
	const unfinished = sections.some(({ listing }) => listing?.last);
	const none = `No ${request.params.after ? 'further ' : ''}match${unfinished ? ' so far' : ''}`;

	if (sections.every(({ listing }) => !listing)) return null;
	if (!isSearch(request)) return <Empty title={`No ${shown} jobs`} />;
	if (shown === ALL)
		return (
			<Empty title={`${none} among the unfinished jobs`}>
				A job that has succeeded or was cancelled is not listed here.{' '}
				<a href={link('/stream', { stream, field, value })}>Search the stream</a>.{' '}
				{searchHint(request)}
			</Empty>
		);
	return (
		<Empty title={`${none} among the ${shown} jobs`}>
			<a href={everywhere}>Search all states</a>
		</Empty>
	);
}

async function loadSections(request: Request, { stream, grp }: Queue, shown: string,
	writable: boolean): Promise<Section[]> {
	const { db } = request;
	const mayDelete = writable && (await db.allowing('DELETE', stream)).has(stream);
	const sections: Section[] = [];

	for (const state of shown === ALL ? STATES : [shown]) {
		const source = jobs(stream, grp, state);
		const listing = await db.attempt(/^42501$/, async () => shown === ALL
			? { ...await scan(request, source, undefined, 1 / STATES.length), isFirst: true }
			: loadListing(request, source));
		const repairable =
			REPAIRABLE.includes(state) && (state === 'delayed' ? mayDelete : writable);

		if (listing && repairable)
			listing.rows = await withDeaths(db, stream, grp, state, listing.rows);
		sections.push({ state, listing, repairable });
	}
	return sections;
}

export async function jobsPage(request: Request): Promise<Page> {
	const { db, params, here } = request;
	const queue = await loadQueue(request);
	const { stream, grp } = queue;
	const { field, value, cause, refresh } = params;
	const searching = isSearch(request);
	const fullest = (['dead', 'retrying', 'waiting', 'active', 'delayed'] as const)
		.find((name) => Number(queue[name]) > 0);
	const shown = params.state ?? (searching ? ALL : fullest ?? 'waiting');
	const writable = (await db.allowing('UPDATE', stream)).has(stream);
	const sections = await loadSections(request, queue, shown, writable);
	const rows = sections.flatMap((each) =>
		each.listing?.rows.map((row) => ({ ...row, ...each })) ?? []);
	const back = shown === ALL ? here : amend(here, { state: shown });
	const byCause = cause === undefined ? {} : { cause, state: params.state };
	const everywhere = link('/jobs', { stream, grp, field, value, cause });
	const tab = (state?: string) => link('/jobs', { stream, grp, state, field, value, refresh });
	const tabs: [Child, string, boolean][] = STATES.map((name) => [
		<>{capitalize(name)} <small>{number(queue[name])}</small></>, tab(name), name === shown,
	]);

	if (field || value) tabs.unshift(['All states', tab(), shown === ALL]);
	return queueFrame(request, queue, '/jobs', writable,
		<Card tools={<>
			<Tabs label="State" tabs={tabs} />
			<SearchForm params={params}
				keep={{ stream, grp, refresh, ...byCause }} />
		</>}>
			{cause !== undefined && <Note>
				<span>Only the cause: <bdi>{cause || 'no reason given'}</bdi></span>
				<a class="button" href={tab(params.state)}>Show all</a>
			</Note>}
			{rows.length > 0 ? jobsTable(request, shown, rows, back)
				: empty(request, shown, sections, everywhere)}
			{sections.map((section) => footer(request, section, back))}
		</Card>);
}
