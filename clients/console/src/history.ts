// The last hour of a queue, minute by minute, and the rates and trend that follow from it.
import type { Database } from './database.js';
import { duration } from './format.js';
import { keyOf, type Queue } from './queue.js';

export const MINUTE = 60_000;
export const MINUTES = 60;

/** Rates cover this many minutes, of which the last is still running. */
const RATE_MINUTES = 3;

export interface Minute {
	start: number;
	added: number;
	finished: number;
	failed: number;
	dead: number;
	/** In milliseconds. */
	latency?: number;
	/** At the end of the minute; undefined if it was not recorded. */
	backlog?: number;
}

export interface Rates {
	/** Jobs per minute. */
	added: number;
	finished: number;
	/** The share of attempts that failed; undefined without attempts. */
	failing?: number;
	trend?: string;
}

type Row = Record<'stream' | 'grp' | 'start', string>
	& Record<'added' | 'finished' | 'failed' | 'dead' | 'latency' | 'backlog', string | null>;

function minutesOf(rows: Row[], now: number): Minute[] {
	const byStart = new Map(rows.map((row) => [Number(row.start), row]));
	const minutes: Minute[] = [];

	for (let i = 0; i < MINUTES; i++) {
		const start = (Math.floor(now / MINUTE) - i) * MINUTE;
		const row = byStart.get(start);
		const [added, finished, failed, dead] = [row?.added, row?.finished, row?.failed, row?.dead]
			.map((n) => Number(n ?? 0)) as [number, number, number, number];

		minutes.unshift({
			start, added, finished, failed, dead,
			latency: row?.latency ? Number(row.latency) : undefined,
			backlog: row?.backlog ? Number(row.backlog) : undefined,
		});
	}
	return minutes;
}

/** By keyOf.  Undefined on a standby, which counts nothing, and if the query is not possible. */
export async function loadHistories(db: Database,
	queues: Queue[]): Promise<Map<string, Minute[]> | undefined> {
	const rows = db.server.standby ? undefined : await db.optional(() => db.rows<Row>(`
		SELECT stream, grp, extract(epoch FROM minute) * 1000 AS start, added, finished, failed,
			dead, extract(epoch FROM latency) * 1000 AS latency, jobs AS backlog
		FROM (SELECT * FROM stream.throughput WHERE stream = ANY ($1::text[])) t
		FULL JOIN (SELECT * FROM stream.backlog WHERE stream = ANY ($1::text[])) b
			USING (stream, grp, minute)
		WHERE (stream::text, grp) IN (SELECT * FROM unnest($1::text[], $2::text[]))`,
	queues.map((queue) => queue.stream), queues.map((queue) => queue.grp)));

	return rows && new Map(queues.map((queue) => [keyOf(queue), minutesOf(
		rows.filter((row) => row.stream === queue.stream && row.grp === queue.grp),
			db.server.now)]));
}

/** The share of the last five minutes' attempts that failed; undefined without attempts. */
function failingShare({ recent_failed, recent_finished }: Queue): number | undefined {
	const attempts = Number(recent_failed) + Number(recent_finished);

	return attempts > 0 ? Number(recent_failed) / attempts : undefined;
}

/** False once the next success is overdue at this rate of jobs per minute. */
const isMoving = (queue: Queue, perMinute: number, now: number): boolean =>
	now - Number(queue.last_finished ?? 0)
		< Math.min(Math.max(10_000, 5 * MINUTE / perMinute), MINUTE);

/** How fast the backlog changed in each minute but the first, in jobs per minute, where known. */
function slopesOf(minutes: Minute[], now: number): number[] {
	return minutes.flatMap(({ start, backlog }, i) => {
		const before = minutes[i - 1]?.backlog;
		const elapsed = Math.min(Math.max(now - start, 1), MINUTE) / MINUTE;

		return backlog === undefined || before === undefined ? [] : (backlog - before) / elapsed;
	});
}

/**
 * Added minus finished is not the trend: snoozes, redrives, rewinds and trims change the backlog
 * too.  Undefined unless the recorded backlog shows a clear one.
 */
function trendOf(queue: Queue, minutes: Minute[], removed: number,
	now: number): string | undefined {
	const backlog = minutes.at(-1)?.backlog;
	const slopes = slopesOf(minutes.slice(-RATE_MINUTES), now);

	if (!backlog || slopes.length === 0) return undefined;
	const [lowest, highest] = [Math.min(...slopes), Math.max(...slopes)];
	const isLevel = Math.max(highest, -lowest) <= 0.05 * Math.min(backlog, removed);

	if (!isLevel && lowest >= 0) return 'growing';
	if (!isMoving(queue, removed, now)) return slopes.at(-1) === 0 ? 'not moving' : undefined;
	// The recent rate predicts nothing for jobs that wait for a retry.
	if (queue.paused === 't' || !Number(queue.waiting)) return undefined;
	if (isLevel) return 'steady';
	// A fall beyond what the workers removed, as after a trim, will not continue.
	const fall = Math.min(-highest, removed);

	return fall > 0 ? `empty in ${duration(Math.max(backlog / fall * MINUTE, 1000))}` : undefined;
}

export function ratesOf(queue: Queue, minutes: Minute[], now: number): Rates {
	const first = minutes.findIndex((minute) => minute.added + minute.finished + minute.failed > 0);
	const recent = minutes.slice(Math.max(first, 0)).slice(-RATE_MINUTES);
	const elapsed = Math.max((now - (recent[0]?.start ?? now)) / MINUTE, 1);
	const rate = (name: 'added' | 'finished' | 'dead') =>
		recent.reduce((sum, minute) => sum + minute[name], 0) / elapsed;

	return {
		added: rate('added'),
		finished: rate('finished'),
		failing: failingShare(queue),
		trend: trendOf(queue, minutes, rate('finished') + rate('dead'), now),
	};
}
