// A queue is a stream and one of its consumer groups.  Several pages show its state and buttons.
import type { Child, FC } from 'hono/jsx';
import type { Database } from './database.js';
import { Badge, Post, Time } from './layout.js';
import { link, type Params } from './request.js';

export const STATES = ['waiting', 'active', 'retrying', 'delayed', 'dead'] as const;

export interface Queue extends Record<'waiting' | 'active' | 'retrying' | 'oldest', string | null> {
	stream: string;
	grp: string;
	paused: string;
	delayed?: string | null;
	dead?: string | null;
	/** When a pause ends by itself, in milliseconds. */
	resumes?: string | null;
	stalls?: ({ reason: string } & Record<'detail' | 'pid' | 'until', string | null>)[];
}

/** The columns of stream.queues that need no scan. */
export const QUEUE_COLUMNS =
	'stream, grp, waiting, active, retrying, paused, extract(epoch FROM oldest) * 1000 AS oldest';

/** Adds stalls and the counts that need a scan.  Returns false if it had to leave some out. */
export async function addDetails(db: Database, queues: Queue[]): Promise<boolean> {
	type Row = Record<'stream' | 'grp' | 'delayed' | 'dead' | 'resumes', string>;
	const select = (columns: string, view: string) => db.optional(() => db.rows<Row>(`
		SELECT stream, grp, ${columns} FROM ${view}
		WHERE stream = ANY ($1::text[])
			AND (stream::text, grp) IN (SELECT * FROM unnest($1::text[], $2::text[]))`,
	queues.map((q) => q.stream), queues.map((q) => q.grp)));
	// A standby does not see the primary's readers, so it would report false stalls.
	const { standby } = db.server;
	const stalls = standby ? undefined : await select(
		'reason, detail, pid, extract(epoch FROM until) * 1000 AS until', 'stream.stalled');
	const pauses = queues.every((queue) => queue.paused !== 't') ? [] : await select(`
		CASE WHEN (options -> 'paused')::boolean IS NOT TRUE
		THEN extract(epoch FROM (options ->> 'paused_until')::timestamptz) * 1000 END AS resumes`,
	'stream.options');
	const counts = await select('delayed, dead', 'stream.queues');

	for (const queue of queues) {
		const same = (row: Row) => row.stream === queue.stream && row.grp === queue.grp;
		Object.assign(queue, counts?.find(same), pauses?.find(same),
			{ stalls: stalls?.filter(same) });
	}
	return (standby || stalls !== undefined) && counts !== undefined && pauses !== undefined;
}

const REASONS: Record<string, string> = { rate: 'rate limit', max_active: 'concurrency limit' };

export const Status: FC<{ queue: Queue; now: number }> = ({ queue, now }) => {
	const { stalls, resumes } = queue;
	const busy = [queue.waiting, queue.active, queue.retrying].some((n) => n !== '0');
	const others = stalls?.filter(({ reason }) => reason !== 'paused') ?? [];
	const when = (ms: string) => <Time ms={Math.max(Number(ms), now)} now={now} />;
	const line = (badge: Child, detail: Child) =>
		<div><Badge tone="warn">{badge}</Badge><small class="detail">{detail}</small></div>;

	if (queue.paused !== 't' && others.length === 0) {
		if (!stalls) return <Badge>unknown</Badge>;
		return busy ? <Badge tone="good">running</Badge> : <Badge>idle</Badge>;
	}
	// A paused group without waiting jobs has no row in stream.stalled.
	return <>
		{queue.paused === 't' && line('paused', resumes ? <>Resumes by itself {when(resumes)}.</>
			: stalls?.find(({ reason }) => reason === 'paused')?.detail)}
		{others.map(({ reason, detail, pid, until }) => line(
			`${REASONS[reason] ?? reason}${pid ? `, process ${pid}` : ''}`,
			reason === 'rate' && until ? <>Next delivery {when(until)}.</> : detail))}
	</>;
};

export const PauseButtons: FC<{ queue: Queue; back: string }> = ({ queue, back }) => {
	const { stream, grp, paused, resumes } = queue;
	const to = (path: string) => link(path, { stream, grp, back });

	return paused !== 't' ? <Post to={to('/pause')}>Pause</Post> : (
		<div class="buttons">
			{resumes && <Post to={to('/pause')}>Keep paused</Post>}
			<Post to={to('/resume')}>Resume</Post>
		</div>
	);
};

/** job has stream, grp, id, and back, the page to return to. */
export const DeadJobButtons: FC<{ job: Params; editable?: boolean }> = ({ job, editable }) => (
	<div class="buttons">
		<Post to={link('/retry', job)}>Retry</Post>
		{editable && <a class="button" href={link('/correct', job)}>Correct and retry</a>}
		<a class="button danger" href={link('/confirm', { ...job, action: 'discard' })}>Discard</a>
	</div>
);

/** After FATAL, a job's delivery count is the maximum bigint. */
export const attempts = (deliveries: string | null): string =>
	deliveries === '9223372036854775807' ? 'fatal' : deliveries ?? '';
