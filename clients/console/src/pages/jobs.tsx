// The jobs of one queue in one state, oldest first.
import type { Child } from 'hono/jsx';
import { capitalize, idTime, number, plural } from '../format.js';
import { Card, Empty, Note, SearchForm, Table, Tabs, Time } from '../layout.js';
import { Preview } from '../payload.js';
import {
	attempts, JobButtons, loadQueue, queueFrame, REPAIRABLE, STATES, verbs,
} from '../queue.js';
import { link, type Page, type Request } from '../request.js';
import { isSearch, jobs, type Row, scan, searchHint } from '../scan.js';

type Column = [heading: string, kind: string, states: string[], cell: (row: Row) => Child];

function jobsTable({ db, params }: Request, state: string, rows: Row[], writable: boolean): Child {
	const { stream, grp } = params;
	const { now } = db.server;
	const back = link('/jobs', { ...params, state });
	const django = grp === 'django' && /^tasks(-.+)?:/.test(stream ?? '');
	const all: Column[] = [
		['Id', 'id', [...STATES],
			({ id }) => <a href={link('/job', { stream, id })}>{id}</a>],
		// A delayed entry's id is not a time.
		['Added', 'time', STATES.filter((name) => name !== 'delayed'),
			({ id }) => <Time ms={idTime(id)} now={now} />],
		['Payload', 'wide', [...STATES],
			(row) => <Preview text={row.preview} size={row.size} django={django} />],
		['Consumer', '', ['active'], (row) => row.consumer ?? 'an open transaction'],
		['Attempts', 'n', ['active', 'retrying', 'dead'], (row) => attempts(row.deliveries)],
		[state === 'active' ? 'Times out' : 'Due', 'time', ['active', 'retrying', 'delayed'],
			({ due }) => due && <Time ms={Number(due)} now={now} />],
		['Last error', 'wide error', ['retrying', 'dead'], (row) => row.error],
		['', 'end', writable ? REPAIRABLE : [],
			({ id }) => <JobButtons job={{ stream, grp, id, state, back }} />],
	];
	const columns = all.filter(([, , states]) => states.includes(state));

	return <Table columns={columns.map(([heading, kind]) => [heading, kind])}
		rows={rows.map((row) => columns.map(([, , , cell]) => cell(row)))} />;
}

export async function jobsPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const queue = await loadQueue(request);
	const { stream, grp } = queue;
	const { field, value, cause } = params;
	const state = params.state ?? (['dead', 'retrying', 'waiting', 'active', 'delayed'] as const)
		.find((name) => Number(queue[name]) > 0) ?? 'waiting';
	const permitted =
		await db.attempt(/^42501$/, () => scan(request, jobs(stream, grp, state), params.after));
	const found = permitted ?? { rows: [], examined: 0 };
	const searching = isSearch(request);
	const writable = (await db.allowing('UPDATE', stream)).has(stream);
	const repairable = writable && REPAIRABLE.includes(state)
		&& (state !== 'delayed' || (await db.allowing('DELETE', stream)).has(stream));
	const back = link('/jobs', { stream, grp, state });
	const next = link('/jobs', { ...params, state, after: found.last });
	const confirm = (action: string) =>
		link('/confirm', { stream, grp, state, field, value, cause, action, back });
	const tabs = <Tabs label="State" tabs={STATES.map((name) => [
		<>{capitalize(name)} <small>{number(queue[name])}</small></>,
		link('/jobs', { stream, grp, state: name }), name === state,
	])} />;

	const { retryMany, discard } = verbs(state);
	const which = searching ? 'all matches' : 'all';

	return queueFrame(request, queue, '/jobs', writable,
		<Card tools={<>{tabs}<SearchForm keep={{ stream, grp, state, cause }}
			params={params} /></>}>
			{cause !== undefined && <Note>
				<span>Only the cause: <bdi>{cause || 'no reason given'}</bdi></span>
				<a class="button" href={back}>Show all</a>
			</Note>}
			{found.rows.length > 0 ? jobsTable(request, state, found.rows, repairable)
				: <Empty title={!permitted ? `Your role cannot read the ${state} jobs`
					: !searching ? `No ${state} jobs`
					: found.last ? 'No match so far' : 'No match'}>
					{permitted && searchHint(request)}
				</Empty>}
			{found.examined > 0 && <Note>
				<span>
					{searching ? 'Searched' : 'Showing'} {plural(found.examined, 'job')}, oldest
					first. {found.last && 'More may follow.'}
				</span>
				{found.last &&
					<a class="button" href={next}>
						{searching ? 'Continue searching' : 'Next'}
					</a>}
				{repairable && found.rows.length > 0 && <>
					{(searching || state !== 'waiting') &&
						<a class="button" href={confirm('retry')}>{retryMany} {which}</a>}
					<a class="button danger" href={confirm('discard')}>{discard} {which}</a>
				</>}
			</Note>}
		</Card>);
}
