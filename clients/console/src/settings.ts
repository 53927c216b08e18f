// The options that the settings page offers, and saving them.  The server validates the values.
import type { Action } from './actions.js';
import { Problem } from './problem.js';
import { link, required } from './request.js';

export interface Setting {
	name: string;
	label: string;
	kind: 'integer' | 'bytes' | 'duration' | 'durations' | 'choice';
	/** For a choice, its values as JSON and their labels, the default first.  Else an example. */
	choices?: [json: string, text: string][];
	example?: string;
	/** It is offered only if the group has this option. */
	needs?: string;
}

export const LIMITS: Setting[] = [
	{ name: 'rate', label: 'Rate limit', kind: 'integer', example: 'none' },
	{ name: 'rate_period', label: 'Per', kind: 'duration', example: '1s' },
	{ name: 'burst', label: 'Burst', kind: 'integer', example: 'default' },
	{ name: 'target', label: 'Late after', kind: 'duration', example: '5min' },
	{ name: 'max_active', label: 'Active jobs at most', kind: 'integer', example: 'no limit' },
	{
		name: 'max_active_per_key', label: 'Active jobs per tenant', kind: 'integer',
		example: 'no limit', needs: 'fair_key',
	},
];

export const RETRIES: Setting[] = [
	{ name: 'max_deliveries', label: 'Attempts', kind: 'integer', example: 'no limit' },
	{ name: 'backoff', label: 'Backoff', kind: 'durations', example: 'such as 1s, 10s, 1min' },
	{ name: 'retry', label: 'Visibility timeout', kind: 'duration', example: 'such as 5min' },
];

export const RETENTION: Setting[] = [
	{ name: 'maxlen', label: 'Entries at most', kind: 'integer', example: 'no limit' },
	{ name: 'maxage', label: 'Maximum age', kind: 'duration', example: 'such as 7 days' },
	{ name: 'maxbytes', label: 'Bytes at most', kind: 'bytes', example: 'such as 1GB' },
	{
		name: 'refs', label: 'Beyond these limits', kind: 'choice',
		choices: [
			['', 'Keep unfinished jobs'],
			['"ACKED"', 'Keep unfinished jobs, and all without a group'],
			['"DELREF"', 'Delete any entry'],
		],
	},
	{
		name: 'delete_acked', label: 'Finished jobs', kind: 'choice',
		choices: [['', 'Keep'], ['true', 'Delete']],
	},
];

/** In powers of 1024, as in PostgreSQL. */
const UNITS = ['b', 'kb', 'mb', 'gb', 'tb'];

/** Digits, which may be grouped by commas, and for bytes a unit. */
function toNumber(text: string, kind: Setting['kind']): bigint | undefined {
	const [, digits, unit] = /^(\d{1,18}|\d{1,3}(?:,\d{3}){1,5}) ?([a-z]*)$/i.exec(text) ?? [];
	const power = !unit ? 0 : kind === 'bytes' ? UNITS.indexOf(unit.toLowerCase()) : -1;

	return digits && power >= 0 ? BigInt(digits.replaceAll(',', '')) * 1024n ** BigInt(power)
		: undefined;
}

/** The JSON text of a value from the form.  An empty one resets the option. */
function toJson({ name, label, kind, choices }: Setting, text: string): string {
	if (text === '') return 'null';
	// The server reads "m" as minutes, which would delete what was meant to stay for months.
	if (name === 'maxage' && /\d\s*m(?![a-z])/i.test(text))
		throw new Problem(400, `"${label}" is ambiguous.`, 'Write "min" or "months".');
	if (kind === 'duration') return JSON.stringify(text);
	if (kind === 'durations') return JSON.stringify(text.split(',').map((part) => part.trim()));
	const number = choices ? undefined : toNumber(text, kind);
	if (number !== undefined) return String(number);
	if (choices?.some(([json]) => json === text)) return text;
	throw new Problem(400,
		`"${label}" must be ${choices ? 'one of its choices' : 'a whole number'}.`);
}

/** Sets only what the user has edited, so that it does not undo the changes of others. */
export const saveSettings: Action = async ({ db, params }) => {
	const stream = required(params, 'stream');
	const grp = required(params, 'grp');
	const retention = params.part === 'retention';
	const changes = (retention ? RETENTION : [...LIMITS, ...RETRIES]).flatMap((setting) => {
		const text = params[setting.name]?.trim();

		return text === undefined || text === params[`was_${setting.name}`] ? []
			: `"${setting.name}": ${toJson(setting, text)}`;
	});
	const options = `{${changes.join(', ')}}`;
	const next = link('/settings', { stream, grp });

	if (changes.length === 0) return { notice: 'Nothing was changed.', next };
	if (retention && params.confirmed === undefined)
		throw new Problem(409, 'Retention deletes entries for good, for all groups of the stream.',
			'Nothing was changed. Tick the box to confirm it.');
	// The declaring calls would create what has been dropped meanwhile.
	const created = await (retention ? db.value('SELECT stream.xdeclare($1, $2)', stream, options)
		: db.value('SELECT stream.xgroup_declare($1, $2, $3)', stream, grp, options));
	if (created === 't') throw new Problem(404, 'The queue no longer exists.');
	return { notice: `Saved ${options}.`, next };
};
