// Counts the jobs that are about to be retried or discarded, remembers them, and asks first.
import { countOtherGroups, isScheduled, MAX_BULK, rememberJobs, stateOf } from '../actions.js';
import { number, plural } from '../format.js';
import { Card, Empty } from '../layout.js';
import { verbs } from '../queue.js';
import { link, localPath, type Page, type Request, required } from '../request.js';
import { isSearch, matchingIds } from '../scan.js';

/** shared is the number of the jobs that other groups lose too. */
function losers(jobs: number, shared: number): string {
	return shared === 0 ? 'this group' : shared === jobs ? 'any group'
		: `this group, and ${number(shared)} of them not by any other`;
}

function consequence(state: string): string {
	return state === 'dead' ? 'will be delivered again, with a fresh count of attempts.'
		: state === 'delayed' ? 'will join the queue at once.' : 'will be delivered next.';
}

export async function confirmPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const { id, cause } = params;
	const state = stateOf(params);
	const back = localPath(params.back);
	const discarding = required(params, 'action') === 'discard';
	const ids = await matchingIds(request, stream, grp, state, MAX_BULK);
	const verb = verbs(state)[discarding ? 'discard' : 'retryMany'];
	const question = `${verb} ${plural(ids.length, 'job')}`;
	const trail: Page['trail'] = [['Queues', '/'], [`${stream} / ${grp}`, back]];

	if (ids.length === 0)
		return {
			title: 'Nothing to do', trail,
			body: <Card>
				<Empty title={`No such ${state} jobs`}><a href={back}>Go back</a></Empty>
			</Card>,
		};
	const scheduled = state === 'delayed' ? ids.filter(isScheduled).length : 0;
	const others = scheduled > 0 ? await countOtherGroups(db, stream, grp) : 0;
	const groups = losers(ids.length, others > 0 ? scheduled : 0);
	const action = link(discarding ? '/discard' : '/retry', {
		stream, grp, id, state, back,
		jobs: rememberJobs(request, ids), all_groups: others > 0 ? '1' : undefined,
	});

	return {
		title: `${question}?`,
		trail,
		form: true,
		body: (
			<form method="post" action={action} class="card padded">
				<p>
					{id !== undefined ? `Job ${id}`
						: `The ${isSearch(request) ? 'matching ' : ''}${state} jobs`} of{' '}
					<strong><bdi>{stream}</bdi> / <bdi>{grp}</bdi></strong>{' '}
					{discarding ? `will never be processed by ${groups}. This cannot be undone.`
						: consequence(state)}
				</p>
				{cause && <p class="error">Cause: {cause}</p>}
				{ids.length >= MAX_BULK &&
					<p>This covers the oldest {number(ids.length)}. Repeat it for any others.</p>}
				{others > 0 && <p class="message warn">
					A delayed job is not in the stream yet, so this also applies to
					the {plural(others, 'other group')}.
				</p>}
				<div class="buttons">
					<button class={`button primary ${discarding ? 'danger' : ''}`}>
						{question}
					</button>
					<a class="button" href={back}>Go back</a>
				</div>
			</form>
		),
	};
}
