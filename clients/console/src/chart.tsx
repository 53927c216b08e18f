// Arrivals over time, and below them how far each group has read.  Ids are times, so counting
// them needs no history table.  Horizontal positions are percentages: text keeps its size.
import { scaleLinear, scaleTime } from 'd3-scale';
import type { Child, FC } from 'hono/jsx';
import type { Database } from './database.js';
import { clock, day, duration, idTime, number, plural, timestamp } from './format.js';
import { link } from './request.js';

const BARS = 60;
const TOP = 10;
const BOTTOM = 150;
const MINUTE = 60_000;
const DAY = 1440 * MINUTE;

export const RANGES = new Map([
	['15 min', 15 * MINUTE], ['1 h', 60 * MINUTE], ['6 h', 360 * MINUTE],
	['24 h', DAY], ['7 d', 7 * DAY], ['30 d', 30 * DAY],
]);

export interface Arrivals {
	start: number;
	step: number;
	counts: number[];
}

export interface Position {
	grp: string;
	lag: string | null;
	oldest_undelivered: string | null;
	last_delivered_id: string;
}

export async function loadArrivals(db: Database, stream: string, end: number,
	span: number): Promise<Arrivals> {
	const step = Math.ceil(span / BARS / 1000) * 1000;
	const start = Math.max((Math.floor(end / step) + 1 - BARS) * step, 0);
	const rows = await db.rows<{ n: string }>(`
		SELECT stream.xcount($1, ms::text, (ms + $3 - 1)::text) AS n
		FROM generate_series($2::bigint, $2::bigint + ${BARS - 1} * $3::bigint, $3::bigint) ms`,
	stream, start, step);

	return { start, step, counts: rows.map((row) => Number(row.n)) };
}

const percent = (n: number): string => `${n.toFixed(2)}%`;

const moment = (ms: number): Child =>
	<span class="nowrap">{day(new Date(ms))} {clock(new Date(ms))}</span>;

const Lane: FC<{ stream: string; position: Position; x: (ms: number) => number }> = (props) => {
	const { grp, lag, oldest_undelivered: next, last_delivered_id: last } = props.position;
	const at = percent(lag === '0' ? 100 : props.x(idTime(next ?? last)));

	return (
		<div class="lane">
			<a href={link('/queue', { stream: props.stream, grp })}><bdi>{grp}</bdi></a>
			<span class="muted">
				{lag === '0' ? 'up to date' : `${plural(lag, 'entry', 'entries')} behind`}
			</span>
			<svg height="12" aria-hidden="true">
				<rect class="unread" y="4" width="100%" height="4" rx="2" />
				<rect class="read" y="4" width={at} height="4" rx="2" />
				<circle class="read" cx={at} cy="6" r="5" />
			</svg>
		</div>
	);
};

export const Chart: FC<{ stream: string; arrivals: Arrivals; positions: Position[] }> = (props) => {
	const { start, step, counts } = props.arrivals;
	const x = scaleTime([start, start + BARS * step], [0, 100]).clamp(true);
	const y = scaleLinear([0, Math.max(...counts, 4)], [BOTTOM, TOP]).nice(4);
	const total = plural(counts.reduce((sum, n) => sum + n), 'entry', 'entries');
	const label = (t: Date) =>
		BARS * step < 2 * DAY ? clock(t) : day(t).slice(BARS * step < 365 * DAY ? 5 : 0);
	const behind = props.positions.flatMap((p) => p.oldest_undelivered ?? []).map(idTime);

	return (
		<figure class="chart">
			<svg height={BOTTOM + 24} role="img" aria-label={`${total} since ${timestamp(start)}`}>
				{y.ticks(4).map((n) => <>
					<line class="grid" x2="100%" y1={y(n)} y2={y(n)} />
					<text x="-8" y={y(n) + 4} text-anchor="end">{y.tickFormat(4, '~s')(n)}</text>
				</>)}
				{counts.map((n, i) => n > 0 && (
					<rect class="bar" x={percent(x(start + i * step))} width={percent(80 / BARS)}
						y={Math.min(y(n), BOTTOM - 2)} height={Math.max(BOTTOM - y(n), 2)} rx="1.5">
						<title>{`${number(n)} from ${timestamp(start + i * step)}`}</title>
					</rect>
				))}
				{behind.filter((ms) => ms >= start).map((ms) =>
					<line class="cursor" x1={percent(x(ms))} x2={percent(x(ms))} y2={BOTTOM} />)}
				{x.ticks(5).filter((t) => x(t) < 97).map((t) =>
					<text x={percent(x(t))} y={BOTTOM + 18} text-anchor="middle">{label(t)}</text>)}
			</svg>
			{props.positions.map((position) =>
				<Lane stream={props.stream} position={position} x={x} />)}
			<figcaption>
				{total} from {moment(start)} to {moment(start + BARS * step)}, {duration(step)} per
				bar. Deleted entries are not counted.
			</figcaption>
		</figure>
	);
};
