// A queue is a stream and one of its consumer groups.  Several pages show its state and buttons.
import type { FC } from 'hono/jsx';
import type { Database } from './database.js';
import { duration, relative } from './format.js';
import { inLabels, reasonLabel } from './labels.js';
import { Badge, Post, Tabs } from './layout.js';
import { Problem } from './problem.js';
import { link, type Page, type Params, type Request, required } from './request.js';

export const STATES = ['waiting', 'active', 'retrying', 'delayed', 'dead'] as const;

type Name = Record<'stream' | 'grp', string>;

/** Missing if they took too long or are not permitted.  Times are in milliseconds. */
type Details = Partial<Record<'delayed' | 'dead' | 'missed' | 'resumes' | 'recent_finished'
	| 'recent_failed' | 'last_finished' | 'status' | 'reason' | 'detail' | 'age' | 'target'
	| 'failed_in_a_row' | 'limit' | 'limit_detail' | 'handler' | 'handler_state' | 'handler_error',
	string | null>>;

export interface Queue extends Name, Details,
	Record<'waiting' | 'active' | 'retrying' | 'oldest', string | null> {
	paused: string;
}

/** A row of stream.health without a queue: an unusable stream, or a missing group. */
export type Unlisted = Details & Record<keyof Name, string | null>;

interface Loaded {
	queues: Queue[];
	unlisted: Unlisted[];
	complete: boolean;
}

/** The colours of the ranks.  The others are warnings. */
const TONES: Record<string, string> = {
	outage: 'bad', critical: 'bad', ok: 'good',
};

const statusOf = (queue: Details): string => queue.status ?? 'unknown';

/** So many failed attempts in a row count, however well the queue did before. */
const FAILING_ATTEMPTS = 5;

/** Every recent attempt has failed, and jobs are still being retried. */
const onlyFails = (queue: Details & { retrying?: string | null }): boolean =>
	Number(queue.retrying) > 0 && (Number(queue.failed_in_a_row) >= FAILING_ATTEMPTS
		|| (Number(queue.recent_failed) > 1 && queue.recent_finished === '0'));

const RANKS =
	['outage', 'critical', 'unknown', 'only fails', 'held back', 'warning', 'dead jobs', 'ok'];

const LIMITS = ['rate', 'max_active', 'max_active_per_key', 'rate_per_key'];

/** The reasons for being late that someone has asked for. */
const INTENDED = ['paused', ...LIMITS];

/** A late queue may catch up by itself, unlike one whose attempts fail. */
function rankOf(queue: Details): string {
	if (queue.status === 'critical' && (queue.reason === 'failing' || onlyFails(queue)))
		return 'outage';
	if (queue.status === 'critical' && INTENDED.includes(queue.reason ?? '')) return 'held back';
	return queue.reason === 'dead jobs' ? queue.reason : statusOf(queue);
}

/** Lower is worse.  A queue that only fails ranks high even before its jobs are late. */
export const severity = (queue: Details): number => Math.min(
	RANKS.indexOf(rankOf(queue)), RANKS.indexOf(onlyFails(queue) ? 'only fails' : 'ok'));

export const needsAttention = (queue: Details): boolean =>
	statusOf(queue) !== 'ok' || onlyFails(queue);

export const backlogOf = (queue: Queue): number =>
	Number(queue.waiting) + Number(queue.active) + Number(queue.retrying);

export const keyOf = ({ stream, grp }: Unlisted): string => JSON.stringify([stream, grp]);

const ms = (column: string): string => `extract(epoch FROM ${column}) * 1000 AS ${column}`;

const RESUMES = `CASE WHEN (options -> 'paused')::boolean IS NOT TRUE THEN
	extract(epoch FROM (options ->> 'paused_until')::timestamptz) * 1000 END AS resumes`;

