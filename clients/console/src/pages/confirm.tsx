// Counts the jobs that are about to be retried or discarded, shows some, and asks first.
import type { FC } from 'hono/jsx';
import { isScheduled, MAX_BULK, rememberJobs, selectionOf, stateOf } from '../actions.js';
import { Form } from '../form.js';
import { number, plural } from '../format.js';
import { Card, Empty } from '../layout.js';
import { verbs } from '../queue.js';
import { link, localPath, type Page, type Params, type Request, required } from '../request.js';
import { sampleOf } from '../sample.js';
import { isSearch, matchingJobs } from '../scan.js';
import type { Versioned } from '../versions.js';

/** shared is the number of the jobs that other groups lose too. */
function losers(jobs: number, shared: number): string {
	return shared === 0 ? 'this group' : shared === jobs ? 'any group'
		: `this group, and ${number(shared)} of them not by any other`;
}

function consequence(state: string): string {
	return state === 'dead' ? 'will be delivered again, with a fresh count of attempts.'
		: state === 'delayed' ? 'will join the queue at once.' : 'will be delivered next.';
}

const Search: FC<{ params: Params }> = ({ params: { field, value, cause } }) => <>
	{(field || value) && <p>
		Search: {field ? <>the field <code>{field}</code></> : 'the id, error or payload'}
		{value ? <> {field ? 'is' : 'contains'} <code>{value}</code></> : ' exists'}
	</p>}
	{cause !== undefined && <p class="error">Cause: {cause || 'no reason given'}</p>}
</>;

/** Jobs that fail again keep their ids, so a repeated retry continues after the last one. */
async function count(request: Request): Promise<[jobs: Versioned[], after?: string]> {
	const { params, session } = request;
	const after = params.action === 'retry' && params.id === undefined && !params.oldest
		? session.retriedUpTo.get(selectionOf(params)) : undefined;
	const rest = after ? await matchingJobs(request, MAX_BULK, after) : [];

	return rest.length > 0 ? [rest, after] : [await matchingJobs(request, MAX_BULK)];
}

export async function confirmPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const { id } = params;
	const state = stateOf(params);
	const back = localPath(params.back);
	const discarding = required(params, 'action') === 'discard';
	const [jobs, after] = await count(request);
	const ids = jobs.map((job) => job.id);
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
	const others = scheduled === 0 ? 0 : Number(await db.value(
		'SELECT count(*) FROM stream.xinfo_groups($1) WHERE name <> $2', stream, grp));
	const groups = losers(ids.length, others > 0 ? scheduled : 0);
	const action = link(discarding ? '/discard' : '/retry', {
		stream, grp, id, state, back, all_groups: others > 0 ? '1' : undefined,
		...id === undefined ? { jobs: rememberJobs(request, jobs) } : { version: jobs[0]?.version },
	});

	return {
		title: `${question}?`,
		trail,
		form: true,
		body: (
			<Form to={action} class="card padded">
				<p>
					{id !== undefined ? `Job ${id}`
						: `The ${isSearch(request) ? 'matching ' : ''}${state} jobs`} of{' '}
					<strong><bdi>{stream}</bdi> / <bdi>{grp}</bdi></strong>{' '}
					{discarding ? `will never be processed by ${groups}. This cannot be undone.`
						: consequence(state)}
				</p>
				<Search params={params} />
				{after && <p>
					This continues after job {after}, where your last retry ended.{' '}
					<a href={link('/confirm', { ...params, oldest: '1' })}>Start with the oldest</a>
				</p>}
				{ids.length >= MAX_BULK &&
					<p>This covers the first {number(ids.length)}. Repeat it for any others.</p>}
				{others > 0 && <p class="message warn">
					A delayed job is not in the stream yet, so this also applies to
					the {plural(others, 'other group')}.
				</p>}
				{await sampleOf(db, stream, ids, ids.length,
					'stream.xjobs_range($1, $3, $4, $2, $2)', grp, state)}
				<div class="buttons">
					<button class={`button primary ${discarding ? 'danger' : ''}`}>
						{question}
					</button>
					<a class="button" href={back}>Go back</a>
				</div>
			</Form>
		),
	};
}
