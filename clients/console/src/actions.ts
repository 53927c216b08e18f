// Everything that changes a queue.  The rules are the server's; these only call its functions.
import { createHash } from 'node:crypto';
import type { Database } from './database.js';
import { plural } from './format.js';
import { Problem } from './problem.js';
import { link, localPath, type Request, required } from './request.js';

/** notice is undefined if the action has only asked for a confirmation. */
export type Action = (request: Request) => Promise<{ notice?: string; next: string }>;

export const MAX_BULK = 10_000;

export const digestOf = (ids: string[]): string =>
	createHash('sha256').update(ids.join()).digest('hex');

/** The ids of a group's oldest dead jobs between two positions. */
export async function deadJobs(db: Database, stream: string, grp: string, start: string,
	stop: string): Promise<string[]> {
	const rows = await db.rows<{ id: string }>(
		`SELECT id FROM stream.xjobs_range($1, $2, 'dead', $3, $4, ${MAX_BULK})`,
		stream, grp, start, stop);
	return rows.map((row) => row.id);
}

export async function countOtherGroups(db: Database, stream: string, grp: string): Promise<number> {
	return Number(await db.value(
		'SELECT count(*) FROM stream.xinfo_groups($1) WHERE name <> $2', stream, grp));
}

/** One job, or exactly those that the confirmation counted; later deaths are left alone. */
async function chosenJobs({ db, params }: Request): Promise<string[]> {
	if (params.id !== undefined) return [params.id];
	const ids = await deadJobs(db, required(params, 'stream'), required(params, 'grp'), '-',
		required(params, 'last'));

	if (digestOf(ids) !== params.digest)
		throw new Problem(409, 'The dead jobs have changed since they were counted.',
			'Nothing was changed. Go back and reload the page to count them again.');
	return ids;
}

const onDeadJobs = (call: string, done: string): Action => async (request) => {
	const { db, params } = request;
	const count = await db.value(`SELECT stream.${call}($1, $2, $3)`, required(params, 'stream'),
		required(params, 'grp'), `{${(await chosenJobs(request)).join()}}`) ?? '0';

	if (count === '0')
		throw new Problem(409, 'The job is no longer dead.',
			'Someone else may have retried or discarded it.');
	return { notice: `${done} ${plural(count, 'job')}.`, next: localPath(params.back) };
};

export const discard = onDeadJobs('xdiscard', 'Discarded');

export const retry: Action = async (request) => {
	const { db, params } = request;
	const stream = required(params, 'stream');

	// A dead letter whose entry is gone is appended again, which affects the other groups.
	if (params.id !== undefined && params.digest === undefined
		&& await countOtherGroups(db, stream, required(params, 'grp')) > 0
		&& await db.value('SELECT stream.xcount($1, $2, $2)', stream, params.id) === '0')
		return { next: link('/confirm', { ...params, action: 'retry' }) };
	return onDeadJobs('xredrive', 'Requeued')(request);
};

export const correct: Action = async ({ db, params }) => {
	const stream = required(params, 'stream');
	const id = await db.value('SELECT stream.xreplace($1, $2, $3, stream.pack_text($4), $5)',
		stream, required(params, 'grp'), required(params, 'id'), required(params, 'payload'),
		params.all_groups !== undefined);

	return {
		notice: `Replaced job ${params.id} with job ${id}.`,
		next: link('/job', { stream, id }),
	};
};

const setPaused = (paused: boolean): Action => async ({ db, params }) => {
	await db.rows('SELECT stream.xgroup_set($1, $2, paused => $3)',
		required(params, 'stream'), required(params, 'grp'), paused);
	return {
		notice: `${paused ? 'Paused' : 'Resumed'} ${params.stream} / ${params.grp}.`,
		next: localPath(params.back),
	};
};

export const pause = setPaused(true);
export const resume = setPaused(false);
