// A queue is a stream and one of its consumer groups.  Several pages show its state and buttons.
import type { FC } from 'hono/jsx';
import type { Database } from './database.js';
import { Badge, Post } from './layout.js';
import { link, type Params } from './request.js';

export const STATES = ['waiting', 'active', 'retrying', 'delayed', 'dead'] as const;

export interface Queue extends Record<'waiting' | 'active' | 'retrying' | 'oldest', string | null> {
	stream: string;
	grp: string;
	paused: string;
	delayed?: string | null;
	dead?: string | null;
	stalls?: { reason: string; detail: string | null; pid: string | null }[];
}

/** The columns of stream.queues that need no scan. */
export const QUEUE_COLUMNS =
	'stream, grp, waiting, active, retrying, paused, extract(epoch FROM oldest) * 1000 AS oldest';

/** Adds stalls and the counts that need a scan.  Returns false if it had to leave some out. */
export async function addDetails(db: Database, queues: Queue[]): Promise<boolean> {
	type Row = Record<'stream' | 'grp' | 'delayed' | 'dead' | 'reason' | 'detail', string>;
	const select = (columns: string, view: string) => db.optional(() => db.rows<Row>(`
		SELECT stream, grp, ${columns} FROM ${view}
		WHERE stream = ANY ($1::text[])
			AND (stream::text, grp) IN (SELECT * FROM unnest($1::text[], $2::text[]))`,
	queues.map((q) => q.stream), queues.map((q) => q.grp)));
	// A standby does not see the primary's readers, so it would report false stalls.
	const { standby } = db.server;
	const stalls = standby ? undefined : await select('reason, detail, pid', 'stream.stalled');
	const counts = await select('delayed, dead', 'stream.queues');

	for (const queue of queues) {
		const same = (row: Row) => row.stream === queue.stream && row.grp === queue.grp;
		Object.assign(queue, counts?.find(same), { stalls: stalls?.filter(same) });
	}
	return (standby || stalls !== undefined) && counts !== undefined;
}

export const Status: FC<{ queue: Queue }> = ({ queue }) => {
	const { stalls } = queue;
	const busy = [queue.waiting, queue.active, queue.retrying].some((n) => n !== '0');

	// A group without waiting jobs is not stalled, even if it is paused.
	if (queue.paused === 't' && !stalls?.length) return <Badge tone="warn">paused</Badge>;
	if (!stalls) return <Badge>unknown</Badge>;
	if (stalls.length === 0) return busy ? <Badge tone="good">running</Badge> : <Badge>idle</Badge>;
	return <>{stalls.map(({ reason, detail, pid }) => (
		<div>
			<Badge tone="warn">{reason}{pid && `, process ${pid}`}</Badge>
			<small class="detail">{detail}</small>
		</div>
	))}</>;
};

export const PauseButton: FC<{ queue: Queue; back: string }> = ({ queue, back }) => {
	const { stream, grp, paused } = queue;

	return paused === 't'
		? <Post to={link('/resume', { stream, grp, back })}>Resume</Post>
		: <Post to={link('/pause', { stream, grp, back })}>Pause</Post>;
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
