// Random payloads, in each encoding, through the parser of xtake_text's rows.  The handler must get
// what unpack_text returns for each entry.
import assert from 'node:assert/strict';
import pg from 'pg';
import { administer, errors, pool, start, stream, test, until } from './worker_harness.mjs';

const JOBS = 150;
const LETTERS = {
	UTF8: 'é€あ😀\u0085\u2028\ufeff', SQL_ASCII: 'é€', LATIN1: 'é\u0085\u00a0', WIN1252: 'é€',
	KOI8U: 'жї', EUC_JP: 'あ表',
};
const MODES = [{ concurrency: 40 }, { transactional: true, batch: 25 }, { size: 60 }];

// A payload that has no UTF-8 form, such as 0x81 in WIN1252, counts as malformed too.
const SET_UP = `CREATE EXTENSION stream; GRANT INSERT ON stream.streams TO app;
	CREATE FUNCTION payload(fields stream.streamfields) RETURNS text LANGUAGE plpgsql AS $$
	BEGIN
		PERFORM convert_to(stream.unpack_text(fields)::text, 'UTF8');
		RETURN stream.unpack_text(fields);
	EXCEPTION WHEN data_exception THEN
		RETURN NULL;
	END $$`;

let state = Number(process.env.SEED ?? 1) % 2 ** 30 + 1;

const below = (n) => (state = state * 48_271 % (2 ** 31 - 1)) % n;
const pick = (...choices) => choices[below(choices.length)];
const some = (most, make) => Array.from({ length: below(most + 1) }, make);

/** Mostly the characters of the row format.  A few fill a row, or several. */
function text(letters) {
	const piece = () => pick('\x1e', '\x1e9-9 0 {}', ' ', 't f 0 1 2', '\n', '\t', '\x1f', '"', '\\',
		'\\u001e', '{', '[', '1', 'null', ...letters);

	return some(5, piece).join('') + 'x'.repeat(below(12) ? 0 : pick(3900, 7950, 20_000) + below(60));
}

function json(letters, depth = 2) {
	const inner = () => json(letters, depth - 1);

	return depth > 0 && below(3)
		? pick(some(3, inner), Object.fromEntries(some(3, () => [text(letters), inner()])))
		: pick(text(letters), '', 0, -1.5e300, true, null);
}

/** An expression of type streamfields.  With its own "$json" field, an entry can be malformed. */
function fields(letters) {
	const literal = pg.escapeLiteral;
	const pairs = (...texts) => `stream.fields(${texts.map(literal)})`;
	const spaced = () => JSON.stringify(json(letters), null, pick(0, 1, '\t'));

	return pick(
		() => `stream.pack_json(${literal(spaced())}::jsonb)`,
		() => `stream.pack_text(${literal(spaced())})`,
		() => pairs(text(letters), text(letters)),
		() => `stream.fields('v', '\\x${some(4, () => pick('1e', '00', '20', '81', 'ff')).join('')}'::bytea)`,
		() => pairs('v', pick('[1,\x1e2]', '["\x1e"]', '1\x1e', '[1,\n2]', spaced(), text(letters)),
			'$json', pick('{}', '', text(letters))),
	)();
}

async function compare(on, letters) {
	for (const [i, mode] of MODES.entries()) {
		const key = `${stream}.${i}`;
		const seen = new Map();
		const ids = [...Array(JOBS - 1).keys()].map((n) => `${n + 1}-${pick(0, 7, 2 ** 53)}`);

		await on.query([...ids, '18446744073709551615-18446744073709551615']
			.map((id) => `SELECT stream.xadd('${key}', ${fields(letters)}, '${id}')`).join(';'));
		const { rows } = await on.query({
			text: 'SELECT id::text, payload(fields) FROM stream.xrange($1)',
			values: [key], rowMode: 'array',
		});
		const worker = await start({
			on, key, ...mode, policy: { max_deliveries: 2 },
			onError: ({ message }, id) => /malformed/.test(message) ? seen.set(id, null) : errors.push(message),
		}, (jobs) => [jobs].flat().forEach(({ id, text, attempt }) => seen.set(id, attempt === 1 && text)));

		await until(() => seen.size >= JOBS || errors[0]);
		await worker.stop();
		assert.deepEqual([errors, seen], [[], new Map(rows)], `SEED=${process.env.SEED}`);
		assert(rows.some(([, payload]) => payload === null), 'some payloads are malformed');
	}
}

for (const [encoding, letters] of Object.entries(LETTERS)) {
	await test(`${encoding}: odd payloads arrive as unpack_text returns them`, async () => {
		const database = `rows_${encoding.toLowerCase()}`;
		const on = new pg.Pool({ database });

		await administer(`CREATE DATABASE ${database} OWNER app
			TEMPLATE template0 ENCODING '${encoding}' LOCALE 'C'`);
		await administer(SET_UP, database);
		await compare(on, letters);
		await on.end();
	});
}

await pool.end();
