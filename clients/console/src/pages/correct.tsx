// The editor for a dead job's payload.  After an error, it comes back with the user's text.
import { countOtherGroups } from '../actions.js';
import { plural } from '../format.js';
import { indent, loadPayload } from '../payload.js';
import { Problem } from '../problem.js';
import { link, type Page, type Params, type Request, required } from '../request.js';

export async function correctPage({ db, params }: Request): Promise<Page> {
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const id = required(params, 'id');
	const job = link('/job', { stream, id });
	const dead = "FROM stream.xjobs_range($1, $2, 'dead', $3, $3)";
	const payload = await loadPayload(db, `SELECT fields ${dead}`, stream, grp, id);
	const text = params.payload ?? (payload?.editable ? indent(payload.text) : undefined);

	if (text === undefined)
		throw new Problem(409, payload ? 'This payload cannot be edited here.'
			: 'The job is no longer dead, or its entry is gone.');
	const error = await db.value(`SELECT error ${dead}`, stream, grp, id);
	const others = await countOtherGroups(db, stream, grp);
	const names = await db.value(`
		SELECT string_agg(name, ', ')
		FROM (SELECT name FROM stream.xinfo_groups($1) WHERE name <> $2 LIMIT 10) g`, stream, grp);

	return {
		title: 'Correct and retry',
		trail: [[stream, link('/stream', { stream })], [`Job ${id}`, job]],
		body: (
			<form method="post" action={link('/correct', { stream, grp, id })} class="card padded">
				<p>
					This discards the dead job of <strong><bdi>{grp}</bdi></strong> and appends the
					payload below as a new entry.
				</p>
				{error && <p class="error">Last error: {error}</p>}
				<label for="payload">Payload</label>
				<textarea id="payload" name="payload" rows={13} spellcheck={false} autofocus>
					{text}
				</textarea>
				{others > 0 && <p><label>
					<input type="checkbox" name="all_groups" required
						checked={params.all_groups !== undefined} />
					Also deliver it to the {plural(others, 'other group')}, even if the original was
					processed there: {names}{others > 10 && ', …'}
				</label></p>}
				<div class="buttons">
					<button class="button primary">Save and retry</button>
					<a class="button" href={job}>Cancel</a>
				</div>
			</form>
		),
	};
}

/** Returns the user's text when the database cannot even supply the editor. */
export const draftPage = ({ stream, id, payload }: Params): Page => ({
	title: 'Correct and retry',
	trail: [[`Job ${id}`, link('/job', { stream, id })]],
	body: (
		<div class="card padded">
			<label for="payload">Your text, to copy</label>
			<textarea id="payload" rows={13} readonly>{payload}</textarea>
		</div>
	),
});