/** The queues that meet an SQL condition.  complete is false if some details are missing. */
export async function loadQueues(db: Database, condition: string,
	...values: string[]): Promise<Loaded> {
	const select = <Row,>(columns: string, view: string) => db.rows<Row & Name>(
		`SELECT stream, grp, ${columns} FROM stream.${view} WHERE ${condition}`, ...values);
	const queues = await select<Queue>(
		`waiting, active, retrying, paused, ${ms('oldest')}`, 'queues');
	const byKey = new Map(queues.map((queue) => [keyOf(queue), queue]));
	let complete = true;
	const optional = async <Row,>(columns: string, view: string) => {
		const rows = await db.optional(() => select<Row>(columns, view));

		complete &&= rows !== undefined;
		return rows;
	};
	const add = async (columns: string, view: string) => {
		const rows = await optional<Details>(columns, view) ?? [];

		for (const row of rows) Object.assign(byKey.get(keyOf(row)) ?? {}, row);
		return rows;
	};

	const verdicts = await add(`status, reason, detail, ${ms('age')}, ${ms('target')}`, 'health');
	await add('handler, state AS handler_state, error AS handler_error', 'handlers');
	// A standby does not see the primary's progress.
	if (!db.server.standby)
		await add(`recent_finished, recent_failed, failed_in_a_row, ${ms('last_finished')}`,
			'progress');
	if (queues.some((queue) => queue.paused === 't')) await add(RESUMES, 'options');
	// The verdict names a limit only once the queue is late, and it names a corrupt stream.
	const stalls = await db.attempt(/^XX001$/,
		() => optional<Details>('reason AS limit, detail AS limit_detail', 'stalled'));
	for (const row of stalls ?? [])
		if (LIMITS.includes(row.limit ?? '')) Object.assign(byKey.get(keyOf(row)) ?? {}, row);
	await add('missed', 'groups');
	await add('delayed, dead', 'queues');
	return { queues, unlisted: verdicts.filter((row) => !byKey.has(keyOf(row))), complete };
}

/** The queue that a request names. */
export async function loadQueue({ db, params }: Request): Promise<Queue> {
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const { queues: [queue] } = await loadQueues(db, 'stream = $1::text AND grp = $2', stream, grp);

	if (!queue)
		throw new Problem(404, `There is no queue "${stream} / ${grp}" that your role can read.`);
	return queue;
}

function pauseText({ resumes }: Queue, now: number): string {
	return resumes ? `Paused; resumes by itself ${relative(Math.max(Number(resumes), now), now)}.`
		: 'Paused until it is resumed.';
}

export const Status: FC<{ of: Details }> = ({ of }) => <>
	<Badge tone={TONES[rankOf(of)] ?? 'warn'}>
		{statusOf(of)}{of.reason && `: ${reasonLabel(of.reason)}`}
	</Badge>
	{of.detail && <small class="detail">{inLabels(of.detail)}</small>}
</>;

/** If the handler is the queue's reason, the verdict has its error already. */
function handlerText({ handler, handler_state, handler_error, reason }: Queue): string {
	const why = handler_error && reason !== 'handler' ? `: ${inLabels(handler_error)}` : '';

	return `SQL handler ${handler} (${handler_state}${why})`;
}

/** What holds the queue up right now, unless its status says so.  A status waits for the target. */
function conditionsOf(queue: Queue): string[] {
	const { paused, limit, reason } = queue;
	const all: [reason: string, text: string, holds: boolean][] = [
		['failing', 'failing', onlyFails(queue)],
		['paused', 'paused', paused === 't'],
		[limit ?? '', `limited: ${reasonLabel(limit ?? '')}`, Boolean(limit)],
	];

	return all.filter(([name, , holds]) => holds && name !== reason).map(([, text]) => text);
}

export const Verdict: FC<{ queue: Queue; now: number }> = ({ queue, now }) => {
	const conditions = conditionsOf(queue);

	return (
		<div class="verdict">
			{(queue.status !== 'ok' || conditions.length === 0) && <Status of={queue} />}
			{conditions.map((text) => <><Badge tone="warn">{text}</Badge>{' '}</>)}
			{queue.status === 'ok' && Number(queue.retrying) > 0 && <small class="detail">
				Jobs are failing, but none for longer than the target
				of {duration(Number(queue.target))}.
			</small>}
			{queue.limit_detail && queue.limit !== queue.reason &&
				<small class="detail">{inLabels(queue.limit_detail)}</small>}
			{queue.handler && <small class="detail">{handlerText(queue)}</small>}
			{queue.paused === 't' && (queue.resumes || queue.reason !== 'paused') &&
				<small class="detail">{pauseText(queue, now)}</small>}
		</div>
	);
};

