// Counts the dead jobs that are about to be retried or discarded, and asks first.
import { countAppends, countOtherGroups, deadJobs, digestOf, MAX_BULK } from '../actions.js';
import { number, plural } from '../format.js';
import { Card, Empty } from '../layout.js';
import { link, localPath, type Page, type Request, required } from '../request.js';

export async function confirmPage({ db, params }: Request): Promise<Page> {
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const { id } = params;
	const back = localPath(params.back);
	const discarding = required(params, 'action') === 'discard';
	const ids = await deadJobs(db, stream, grp, id ?? '-', id ?? '+');
	const question = `${discarding ? 'Discard' : 'Retry'} ${plural(ids.length, 'job')}`;
	const trail: Page['trail'] = [['Queues', '/'], [`${stream} / ${grp}`, back]];

	if (ids.length === 0)
		return {
			title: 'Nothing to do', trail,
			body: <Card><Empty title="No such dead jobs"><a href={back}>Go back</a></Empty></Card>,
		};
	const others = discarding ? 0 : await countOtherGroups(db, stream, grp);
	const gone = others === 0 ? 0 : await countAppends(db, stream, grp, ids);
	const action = link(discarding ? '/discard' : '/retry',
		{ stream, grp, id, last: ids.at(-1), digest: digestOf(ids), appends: String(gone), back });

	return {
		title: `${question}?`,
		trail,
		body: (
			<form method="post" action={action} class="card padded">
				<p>
					{id === undefined ? 'The dead jobs' : `Job ${id}`} of{' '}
					<strong><bdi>{stream}</bdi> / <bdi>{grp}</bdi></strong>{' '}
					{discarding ? 'will never be processed by this group. This cannot be undone.'
						: 'will be delivered again, with a fresh count of attempts.'}
				</p>
				{ids.length >= MAX_BULK &&
					<p>This covers the oldest {number(ids.length)}. Repeat it for any others.</p>}
				{gone > 0 && <p class="message warn">
					The stream no longer has the original of {plural(gone, 'job')}. Such a job is
					appended as a new entry, which the {plural(others, 'other group')} will receive
					too.
				</p>}
				<div class="buttons">
					<button class={`button primary ${discarding ? 'danger' : ''}`}>
						{question}
					</button>
					<a class="button" href={back}>Cancel</a>
				</div>
			</form>
		),
	};
}
