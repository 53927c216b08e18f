// Payloads are only ever text here.  Parsing one would round 9007199254740993 and shorten 5.10.
import type { Child, FC } from 'hono/jsx';
import type { Database } from './database.js';
import { bytes } from './format.js';

export const MAX_EDIT_BYTES = 64 * 1024;
const MAX_INDENT = 16;
const PREVIEW_CHARS = 240;

// A string, which may be cut short; punctuation; or a literal.
const TOKEN = /"(?:[^"\\]|\\.?)*"?|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/gs;

export interface Payload {
	text: string;
	size: string;
	/** Only packed JSON is editable: other entries can hold raw bytes and repeated names. */
	editable: boolean;
	complete: boolean;
}

/**
 * Runs a query with an SQL expression for the column fields as JSON text.  An entry that merely
 * looks packed cannot be unpacked, so the query is then repeated for the raw fields.
 */
export async function unpacking<T>(db: Database,
	query: (json: string, raw: boolean) => Promise<T>): Promise<T> {
	return await db.attempt(/^(22|54001)/, () => query('stream.unpack_text(fields)::text', false))
		?? query('fields::text', true);
}

/** The first payload of a query that returns the column fields. */
export async function loadPayload(db: Database, source: string,
	...values: string[]): Promise<Payload | undefined> {
	type Row = Record<'text' | 'size' | 'packed', string>;
	const [row] = await unpacking(db, (json, raw) => db.rows<Row>(`
		SELECT left(json, ${MAX_EDIT_BYTES}) AS text, octet_length(json) AS size, packed
		FROM (
			SELECT ${json} AS json, CASE WHEN ${!raw} AND fields ->> '$json' IS NOT NULL THEN (
				-- Later fields, such as a dead letter's, are not part of the message.
				SELECT key = '$json' FROM json_object_keys(fields::text::json)
					WITH ORDINALITY k(key, n)
				ORDER BY n DESC LIMIT 1) END AS packed
			FROM (SELECT * FROM (${source}) s WHERE fields IS NOT NULL LIMIT 1) e OFFSET 0) p`,
	...values));

	if (!row) return undefined;
	const complete = Buffer.byteLength(row.text) >= Number(row.size);
	return { text: row.text, size: row.size, complete, editable: complete && row.packed === 't' };
}

/** The tokens of JSON text, unchanged, with white space between them. */
function layOut(json: string, multiline: boolean): string[] {
	const out: string[] = [];
	let depth = 0;
	const newline = () => multiline ? `\n${'  '.repeat(Math.min(depth, MAX_INDENT))}` : '';

	for (const [token] of json.matchAll(TOKEN)) {
		if (token === '{' || token === '[') {
			depth++;
			out.push(token + newline());
		} else if (token === '}' || token === ']') {
			depth = Math.max(depth - 1, 0);
			out.push(newline() + token);
		} else if (token === ',') out.push(token + (newline() || ' '));
		else out.push(token === ':' ? ': ' : token);
	}
	return out;
}

function highlight(tokens: string[]): Child[] {
	return tokens.map((token, i) => {
		if (tokens[i + 1] === ': ') return <span class="key">{token}</span>;
		if (token.startsWith('"')) return <span class="string">{token}</span>;
		return /^[-\w]/.test(token) ? <span class="literal">{token}</span> : token;
	});
}

export const indent = (json: string): string => layOut(json, true).join('');

/** The text must be valid JSON: this would turn "1 2" into "12". */
export const unindent = (json: string): string => layOut(json, false).join('');

export const Json: FC<{ text: string }> = ({ text }) =>
	<pre class="json" tabindex={0}>{highlight(layOut(text, true))}</pre>;

/** An SQL expression for the text that Preview takes.  Large payloads are not converted. */
export const previewOf = (json: string): string =>
	`CASE WHEN pg_column_size(fields) <= ${MAX_EDIT_BYTES}
		THEN left(${json}, ${PREVIEW_CHARS + 1}) END`;

/** The value of each member of an object, as text.  The last one may be cut short. */
function members(json: string): Map<string, string> {
	const found = new Map<string, string>();
	let depth = 0;
	let member: string[] = [];

	for (const [token] of json.matchAll(TOKEN)) {
		if (token === '}' || token === ']') depth--;
		if (depth === 1 && token === ',') member = [];
		else if (depth > 0 && member.push(token) > 2 && member[1] === ':') {
			found.set(member[0]!, (found.get(member[0]!) ?? '') + token);
		}
		if (token === '{' || token === '[') depth++;
	}
	return found;
}

/** A task of Django as its name and arguments, unless the text is something else. */
function taskPreview(text: string, cut: boolean): Child {
	const found = members(text);
	const name = /^"([^"\\]+)"$/.exec(found.get('"task"') ?? '')?.[1];
	const values = ['"args"', '"kwargs"'].map((key) => found.get(key));
	const shown = values.filter((json) => json && !/^(\[\s*\]|\{\s*\})$/.test(json));
	const whole = !cut || (!values.includes(undefined) &&
		!/^"(kw)?args"$/.test([...found.keys()].at(-1)!));

	return name && <>
		<bdi class="name">{name}</bdi>{' '}
		<code class="json">
			{shown.map((json, i) => [i > 0 && ' ', highlight(layOut(json!, false))])}{!whole && '…'}
		</code>
	</>;
}

interface PreviewProps {
	text: string | null;
	size: string | null;
	/** The job belongs to a queue of the Django backend. */
	django?: boolean;
}

export const Preview: FC<PreviewProps> = ({ text, size, django }) => {
	if (size === null) return <span class="muted">No longer in the stream</span>;
	if (text === null) return <span class="muted">{bytes(size)}, too large for a preview</span>;
	const cut = [...text].length > PREVIEW_CHARS;
	const task = django && taskPreview(text, cut);

	if (task) return <>{task}</>;
	return <code class="json">{highlight(layOut(text, false))}{cut && '…'}</code>;
};
