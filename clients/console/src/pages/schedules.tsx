// All schedules, the overdue ones first.
import type { Child, FC } from 'hono/jsx';
import pg from 'pg';
import { number, timestamp } from '../format.js';
import {
	Badge, Card, Empty, NameFilter, offsetOf, PAGE_ROWS, Pager, Table, Time,
} from '../layout.js';
import { link, type Page, type Request } from '../request.js';
import { isOverdue, loadSchedules, type Schedule } from '../schedules.js';

const UNITS = [[86_400_000, 'd'], [3_600_000, 'h'], [60_000, 'min'], [1000, 's']] as const;

/** An interval is stored in milliseconds.  It is shown in the largest unit that keeps it exact. */
const definitionText = (definition: string): string =>
	definition.replace(/(?<=^every )\d{1,15}$/, (ms) => {
		const [size, unit] = UNITS.find(([each]) => Number(ms) % each === 0) ?? [1, 'ms'];

		return `${number(Number(ms) / size)} ${unit}`;
	});

const Status: FC<{ schedule: Schedule; now: number }> = ({ schedule, now }) => {
	const { state, definition, next } = schedule;
	const overdue = isOverdue(schedule, now);

	if (next && !overdue) return <Badge tone="good">ok</Badge>;
	return <>
		<Badge tone={overdue ? 'warn' : 'plain'}>{overdue ? 'overdue' : 'unknown'}</Badge>
		{definition === null ? <small class="detail">Your role cannot read its state.</small> : (
			<small class="detail">
				{overdue ? 'No process runs it, or adding its job fails.'
					: 'A library before 0.9.0 ran it last.'}
				{' '}If you have removed it, run{' '}
				<code>SELECT stream.xdrop({pg.escapeLiteral(state)})</code>
			</small>
		)}
	</>;
};

const Slot: FC<{ ms: number; now: number }> = ({ ms, now }) =>
	<><Time ms={ms} now={now} /><small class="detail">{timestamp(ms)}</small></>;

function cells(schedule: Schedule, now: number): Child[] {
	const { state, stream, name, definition, last, next } = schedule;

	return [
		<a class="name" href={link('/stream', { stream: state })}>
			<bdi>{stream}</bdi><span class="muted"> / </span><bdi>{name}</bdi>
		</a>,
		<div class="verdict"><Status schedule={schedule} now={now} /></div>,
		definitionText(definition ?? '?'),
		last ? <Slot ms={Number(last)} now={now} /> : definition === null ? '?' : 'none yet',
		next ? <Slot ms={Number(next)} now={now} /> : '?',
	];
}

export async function schedulesPage({ db, params }: Request): Promise<Page> {
	const schedules = await loadSchedules(db, params.name ?? '');
	const rows = schedules.slice(offsetOf(params), offsetOf(params) + PAGE_ROWS);

	const table = <Table
		columns={[['Schedule', 'wide'], ['Status', 'wide'], ['Definition', 'wide'],
			['Last scheduled', 'time'], ['Next scheduled', 'time']]}
		rows={rows.map((schedule) => cells(schedule, db.server.now))} />;
	const empty = params.name || params.offset
		? <Empty title="No schedule matches"><a href="/schedules">Show all schedules</a></Empty>
		: <Empty title="No schedules yet">
			A schedule appears once a library has started it, if your role has SELECT on its
			stream <code>STREAM:periodic:NAME</code>.
		</Empty>;

	return {
		title: 'Schedules',
		body: (
			<Card tools={<NameFilter name={params.name} />}>
				{rows.length > 0 ? table : empty}
				<Pager path="/schedules" params={params} total={schedules.length} />
			</Card>
		),
	};
}