/** What the buttons for a pause depend on: whether there is one, and whether it ends by itself. */
const pauseOf = ({ paused, resumes }: Pick<Queue, 'paused' | 'resumes'>): boolean[] =>
	[paused === 't', paused === 't' && Boolean(resumes)];

export async function loadPause(db: Database, stream: string, grp: string): Promise<unknown> {
	const [queue] = await db.rows<Queue>(`
		SELECT paused, ${RESUMES} FROM stream.groups g JOIN stream.options o USING (grp)
		WHERE g.stream = $1::text AND o.stream = $1::text AND grp = $2`, stream, grp);

	return pauseOf(queue ?? { paused: 'f' });
}

export const PauseButtons: FC<{ queue: Queue; back: string }> = ({ queue, back }) => {
	const { stream, grp, paused, resumes } = queue;
	const button = (path: string, text: string) =>
		<Post to={link(path, { stream, grp, back })} shows={pauseOf(queue)}>{text}</Post>;

	return paused !== 't' ? button('/pause', 'Pause') : (
		<div class="buttons">
			{resumes && button('/pause', 'Keep paused')}
			{button('/resume', 'Resume')}
		</div>
	);
};

const SECTIONS = [['Overview', '/queue'], ['Jobs', '/jobs'], ['Settings', '/settings']] as const;

/** The heading, verdict and tabs that the pages of one queue share. */
export function queueFrame({ db, here }: Request, queue: Queue, path: string,
	writable: boolean, body: Page['body']): Page {
	const { stream, grp } = queue;

	return {
		title: `${stream} / ${grp}`,
		trail: [['Queues', '/'], [stream, link('/stream', { stream })]],
		tools: writable && <PauseButtons queue={queue} back={here} />,
		body: <>
			<div class="heading">
				<Tabs label="Queue" tabs={SECTIONS.map(([text, href]) =>
					[text, link(href, { stream, grp }), href === path])} />
				<Verdict queue={queue} now={db.server.now} />
			</div>
			{body}
		</>,
	};
}

/** The states in which no worker holds a job, so that it can be changed. */
export const REPAIRABLE = ['waiting', 'retrying', 'delayed', 'dead'];

/** The states from which a job can run again. */
export const ENDED = ['finished', 'cancelled'];

/** The words for the two actions on jobs in a state, and for the first on several jobs. */
export const verbs = (state?: string): Record<'retry' | 'discard' | 'retryMany', string> =>
	state === 'dead' ? { retry: 'Retry', discard: 'Discard', retryMany: 'Retry' }
		: {
			retry: 'Run now', discard: 'Cancel', retryMany: state === 'retrying' ? 'Retry' : 'Run',
		};

interface ButtonsProps {
	/** stream, grp, id, state, and back, the page to return to. */
	job: Params;
	version: string;
	editable?: boolean;
}

export const JobButtons: FC<ButtonsProps> = ({ job, version, editable }) => {
	const { retry, discard } = verbs(job.state);
	const confirm = (action: string) => link('/confirm', { ...job, action });

	return (
		<div class="buttons">
			{job.state === 'delayed'
				? <a class="button" href={confirm('retry')}>{retry}</a>
				: <Post to={link('/retry', { ...job, version })}>{retry}</Post>}
			{editable && <a class="button" href={link('/correct', job)}>
				{job.state === 'dead' ? 'Correct and retry' : 'Correct'}
			</a>}
			<a class="button danger" href={confirm('discard')}>{discard}</a>
		</div>
	);
};

/** After FATAL, a job's delivery count is the maximum bigint. */
export const attempts = (deliveries: string | null): string =>
	deliveries === '9223372036854775807' ? 'fatal' : deliveries ?? '';
