// Keeps what the user has entered when the database cannot supply the form again.
import type { Child } from 'hono/jsx';
import { Carried, Form } from '../form.js';
import { link, type Page, type Params } from '../request.js';
import { editOf, SETTINGS, valueText } from '../settings.js';

const entered = (fields: Params): Child => <>
	{SETTINGS.map((each) => {
		const text = editOf(fields, each);

		return text !== undefined && <p>{each.label}: {valueText(each, text)}</p>;
	})}
	{fields.payload !== undefined && <>
		<label for="payload">Payload</label>
		<textarea id="payload" name="payload" rows={13} spellcheck={false}>
			{`\n${fields.payload}`}
		</textarea>
	</>}
</>;

export const draftPage = (to: string, { stream, grp }: Params, fields: Params): Page => ({
	title: 'Your changes',
	trail: [['Queues', '/'], [`${stream} / ${grp}`, link('/jobs', { stream, grp })]],
	body: (
		<Form to={to} class="card padded">
			<Carried fields={{ ...fields, payload: undefined }} />
			<p>This page keeps what you have entered.</p>
			{entered(fields)}
			<button class="button primary">Try again</button>
		</Form>
	),
});

/** For a form whose job has moved on or whose queue is gone, so that it can never be saved. */
export const lostDraftPage = ({ stream, id }: Params, fields: Params, hasQueue: boolean): Page => ({
	title: 'Your changes',
	trail: [['Queues', '/']],
	body: (
		<div class="card padded">
			<p>Nothing was saved. Copy what you still need.</p>
			{entered(fields)}
			{hasQueue && id !== undefined
				? <a class="button" href={link('/job', { stream, id })}>Open the job</a>
				: <a class="button" href="/">Back to the queues</a>}
		</div>
	),
});
