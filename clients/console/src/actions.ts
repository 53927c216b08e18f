// Everything that changes a queue.  The rules are the server's; these only call its functions.
import { createHash } from 'node:crypto';
import type { Database } from './database.js';
import { plural } from './format.js';
import { unindent } from './payload.js';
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

/** How many of these dead jobs xredrive would append again, because their entry is gone. */
export async function countAppends(db: Database, stream: string, grp: string,
	ids: string[]): Promise<number> {
	// If the stream was recreated, another entry can have the id.
	return Number(await db.value(`
		SELECT count(*) FROM stream.xjobs_range($1, $2, 'dead', $3, $4, ${MAX_BULK}) job
		WHERE NOT EXISTS (SELECT FROM stream.xrange($1, job.id, job.id) entry
			WHERE entry.fields OPERATOR(stream.*=) job.fields)`,
	stream, grp, ids[0] ?? '+', ids.at(-1) ?? '-'));
}

async function onDeadJobs({ db, params }: Request, call: string, ids: string[],
	done: string): ReturnType<Action> {
	const count = await db.value(`SELECT stream.${call}($1, $2, $3)`, required(params, 'stream'),
		required(params, 'grp'), `{${ids.join()}}`) ?? '0';

	if (count === '0')
		throw new Problem(409, 'The job is no longer dead.',
			'Someone else may have retried or discarded it.');
	return { notice: `${done} ${plural(count, 'job')}.`, next: localPath(params.back) };
}

export const discard: Action = async (request) =>
	onDeadJobs(request, 'xdiscard', await chosenJobs(request), 'Discarded');

export const retry: Action = async (request) => {
	const { db, params } = request;
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const { id, back, appends = '0' } = params;
	const ids = await chosenJobs(request);

	// Other groups receive what is appended, so that must not exceed what the user has confirmed.
	if (await countOtherGroups(db, stream, grp) > 0
		&& await countAppends(db, stream, grp, ids) > Number(appends))
		return { next: link('/confirm', { stream, grp, id, back, action: 'retry' }) };
	return onDeadJobs(request, 'xredrive', ids, 'Requeued');
};

export const correct: Action = async ({ db, params }) => {
	const stream = required(params, 'stream');
	// pack_text would store the editor's line breaks inside nested values.
	const payload = unindent(await db.value('SELECT $1::json', required(params, 'payload')) ?? '');
	const id = await db.value('SELECT stream.xreplace($1, $2, $3, stream.pack_text($4), $5)',
		stream, required(params, 'grp'), required(params, 'id'), payload,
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
