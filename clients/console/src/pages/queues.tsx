// The start page: all queues, the worst first.
import type { Child, FC } from 'hono/jsx';
import { bytes, compact, duration, number, percent } from '../format.js';
import { loadHistories, type Minute, ratesOf } from '../history.js';
import { Sparkline } from '../history-chart.js';
import {
	Badge, Card, Empty, NameFilter, Note, offsetOf, PAGE_ROWS, Pager, Table, Tabs, Tile,
} from '../layout.js';
import { notices } from '../notices.js';
import {
	keyOf, loadQueues, needsAttention, PauseButtons, type Queue, severity, STATES, Status,
	type Unlisted, Verdict,
} from '../queue.js';
import { link, type Page, type Request } from '../request.js';
import type { Schedule } from '../schedules.js';

const NONE = <span class="muted">–</span>;

const Count: FC<{ queue: Queue; state: typeof STATES[number] }> = ({ queue, state }) => {
	const { stream, grp, [state]: n } = queue;

	return n === '0' ? <span class="muted">0</span> : (
		<a class={state} href={link('/jobs', { stream, grp, state })}
			aria-label={`${number(n)} ${state}`}>{number(n)}</a>
	);
};

function flowCells(queue: Queue, minutes: Minute[] | undefined, now: number): Child[] {
	const { oldest } = queue;
	const rates = minutes && ratesOf(queue, minutes, now);

	return [
		rates ? <>
			{compact(rates.added)} / {compact(rates.finished)}
			{rates.failing ? <small class="detail bad">{percent(rates.failing)} fail</small> : null}
		</> : NONE,
		<>
			{minutes && <Sparkline minutes={minutes} />}
			<small class="detail">{rates?.trend}</small>
			{oldest && <small class="detail">oldest {duration(Number(oldest))}</small>}
		</>,
	];
}

type Counts = Partial<Pick<Queue, typeof STATES[number] | 'missed'>>;

/** Nothing is known of an unusable stream.  Without their group, jobs can only wait. */
const unlistedCounts = ({ grp, reason }: Unlisted): Counts => grp === null && reason !== 'no group'
	? {} : { active: '0', retrying: '0', dead: '0', missed: '0' };

/** A sum that lacks some queues is a lower bound. */
function total(queues: Counts[], name: keyof Counts): string {
	const sum = queues.reduce((n, queue) => n + BigInt(queue[name] ?? 0), 0n);

	if (queues.every((queue) => queue[name])) return number(String(sum));
	return sum > 0 ? `${number(String(sum))}+` : '?';
}

async function tiles({ db }: Request, queues: Counts[]): Promise<Child> {
	const [memory] = await db.optional(() =>
		db.rows<Record<'used' | 'size', string>>('SELECT used, size FROM stream.memory')) ?? [];
	const alarm = queues.some((queue) => Number(queue.dead) > 0) ? 'alarm' : undefined;

	return (
		<dl class="tiles totals">
			<Tile label="Waiting" value={total(queues, 'waiting')}>not yet tried</Tile>
			<Tile label="Active" value={total(queues, 'active')}>being processed</Tile>
			<Tile label="Retrying" value={total(queues, 'retrying')}>have failed</Tile>
			<Tile label="Dead" tone={alarm} value={total(queues, 'dead')}>
				no attempts left
			</Tile>
			<Tile label="Trimmed" value={total(queues, 'missed')}>before they finished</Tile>
			{memory && <Tile label="Stream memory" value={bytes(memory.used)}>
				<progress value={memory.used} max={Number(memory.size)} aria-label="Used" />
				of {bytes(memory.size)}
			</Tile>}
		</dl>
	);
}

type Row = Queue | Unlisted | Schedule;

const isQueue = (row: Row): row is Queue => 'paused' in row;

const Name: FC<{ of: Unlisted }> = ({ of: { stream, grp } }) => <>
	<bdi>{stream}</bdi>
	{grp !== null && <><span class="muted"> / </span><bdi>{grp}</bdi></>}
</>;

