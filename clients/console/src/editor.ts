// What the editor of a payload shows, and saving it.
import pg from 'pg';
import { type Action, isScheduled, lockScheduled, stateOf } from './actions.js';
import type { Database } from './database.js';
import { refuseIfChanged } from './form.js';
import { loadPayload, unindent } from './payload.js';
import { InvalidField, Problem, sqlState } from './problem.js';
import { link, paramsOf, type Request, required } from './request.js';

export interface Original {
	text: string;
	/** The names of the stream's other groups. */
	others: string[];
}

/** Raises an error unless the job is in the request's state, and editable. */
export async function loadOriginal({ db, params }: Request): Promise<Original> {
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const state = stateOf(params);
	const payload = await loadPayload(db,
		'SELECT fields FROM stream.xjobs_range($1, $2, $3, $4, $4)',
		stream, grp, state, required(params, 'id'));

	if (!payload?.editable)
		throw new Problem(409, payload ? 'This payload cannot be edited here.'
			: `The job is no longer ${state}, or its entry is gone.`);
	const others = await db.rows<{ name: string }>(
		'SELECT name FROM stream.xinfo_groups($1) WHERE name <> $2 ORDER BY name', stream, grp);

	return { text: payload.text, others: others.map(({ name }) => name) };
}

/** The server parses the text, and its error has the line in the context. */
async function validJson(db: Database, text: string): Promise<string> {
	try {
		return await db.value('SELECT $1::json', text) ?? '';
	} catch (error) {
		if (!(error instanceof pg.DatabaseError) || !sqlState(error).startsWith('22')) throw error;
		const line = /^\D*(\d+)/.exec(error.detail ? error.where ?? '' : '')?.[1];

		throw new InvalidField('payload', 'The payload is not valid JSON.',
			`${line ? `Line ${line}: ` : ''}${error.detail ?? error.message}`);
	}
}

export const correct: Action = async (request) => {
	const { db, params } = request;
	const stream = required(params, 'stream');
	const original = required(params, 'id');

	if (stateOf(params) === 'delayed' && isScheduled(original)) await lockScheduled(db, [original]);
	refuseIfChanged(params, await loadOriginal(request), 'The job has');
	// pack_text would store the editor's line breaks inside nested values.
	const payload = unindent(await validJson(db, required(params, 'payload')));
	const id = await db.value('SELECT stream.xreplace($1, $2, $3, stream.pack_text($4), $5)',
		stream, required(params, 'grp'), original, payload, params.all_groups !== undefined);
	const { refresh } = paramsOf(params.back ?? '');

	return {
		notice: id === original ? `Changed job ${id}.` : `Replaced job ${original} with job ${id}.`,
		next: link('/job', { stream, id, acted: params.grp, refresh }),
	};
};
