// The options that the settings form offers, and their text in it.  The server has the last word
// on a value, but its errors are put in the form's terms.
import type { Database } from './database.js';
import { InvalidField, sqlState } from './problem.js';
import type { Params } from './request.js';
import { ageText, parseInteger, parseSize, sizeText } from './units.js';

export interface Setting {
	name: string;
	label: string;
	kind: 'integer' | 'size' | 'age' | 'duration' | 'durations' | 'choice';
	/** What an empty field means. */
	empty?: string;
	example?: string;
	/** The values of a choice and their labels, the default first. */
	choices?: [value: string, text: string][];
	/** It is offered only if the group has this option. */
	needs?: string;
}

export const LIMITS: Setting[] = [
	{ name: 'rate', label: 'Rate limit', kind: 'integer', empty: 'no limit', example: '100' },
	{ name: 'rate_period', label: 'Rate period', kind: 'duration', empty: '1s', example: '1min' },
	{ name: 'burst', label: 'Burst', kind: 'integer', empty: 'the default', example: '10' },
	{ name: 'target', label: 'Late after', kind: 'duration', empty: '5min', example: '30min' },
	{
		name: 'max_active', label: 'Concurrency limit', kind: 'integer', empty: 'no limit',
		example: '10',
	},
	{
		name: 'max_active_per_key', label: 'Tenant limit', kind: 'integer', empty: 'no limit',
		example: '10', needs: 'fair_key',
	},
	{
		name: 'rate_per_key', label: 'Tenant rate limit', kind: 'integer', empty: 'no limit',
		example: '10', needs: 'fair_key',
	},
	{
		name: 'burst_per_key', label: 'Tenant burst', kind: 'integer', empty: 'the default',
		example: '10', needs: 'fair_key',
	},
];

export const RETRIES: Setting[] = [
	{ name: 'max_deliveries', label: 'Attempts', kind: 'integer', empty: 'no limit', example: '5' },
	{ name: 'backoff', label: 'Backoff', kind: 'durations', empty: 'none', example: '1s, 1min' },
	{
		name: 'retry', label: 'Visibility timeout', kind: 'duration', empty: 'no limit',
		example: '5min',
	},
];

export const RETENTION: Setting[] = [
	{
		name: 'maxlen', label: 'Maximum entries', kind: 'integer', empty: 'no limit',
		example: '100,000',
	},
	{ name: 'maxage', label: 'Maximum age', kind: 'age', empty: 'no limit', example: '30 days' },
	{ name: 'maxbytes', label: 'Maximum size', kind: 'size', empty: 'no limit', example: '1.5 GB' },
	{
		name: 'refs', label: 'Beyond these limits', kind: 'choice',
		choices: [
			['', 'Keep unfinished jobs'],
			['ACKED', 'Keep unfinished jobs, and all entries if there is no group'],
			['DELREF', 'Delete any entry'],
		],
	},
	{
		name: 'delete_acked', label: 'Finished jobs', kind: 'choice',
		choices: [['', 'Keep'], ['true', 'Delete']],
	},
];

export const SETTINGS = [...LIMITS, ...RETRIES, ...RETENTION];

const EXPECTED: Record<Setting['kind'], string> = {
	integer: 'a whole number', size: 'a size', age: 'a duration with a unit',
	duration: 'a duration with a unit', durations: 'a list of durations with units',
	choice: 'one of its choices',
};

/** The text of each field that the queue's form has. */
export async function loadSettings(db: Database, stream: string, grp: string): Promise<Params> {
	const rows = await db.rows<Record<'key' | 'text', string>>(`
		SELECT key, CASE WHEN jsonb_typeof(value) = 'array'
			THEN (SELECT string_agg(step, ', ') FROM jsonb_array_elements_text(value) step)
			ELSE value #>> '{}' END AS text
		FROM stream.options, jsonb_each(options)
		WHERE stream = $1::text AND (grp IS NULL OR grp = $2)`, stream, grp);
	const options = new Map(rows.map(({ key, text }) => [key, text]));
	const offered = SETTINGS.filter(({ needs }) => !needs || options.has(needs));

	return Object.fromEntries(offered.map(({ name, kind }) => {
		const text = options.get(name) ?? '';

		return [name, text && kind === 'age' ? ageText(text)
			: text && kind === 'size' ? sizeText(text) : text];
	}));
}

/** The user's text for a field, if it differs from what the form showed. */
export function editOf(params: Params, { name }: Setting): string | undefined {
	const text = params[name]?.trim();

	return text === params[`was_${name}`] ? undefined : text;
}

/** A field's value in a sentence. */
export const valueText = ({ choices, empty }: Setting, text: string): string =>
	choices?.find(([value]) => value === text)?.[1] ?? (text || (empty ?? ''));

function invalid({ name, label, kind, example }: Setting, rule?: string): InvalidField {
	const expected = `must be ${EXPECTED[kind]}${example ? `, such as ${example}` : ''}`;

	return new InvalidField(name, `"${label}" ${rule ?? expected}.`);
}

/** The JSON text of a field.  An empty one resets the option. */
function toJson(setting: Setting, text: string): string {
	const { name, label, kind, choices, empty } = setting;

	if (text === '') return 'null';
	if (choices) {
		if (!choices.some(([value]) => value === text)) throw invalid(setting);
		return text === 'true' ? text : JSON.stringify(text);
	}
	if (kind === 'durations') return JSON.stringify(text.split(',').map((part) => part.trim()));
	const n = kind === 'size' ? parseSize(text) : parseInteger(text);

	// To the server, zero means no limit.
	if (n === 0n || /^[^1-9]*0[^1-9]*$/.test(text))
		throw new InvalidField(name, `"${label}" must be more than zero.`,
			`Leave it empty for ${empty}.`);
	// The server reads "m" as minutes, which would delete what was meant to stay for months.
	if (kind === 'age' && /\d\s*m(?![a-z])/i.test(text))
		throw new InvalidField(name, `"${label}" is ambiguous.`, 'Write "min" or "months".');
	if (kind === 'age' || kind === 'duration') return JSON.stringify(text);
	if (n === undefined) throw invalid(setting);
	return String(n);
}

/** Passes these fields to a declaring call as a JSON object. */
export async function declare<T>(settings: Setting[], texts: Params,
	call: (options: string) => Promise<T>): Promise<T> {
	const members = settings.map((each) => `"${each.name}": ${toJson(each, texts[each.name]!)}`);

	try {
		return await call(`{${members.join(', ')}}`);
	} catch (error) {
		const { message } = error as Error;
		const setting = settings.find(({ name }) => message.split(/\W/).includes(name));

		if (!setting || !sqlState(error).startsWith('22')) throw error;
		throw invalid(setting,
			/must (not|be between|be an integer from) [^,]*|is too long/.exec(message)?.[0]);
	}
}