/** There are no counts to show, and no queue to link to. */
const unlistedCells = (row: Unlisted): Child[] => [
	<span class="name"><Name of={row} /></span>,
	<div class="verdict"><Status of={row} /></div>,
	...STATES.map(() => NONE),
	NONE,
];

const overdueCells = ({ state, stream, name, next }: Schedule, now: number): Child[] => [
	<a class="name" href={link('/schedules', { name: state })}>
		<Name of={{ stream, grp: name }} />
	</a>,
	<div class="verdict">
		<Badge tone="warn">overdue</Badge>
		<small class="detail">This schedule is {duration(now - Number(next))} late.</small>
	</div>,
];

async function queuesTable({ db, params }: Request, rows: Row[]): Promise<Child> {
	const { now } = db.server;
	const queues = rows.filter(isQueue);
	const histories = await loadHistories(db, queues);
	const writable = await db.allowing('UPDATE', ...queues.map((queue) => queue.stream));

	return <Table
		columns={[['Queue', 'wide'], ['Status', 'wide'], ['Waiting', 'n'], ['Active', 'n'],
			['Retrying', 'n'], ['Delayed', 'n'], ['Dead', 'n'], ['In / out per min', 'n'],
			['Backlog', 'time'], ['', 'end']]}
		rows={rows.map((queue) => {
			if ('definition' in queue) return overdueCells(queue, now);
			if (!isQueue(queue)) return unlistedCells(queue);
			const { stream, grp, missed } = queue;
			return [
				<>
					<span class="name">
						<a href={link('/queue', { stream, grp })}><Name of={queue} /></a>
					</span>
					{Number(missed) > 0 && <small class="detail">{number(missed)} trimmed</small>}
				</>,
				<Verdict queue={queue} now={now} />,
				...STATES.map((state) => <Count queue={queue} state={state} />),
				...flowCells(queue, histories?.get(keyOf(queue)), now),
				writable.has(stream) && <PauseButtons queue={queue} back={link('/', params)} />,
			];
		})} />;
}

export async function queuesPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const { name, show, refresh } = params;
	const { queues, unlisted, complete } = await loadQueues(db,
		"strpos(lower(concat_ws(' / ', stream, grp)), lower($1)) > 0", name ?? '');
	const hidden = unlisted.find((row) => row.reason === 'hidden');
	const ranked = [...unlisted.filter((row) => row !== hidden), ...queues].sort((a, b) =>
		severity(a) - severity(b) || Number(b.age ?? -1) - Number(a.age ?? -1));
	const { lines, overdue } = await notices(request);
	const troubled = [...ranked.filter(needsAttention), ...overdue];
	const listed = show === 'attention' ? troubled : ranked;
	const rows = listed.slice(offsetOf(params), offsetOf(params) + PAGE_ROWS);

	const tabs = <Tabs label="Queues" tabs={[
		[<>All <small>{number(ranked.length)}</small></>, link('/', { name, refresh }), !show],
		[<>Need attention <small>{number(troubled.length)}</small></>,
			link('/', { name, refresh, show: 'attention' }), show === 'attention'],
	]} />;
	const empty = hidden ? <Empty title="Queues are hidden">{hidden.detail}</Empty>
		: name || show || params.offset
		? <Empty title="No queue matches"><a href="/">Show all queues</a></Empty>
		: <Empty title="No queues yet">
			Create one with <code>SELECT stream.xqueue('orders', 'billing')</code>.
			Queues appear here if your role has SELECT on their stream.
		</Empty>;

	return {
		title: 'Queues',
		body: <>
			{await tiles(request, [...queues, ...unlisted.map(unlistedCounts)])}
			{lines}
			<Card tools={<>{tabs}<NameFilter name={name} keep={{ show, refresh }} /></>}>
				{rows.length > 0 ? <div class="dense">{await queuesTable(request, rows)}</div>
					: empty}
				{!complete && <Note>
					Some counts or statuses are left out, because they took too long or are not
					permitted. Filter by name to see fewer queues.
				</Note>}
				{complete && queues.some((queue) => !queue.dead) &&
					<Note>A dead-letter queue could not be read, and may be corrupt.</Note>}
				<Pager path="/" params={params} total={listed.length} />
			</Card>
		</>,
	};
}
