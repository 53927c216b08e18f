// The jobs of one queue in one state, oldest first.
import type { Child } from 'hono/jsx';
import { capitalize, idTime, number, plural } from '../format.js';
import { Card, Empty, Note, SearchForm, Table, Tabs, Time } from '../layout.js';
import { Preview } from '../payload.js';
import { Problem } from '../problem.js';
import {
	addDetails, attempts, DeadJobButtons, PauseButtons, type Queue, QUEUE_COLUMNS, STATES, Status,
} from '../queue.js';
import { link, type Page, type Request, required } from '../request.js';
import { isSearch, jobs, type Row, scan, searchHint } from '../scan.js';

type Column = [heading: string, kind: string, states: string[], cell: (row: Row) => Child];

function jobsTable({ db, params }: Request, state: string, rows: Row[], writable: boolean): Child {
	const { stream, grp } = params;
	const { now } = db.server;
	const back = link('/jobs', { ...params, state });
	const all: Column[] = [
		['Id', 'id', [...STATES],
			({ id }) => <a href={link('/job', { stream, id })}>{id}</a>],
		// A delayed entry's id is not a time.
		['Added', 'time', STATES.filter((name) => name !== 'delayed'),
			({ id }) => <Time ms={idTime(id)} now={now} />],
		['Payload', 'wide', [...STATES], (row) => <Preview text={row.preview} size={row.size} />],
		['Consumer', '', ['active'], (row) => row.consumer ?? 'an open transaction'],
		['Attempts', 'n', ['active', 'retrying', 'dead'], (row) => attempts(row.deliveries)],
		[state === 'active' ? 'Times out' : 'Due', 'time', ['active', 'retrying', 'delayed'],
			({ due }) => due && <Time ms={Number(due)} now={now} />],
		['Last error', 'wide error', ['retrying', 'dead'], (row) => row.error],
		['', 'end', writable ? ['dead'] : [],
			({ id }) => <DeadJobButtons job={{ stream, grp, id, back }} />],
	];
	const columns = all.filter(([, , states]) => states.includes(state));

	return <Table columns={columns.map(([heading, kind]) => [heading, kind])}
		rows={rows.map((row) => columns.map(([, , , cell]) => cell(row)))} />;
}

export async function jobsPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const [queue] = await db.rows<Queue>(
		`SELECT ${QUEUE_COLUMNS} FROM stream.queues WHERE stream = $1::text AND grp = $2`,
		stream, grp);
	if (!queue)
		throw new Problem(404, `There is no queue "${stream} / ${grp}" that your role can read.`);
	await addDetails(db, [queue]);

	const state = params.state ?? (['dead', 'retrying', 'waiting', 'active', 'delayed'] as const)
		.find((name) => Number(queue[name]) > 0) ?? 'waiting';
	const permitted =
		await db.attempt(/^42501$/, () => scan(request, jobs(stream, grp, state), params.after));
	const found = permitted ?? { rows: [], examined: 0 };
	const searching = isSearch(request);
	const writable = (await db.allowing('UPDATE', stream)).has(stream);
	const back = link('/jobs', { stream, grp, state });
	const next = link('/jobs', { ...params, state, after: found.last });
	const confirm = (action: string) => link('/confirm', { stream, grp, action, back });
	const tabs = <Tabs label="State" tabs={STATES.map((name) => [
		<>{capitalize(name)} <small>{number(queue[name])}</small></>,
		link('/jobs', { stream, grp, state: name }), name === state,
	])} />;

	return {
		title: `${stream} / ${grp}`,
		trail: [['Queues', '/'], [stream, link('/stream', { stream })]],
		tools: (
			<div class="buttons">
				<Status queue={queue} now={db.server.now} />
				{writable && <PauseButtons queue={queue} back={back} />}
			</div>
		),
		body: (
			<Card tools={<>{tabs}<SearchForm keep={{ stream, grp, state }} params={params} /></>}>
				{found.rows.length > 0 ? jobsTable(request, state, found.rows, writable)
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
					{writable && state === 'dead' && !searching && <>
						<a class="button" href={confirm('retry')}>Retry all</a>
						<a class="button danger" href={confirm('discard')}>Discard all</a>
					</>}
				</Note>}
			</Card>
		),
	};
}
