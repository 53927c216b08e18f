// Charts of a queue's last hour.  Horizontal positions are percentages: text keeps its size.
import { scaleLinear, scaleTime } from 'd3-scale';
import type { FC } from 'hono/jsx';
import { clock } from './format.js';
import { type Minute, MINUTE } from './history.js';

const TOP = 8;
const BOTTOM = 110;
const MIN_MINUTES = 10;

export interface Series {
	name: string;
	/** A class that sets the colour. */
	tone: string;
	value: (minute: Minute) => number | undefined;
}

/** From the first activity on, so that a young queue fills its chart. */
function shown(minutes: Minute[]): Minute[] {
	const known = minutes.filter((minute) => minute.backlog !== undefined).length;
	return minutes.slice(-Math.max(known, MIN_MINUTES));
}

export const Sparkline: FC<{ minutes: Minute[] }> = (props) => {
	const values = shown(props.minutes).map((minute) => minute.backlog);
	const most = Math.max(...values.map((n) => n ?? 0), 1);
	const points = values.flatMap((n, i) => n === undefined ? []
		: `${(i / (values.length - 1) * 80).toFixed(1)},${(19 - n / most * 17).toFixed(1)}`);

	return points.length < 2 ? null : (
		<svg class="spark" width="80" height="20" role="img" aria-label="Backlog over time">
			<polyline points={points.join(' ')} />
		</svg>
	);
};

interface ChartProps {
	title: string;
	minutes: Minute[];
	series: Series[];
	format: (n: number) => string;
	/** Minutes to shade, so that they are not taken for zero. */
	unrecorded?: (minute: Minute) => boolean;
}

export const HistoryChart: FC<ChartProps> = ({ title, series, format, ...props }) => {
	const minutes = shown(props.minutes);
	const start = minutes[0]?.start ?? 0;
	const most = Math.max(...series.flatMap(({ value }) => minutes.map((m) => value(m) ?? 0)), 3);
	const x = scaleTime([start, start + minutes.length * MINUTE], [0, 100]);
	const y = scaleLinear([0, most], [BOTTOM, TOP]).nice(3);
	const width = 85 / minutes.length / series.length;
	const bar = ({ name, tone, value }: Series, i: number) => minutes.map((minute) => {
		const n = value(minute);

		return n ? (
			<rect class={`series ${tone}`} x={`${(x(minute.start) + i * width).toFixed(2)}%`}
				width={`${width.toFixed(2)}%`} y={Math.min(y(n), BOTTOM - 2)}
				height={Math.max(BOTTOM - y(n), 2)} rx="1">
				<title>{`${clock(new Date(minute.start))} ${name}: ${format(n)}`}</title>
			</rect>
		) : null;
	});

	return (
		<figure class="chart">
			<figcaption>
				<strong>{title}</strong>
				{series.length > 1 &&
					series.map(({ name, tone }) => <span class={`legend ${tone}`}>{name}</span>)}
			</figcaption>
			<svg height={BOTTOM + 22} role="img" aria-label={title}>
				{minutes.filter((minute) => props.unrecorded?.(minute)).map((minute) => (
					<rect class="unrecorded" x={`${x(minute.start).toFixed(2)}%`} y={TOP}
						width={`${(100 / minutes.length).toFixed(2)}%`} height={BOTTOM - TOP}>
						<title>{`${clock(new Date(minute.start))} not recorded`}</title>
					</rect>
				))}
				{y.ticks(3).map((n) => <>
					<line class="grid" x2="100%" y1={y(n)} y2={y(n)} />
					<text x="-8" y={y(n) + 4} text-anchor="end">{format(n)}</text>
				</>)}
				{series.map(bar)}
				{x.ticks(3).filter((t) => x(t) < 95).map((t) => (
					<text x={`${x(t).toFixed(2)}%`} y={BOTTOM + 17} text-anchor="middle">
						{clock(t)}
					</text>
				))}
			</svg>
		</figure>
	);
};
