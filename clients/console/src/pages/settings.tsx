// The forms for a queue's limits, retries and retention.  They keep their text after an error.
import type { FC } from 'hono/jsx';
import type { Database } from '../database.js';
import { number } from '../format.js';
import { Card } from '../layout.js';
import { loadQueue, queueFrame } from '../queue.js';
import { link, type Page, type Params, type Request } from '../request.js';
import { LIMITS, RETENTION, RETRIES, type Setting } from '../settings.js';

/** The options of a group, or else of its stream, as the form shows them. */
async function loadOptions(db: Database, stream: string, grp: string | null): Promise<Params> {
	const rows = await db.rows<Record<'key' | 'text', string>>(`
		SELECT key, CASE WHEN key = 'refs' THEN value::text
			WHEN jsonb_typeof(value) = 'array'
			THEN (SELECT string_agg(step, ', ') FROM jsonb_array_elements_text(value) step)
			ELSE value #>> '{}' END AS text
		FROM stream.options, jsonb_each(options)
		WHERE stream = $1::text AND grp IS NOT DISTINCT FROM $2`, stream, grp);

	return Object.fromEntries(rows.map(({ key, text }) => [key, text]));
}

interface FieldsProps {
	legend: string;
	settings: Setting[];
	options: Params;
	/** What the user has entered, if the form was refused. */
	params: Params;
	writable: boolean;
}

const Fields: FC<FieldsProps> = ({ legend, settings, options, params, writable }) => (
	<fieldset class="fields" disabled={!writable}>
		<legend>{legend}</legend>
		{settings.filter(({ needs }) => !needs || options[needs]).map((setting) => {
			const { name, label, choices, example } = setting;
			const current = options[name] ?? '';
			const text = params[name] ?? current;

			return (
				<div>
					<label for={name}>{label}</label>
					<input type="hidden" name={`was_${name}`}
						value={params[`was_${name}`] ?? current} />
					{choices ? <select id={name} name={name}>
						{choices.map(([json, choice]) =>
							<option value={json} selected={json === text}>{choice}</option>)}
					</select> : <input id={name} name={name} value={text} placeholder={example}
						autocapitalize="none" autocomplete="off" />}
				</div>
			);
		})}
	</fieldset>
);

export async function settingsPage(request: Request): Promise<Page> {
	const { db, params } = request;
	const queue = await loadQueue(request);
	const { stream, grp } = queue;
	const group = await loadOptions(db, stream, grp);
	const retention = await loadOptions(db, stream, null);
	const writable = (await db.allowing('UPDATE', stream)).has(stream);
	const owned = (await db.allowing('OWNER', stream)).has(stream);
	const bounded = ['maxlen', 'maxage', 'maxbytes', 'delete_acked']
		.some((name) => retention[name]);
	const length = await db.value(
		'SELECT length FROM stream.streams WHERE stream = $1::text', stream);
	const to = (part: string) => link('/settings', { stream, grp, part });

	return {
		...queueFrame(request, queue, '/settings', writable, <>
			<Card title="Limits and retries">
				<form method="post" action={to('group')} class="settings">
					<Fields legend="Limits" settings={LIMITS} options={group}
						{...{ params, writable }} />
					<Fields legend="Retries" settings={RETRIES} options={group}
						{...{ params, writable }} />
					<p class="muted">
						An application that declares one of these options sets it again
							when it starts.
					</p>
					{writable && <button class="button primary">Save limits and retries</button>}
				</form>
			</Card>
			<Card title="Retention">
				<form method="post" action={to('retention')} class="settings">
					{!bounded && <p class="message warn">
						Nothing bounds this stream. It keeps finished jobs for ever, and has{' '}
						{number(length)} entries so far.
					</p>}
					<Fields legend="For all groups of the stream" settings={RETENTION}
						options={retention} params={params} writable={owned} />
					{owned && <>
						<p><label>
							<input type="checkbox" name="confirmed" required />
							Entries that these settings remove cannot be brought back
						</label></p>
						<button class="button primary">Save retention</button>
					</>}
				</form>
			</Card>
		</>),
		form: true,
	};
}
