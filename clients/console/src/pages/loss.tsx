// Asks before a retention policy is saved that deletes entries, and shows the unfinished jobs.
import { Carried, Form } from '../form.js';
import { number, plural } from '../format.js';
import { link, type Page, type Request, required } from '../request.js';
import type { Loss } from '../retention.js';
import { sampleOf } from '../sample.js';

const MAX_NAMES = 10;

export async function lossPage({ db, params, here }: Request, { entries, unfinished }: Loss,
	changes: string, consent: string): Promise<Page> {
	const { stream = required(params, 'stream'), grp, ...fields } = params;
	const { jobs = 0, groups = [], first = [] } = unfinished ?? {};
	const lost = jobs > 0 ? plural(jobs, 'unfinished job') : plural(entries, 'entry', 'entries');

	return {
		title: `Delete ${lost}?`,
		trail: [['Queues', '/'], [`${stream} / ${grp}`, link('/settings', { stream, grp })]],
		form: true,
		body: (
			<Form to={here} class="card padded">
				<Carried fields={{ ...fields, confirmed: undefined }} />
				{params.confirmed !== undefined &&
					<p class="changed">The number has changed, so nothing was saved yet.</p>}
				<p>{changes}</p>
				<p>
					This deletes {plural(entries, 'entry', 'entries')} that{' '}
					<strong><bdi>{stream}</bdi></strong> has now, and others once they exceed the
					policy. It cannot be undone.
					{unfinished?.jobs === 0 && ' Every group has finished these entries.'}
				</p>
				{!unfinished && <p class="message warn">
					Some may be unfinished jobs. Counting those took too long.
				</p>}
				{jobs > 0 && <p class="message warn">
					Of these, {number(jobs)} will never be processed
					by <strong><bdi>{groups.slice(0, MAX_NAMES).join(', ')}</bdi></strong>
					{groups.length > MAX_NAMES && ' and other groups'}.
				</p>}
				{await sampleOf(db, stream, first, jobs, 'stream.xrange($1, $2, $2)')}
				<div class="buttons">
					<button class="button primary danger" name="confirmed" value={consent}>
						Save and delete {lost}
					</button>
					<button class="button" name="declined">Go back</button>
				</div>
			</Form>
		),
	};
}
