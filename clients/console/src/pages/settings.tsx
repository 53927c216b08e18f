// The form for a queue's limits, retries and retention.  It keeps the user's edits after an error.
import type { FC } from 'hono/jsx';
import { Form } from '../form.js';
import { plural } from '../format.js';
import { Card } from '../layout.js';
import { isAbout } from '../problem.js';
import { loadQueue, queueFrame } from '../queue.js';
import type { Page, Params, Request } from '../request.js';
import {
	editOf, LIMITS, loadSettings, RETENTION, RETRIES, type Setting, valueText,
} from '../settings.js';

interface FieldProps {
	setting: Setting;
	current: string;
	request: Request;
}

const Field: FC<FieldProps> = ({ setting, current, request: { params, problem } }) => {
	const { name, label, choices, empty } = setting;
	const text = editOf(params, setting) ?? current;
	const invalid = isAbout(problem, name);
	const control = { id: name, name, 'aria-invalid': invalid ? 'true' : undefined };

	return (
		<div>
			<label for={name}>{label}</label>
			<input type="hidden" name={`was_${name}`} value={current} />
			{choices ? <select {...control}>
				{choices.map(([value, choice]) =>
					<option value={value} selected={value === text}>{choice}</option>)}
			</select> : <input {...control} value={text} placeholder={empty}
				autocapitalize="none" />}
			{(params[`was_${name}`] ?? current) !== current &&
				<p class="changed">Changed meanwhile to: {valueText(setting, current)}</p>}
		</div>
	);
};

export async function settingsPage(request: Request): Promise<Page> {
	const { db, here } = request;
	const queue = await loadQueue(request);
	const { stream, grp } = queue;
	const texts: Params = await loadSettings(db, stream, grp);
	const writable = (await db.allowing('UPDATE', stream)).has(stream);
	const owned = (await db.allowing('OWNER', stream)).has(stream);
	const bounded = ['maxlen', 'maxage', 'maxbytes', 'delete_acked'].some((name) => texts[name]);
	const length = await db.value(
		'SELECT length FROM stream.streams WHERE stream = $1::text', stream);
	const fields = (legend: string, settings: Setting[], enabled: boolean) => (
		<fieldset class="fields" disabled={!enabled}>
			<legend>{legend}</legend>
			{settings.filter(({ name }) => name in texts).map((setting) =>
				<Field setting={setting} current={texts[setting.name]!} request={request} />)}
		</fieldset>
	);

	return {
		...queueFrame(request, queue, '/settings', writable,
			<Card>
				<Form to={here} shows={texts} class="settings">
					{fields('Limits', LIMITS, writable)}
					{fields('Retries', RETRIES, writable)}
					{fields('Retention, for all groups of the stream', RETENTION, owned)}
					{!bounded && <p class="message warn">
						This stream has no retention policy. It keeps finished jobs for ever, and
						has {plural(length ?? null, 'entry', 'entries')} so far.
					</p>}
					<p class="muted">
						An application that declares one of these settings sets it again when it
						starts.{writable && !owned && ' Only the owner can change the retention.'}
					</p>
					{writable && <button class="button primary">Save</button>}
				</Form>
			</Card>),
		// Pause and Resume are forms of their own, and would drop the edits.
		tools: undefined,
		form: true,
	};
}
