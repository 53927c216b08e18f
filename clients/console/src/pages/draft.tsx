// Keeps what the user has entered when the database cannot supply the form again.
import { Carried, Form } from '../form.js';
import { link, type Page, type Params } from '../request.js';

export const draftPage = (to: string, { stream, grp }: Params,
	{ payload, ...fields }: Params): Page => ({
	title: 'Your changes',
	trail: [['Queues', '/'], [`${stream} / ${grp}`, link('/jobs', { stream, grp })]],
	body: (
		<Form to={to} class="card padded">
			<Carried fields={fields} />
			<p>This page keeps what you have entered.</p>
			{payload !== undefined && <>
				<label for="payload">Payload</label>
				<textarea id="payload" name="payload" rows={13} spellcheck={false}>
					{`\n${payload}`}
				</textarea>
			</>}
			<button class="button primary">Try again</button>
		</Form>
	),
});
