// The start page: all queues, those with the oldest jobs first.
import type { FC } from 'hono/jsx';
import { bytes, duration, number } from '../format.js';
import {
	Card, Empty, NameFilter, Note, offsetOf, PAGE_ROWS, Pager, Table, Tile,
} from '../layout.js';
import { addDetails, PauseButtons, type Queue, QUEUE_COLUMNS, STATES, Status } from '../queue.js';
import { link, type Page, type Request } from '../request.js';

type Totals = Record<'total' | 'all_waiting' | 'all_active' | 'all_retrying', string>;

const Count: FC<{ queue: Queue; state: typeof STATES[number] }> = ({ queue, state }) => {
	const { stream, grp, [state]: n } = queue;

	return n === '0' ? <span class="muted">0</span> : (
		<a class={state} href={link('/jobs', { stream, grp, state })}
			aria-label={`${number(n)} ${state}`}>{number(n)}</a>
	);
};

export async function queuesPage({ db, params }: Request): Promise<Page> {
	const queues = await db.rows<Queue & Totals>(`
		SELECT ${QUEUE_COLUMNS}, count(*) OVER () AS total, sum(waiting) OVER () AS all_waiting,
			sum(active) OVER () AS all_active, sum(retrying) OVER () AS all_retrying
		FROM stream.queues q
		WHERE strpos(lower(stream || ' / ' || grp), lower($1)) > 0
		ORDER BY q.oldest DESC NULLS LAST,
			(stream, grp) IN (SELECT stream, grp FROM stream.groups WHERE parked + dead > 0) DESC,
			stream, grp
		LIMIT ${PAGE_ROWS} OFFSET $2`, params.name ?? '', offsetOf(params));
	const complete = await addDetails(db, queues);
	const writable = await db.allowing('UPDATE', ...queues.map((queue) => queue.stream));
	const [memory] = await db.optional(() =>
		db.rows<Record<'used' | 'size', string>>('SELECT used, size FROM stream.memory')) ?? [];
	const [first] = queues;
	const total = Number(first?.total ?? 0);
	const dead = queues.reduce((sum, queue) => sum + Number(queue.dead ?? 0), 0);
	const deadKnown = queues.every((queue) => queue.dead);
	const back = link('/', params);
	const refresh = params.refresh ? undefined : '1';

	const table = <Table
		columns={[['Queue', 'wide'], ['Status', 'wide'], ['Waiting', 'n'], ['Active', 'n'],
			['Retrying', 'n'], ['Delayed', 'n'], ['Dead', 'n'], ['Oldest', 'n'], ['', 'end']]}
		rows={queues.map((queue) => {
			const { stream, grp, oldest } = queue;
			return [
				<span class="name">
					<a href={link('/stream', { stream })}><bdi>{stream}</bdi></a>
					<span class="muted"> / </span>
					<a href={link('/jobs', { stream, grp })}><bdi>{grp}</bdi></a>
				</span>,
				<Status queue={queue} now={db.server.now} />,
				...STATES.map((state) => <Count queue={queue} state={state} />),
				oldest === null ? <span class="muted">–</span> : duration(Number(oldest)),
				writable.has(stream) && <PauseButtons queue={queue} back={back} />,
			];
		})} />;
	const empty = params.name || params.offset
		? <Empty title="No queue matches"><a href="/">Show all queues</a></Empty>
		: <Empty title="No queues yet">
			Create one with <code>SELECT stream.xgroup_declare('orders', 'billing')</code>.
			Queues appear here if your role has SELECT on their stream.
		</Empty>;

	return {
		title: 'Queues',
		tools: (
			<a class="button" href={link('/', { ...params, refresh })}>
				{params.refresh ? 'Stop refreshing' : 'Refresh every 10 s'}
			</a>
		),
		body: <>
			<dl class="tiles">
				<Tile label="Waiting" value={number(first?.all_waiting ?? 0)}>not yet tried</Tile>
				<Tile label="Active" value={number(first?.all_active ?? 0)}>being processed</Tile>
				<Tile label="Retrying" value={number(first?.all_retrying ?? 0)}>have failed</Tile>
				<Tile label="Dead" tone={dead > 0 ? 'alarm' : undefined}
					value={deadKnown ? number(dead) : dead > 0 ? `${number(dead)}+` : '?'}>
					{total > PAGE_ROWS ? 'on this page' : 'no attempts left'}
				</Tile>
				{memory && <Tile label="Stream memory" value={bytes(memory.used)}>
					<progress value={memory.used} max={Number(memory.size)} aria-label="Used" />
					of {bytes(memory.size)}
				</Tile>}
			</dl>
			<Card tools={<NameFilter name={params.name} />}>
				{first ? table : empty}
				{!complete && <Note>
					Some counts or statuses are left out, because they took too long or are not
					permitted. Filter by name to see fewer queues.
				</Note>}
				{complete && !deadKnown &&
					<Note>A dead-letter queue could not be read. Run stream.xcheck().</Note>}
				<Pager path="/" params={params} total={total} />
			</Card>
		</>,
	};
}
