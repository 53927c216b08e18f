import type { Policy } from './job';

const OLDEST_EXTENSION = '0.4.0';
const WITH_WORKER_CALLS = '0.5.0';

// What that version's libraries gave a new group.  Later versions have worker_defaults.
const DEFAULTS_OF_OLDEST = { retry: '1 minute', backoff: ['1s', '10s', '1min'] };

export type Run = <Row>(sql: string, values?: string[]) => Promise<Row[]>;

interface Extension {
	/** It lacks the calls for workers. */
	legacy: boolean;
	unicode: boolean;
	/** The options of a new group. */
	defaults: Policy;
}

const isOlder = (version: string, than: string): boolean =>
	version.localeCompare(than, 'en', { numeric: true }) < 0;

/** Throws if the extension is missing or too old. */
export async function inspectExtension(run: Run): Promise<Extension> {
	const [found] = await run<{ version: string; encoding: string }>(`
		SELECT extversion AS version, current_setting('server_encoding') AS encoding
		FROM pg_catalog.pg_extension WHERE extname = 'stream'`);

	if (!found) {
		throw new Error('extension "stream" is not installed in this database; ' +
			'run CREATE EXTENSION stream');
	}
	if (isOlder(found.version, OLDEST_EXTENSION)) {
		throw new Error(`extension "stream" is version ${found.version}, but this library ` +
			`needs ${OLDEST_EXTENSION}; run ALTER EXTENSION stream UPDATE`);
	}

	const legacy = isOlder(found.version, WITH_WORKER_CALLS);
	const [row] = legacy ? [] : await run<{ json: string }>(
		'SELECT stream.worker_defaults()::text AS json');
	const defaults = row ? JSON.parse(row.json) as Policy : DEFAULTS_OF_OLDEST;

	return { legacy, unicode: found.encoding === 'UTF8', defaults };
}

/** Applies `policy`, and if the group is new, whatever that does not name of `initial`. */
export async function declare(
	run: Run, stream: string, group: string, policy: Policy, initial: Policy,
): Promise<void> {
	const call = (options: string): string =>
		`stream.xgroup_declare($1::text::stream.stream, $2::text, ${options})`;

	await run(`SELECT CASE WHEN ${call('$3::text::jsonb')}
		THEN ${call('$4::text::jsonb || $3::text::jsonb')} END AS created`,
	[stream, group, JSON.stringify({ start: initial.start, ...policy }), JSON.stringify(initial)]);
}
