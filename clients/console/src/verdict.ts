// What is wrong with a queue, worst first.  Nothing is green without a recently finished job.
import { duration, number, percent, plural, relative } from './format.js';
import type { Queue, Stall } from './queue.js';

/** From worst to best.  The first two need attention. */
const TONES = ['bad', 'warn', 'info', 'good', 'plain'] as const;

export interface Finding {
	tone: typeof TONES[number];
	label: string;
	detail?: string;
}

const MOVING_MS = 60_000;
const RECENT_MS = 5 * 60_000;
const LOSS_MS = 24 * 3600_000;

/** Fewer failed attempts than this say nothing about their share. */
const FEW_FAILURES = 5;

const LIMITS: Record<string, string> = {
	rate: 'rate limit', max_active: 'concurrency limit', max_active_per_key: 'tenant limit',
};

/** These come and go in a healthy queue, so they matter only if it does not move. */
const TRANSIENT = ['blocked key', 'open transaction'];

const age = (ms: string | null | undefined, now: number): number =>
	ms ? now - Number(ms) : Infinity;

export const backlogOf = (queue: Queue): number =>
	Number(queue.waiting) + Number(queue.active) + Number(queue.retrying);

function fromStall({ reason, detail, pid, until }: Stall, queue: Queue, now: number): Finding {
	const label = (text: string) => pid ? `${text}, process ${pid}` : text;
	const limit = LIMITS[reason];

	if (reason === 'rate' && until)
		detail = `Next delivery ${relative(Math.max(Number(until), now), now)}.`;
	if (limit) return { tone: 'info', label: limit, detail };
	// A worker that sends heartbeats may only be slow.
	if (reason === 'busy')
		return age(queue.last_read, now) < MOVING_MS && !pid
			? { tone: 'warn', label: 'slow or stuck', detail }
			: { tone: 'bad', label: label('stuck'), detail };
	const harmless = TRANSIENT.includes(reason) && age(queue.last_finished, now) < MOVING_MS;
	// Other keys move, but this one has probably been waiting behind a job that fails.
	const lasting = reason === 'blocked key' && queue.retrying !== '0'
		&& Number(queue.oldest) >= MOVING_MS;
	return { tone: !harmless ? 'bad' : lasting ? 'warn' : 'info', label: label(reason), detail };
}

function fromPause({ resumes }: Queue, now: number): Finding {
	return {
		tone: 'warn',
		label: 'paused',
		detail: resumes ? `Resumes by itself ${relative(Math.max(Number(resumes), now), now)}.`
			: 'The queue is paused until it is resumed.',
	};
}

function fromProgress(queue: Queue, now: number): Finding {
	const quiet = age(queue.last_finished, now);
	const last = quiet === Infinity ? 'No job has finished since the server started.'
		: `The last job finished ${duration(Math.max(quiet, 0))} ago.`;

	if (queue.waiting === null)
		return { tone: 'bad', label: 'damaged', detail: 'Run stream.xcheck().' };
	if (!queue.stalls || queue.failed_in_a_row === undefined)
		return { tone: 'warn', label: 'unknown' };
	if (backlogOf(queue) === 0)
		return quiet < RECENT_MS ? { tone: 'good', label: 'keeping up' }
			: { tone: 'plain', label: 'idle', detail: quiet === Infinity ? undefined : last };
	if (quiet < MOVING_MS) return { tone: 'good', label: 'running' };
	if (queue.failed_in_a_row !== '0') return { tone: 'warn', label: 'retrying', detail: last };
	// Only a young backlog excuses the lack of a success.  An age of 0 is that of a future id.
	return Number(queue.oldest) > 0 && Number(queue.oldest) < MOVING_MS
		? { tone: 'plain', label: 'starting', detail: last }
		: { tone: 'warn', label: 'no progress', detail: last };
}

/** The share of the last five minutes' attempts that failed; undefined without attempts. */
export function failingShare({ recent_failed, recent_finished }: Queue): number | undefined {
	const attempts = Number(recent_failed) + Number(recent_finished);

	return attempts > 0 ? Number(recent_failed) / attempts : undefined;
}

function fromFailures(queue: Queue): Finding[] {
	const share = failingShare(queue) ?? 0;
	const detail = `${percent(share)} of the attempts in the last five minutes failed.`;

	if (Number(queue.recent_failed) < FEW_FAILURES && share <= 0.5 || share < 0.1) return [];
	return [Number(queue.recent_failed) >= FEW_FAILURES && share >= 0.5
		? { tone: 'bad', label: 'failing', detail } : { tone: 'warn', label: 'failures', detail }];
}

/** A loss of unknown age, as after an upgrade, may be a recent one. */
function fromLosses({ missed, last_missed }: Queue, now: number): Finding[] {
	if (missed === '0' || (last_missed && age(last_missed, now) >= LOSS_MS)) return [];
	if (!missed) return [{ tone: 'warn', label: 'unknown', detail: 'Lost jobs were not counted.' }];
	const when = last_missed ? `the last ${duration(Math.max(age(last_missed, now), 0))} ago`
		: 'at an unknown time';

	return [{
		tone: last_missed ? 'bad' : 'warn',
		label: 'lost jobs',
		detail: `Retention removed ${plural(missed, 'unprocessed job')}, ${when}.`,
	}];
}

const rank = ({ tone }: Finding): number => TONES.indexOf(tone);

/** The first is the queue's verdict. */
export function findings(queue: Queue, now: number): [Finding, ...Finding[]] {
	const paused = queue.paused === 't';
	const found = (queue.stalls ?? [])
		.filter(({ reason }) => reason !== 'paused' && !(paused && reason === 'no consumer'))
		// A stuck job says more than the lack of readers that follows from it.
		.sort((a, b) => Number(b.reason === 'busy') - Number(a.reason === 'busy'))
		.map((stall) => fromStall(stall, queue, now));

	if (paused) found.unshift(fromPause(queue, now));
	// A limit explains why jobs do not start, but not why those that have started do not finish.
	const progress = fromProgress(queue, now);
	if (found.length === 0 || (found.every(({ tone }) => tone === 'info')
		&& needsAttention(rank(progress)) && Number(queue.active) > 0))
		found.push(progress);
	found.push(...fromLosses(queue, now));
	if (Number(queue.dead) > 0)
		found.push({
			tone: 'warn', label: 'dead jobs',
			detail: `${number(queue.dead)} without attempts left.`,
		});
	if (!found.some(({ label }) => label === 'failing')) found.push(...fromFailures(queue));
	return found.sort((a, b) => rank(a) - rank(b)) as [Finding, ...Finding[]];
}

/** Lower is worse. */
export const severity = (queue: Queue, now: number): number => rank(findings(queue, now)[0]);

export const needsAttention = (level: number): boolean => level <= TONES.indexOf('warn');

/** False once the next success is overdue at this rate of jobs per minute. */
export const isMoving = (queue: Queue, perMinute: number, now: number): boolean =>
	age(queue.last_finished, now) < Math.min(Math.max(10_000, 5 * 60_000 / perMinute), MOVING_MS);

/** The recent rate predicts nothing for jobs that wait for a retry, or for anything but a limit. */
export const canDrain = (queue: Queue, now: number): boolean =>
	queue.paused !== 't' && Number(queue.waiting) > 0
	&& queue.stalls?.every((stall) => fromStall(stall, queue, now).tone === 'info') === true;
