// The feed of server-sent events in clients/examples.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { column, declared, pool, test, transaction, until, value } from './worker_harness.mjs';

const program = `${import.meta.dirname}/feed.mjs`;

copyFileSync(`${process.env.STREAM_TREE}/clients/examples/feed/server.mjs`, program);
await declared('events');

const server = spawn(process.execPath, [program],
	{ env: { ...process.env, PORT: '0' }, stdio: ['ignore', 'pipe', 'inherit'] });
const url = `http://127.0.0.1:${/\d+/.exec(await once(server.stdout, 'data'))}`;

const add = (...numbers) => column(
	"SELECT stream.xadd_json('events', to_jsonb(n))::text FROM unnest($1::int[]) n", numbers);
const trim = (length) => value("SELECT stream.xtrim('events', $1)", length);

/** Connects, and waits until the feed has a position.  An event is its data, or else its name. */
async function connect(id) {
	const closing = new AbortController();
	const { body } = await fetch(url,
		{ headers: id ? { 'Last-Event-ID': id } : {}, signal: closing.signal });
	let text = '';
	const events = () => [...text.matchAll(/^(?:data|event): (.+)\n/gm)].map((match) => match[1]);

	body.pipeThrough(new TextDecoderStream())
		.pipeTo(new WritableStream({ write(chunk) { text += chunk; } })).catch(() => {});
	await until(() => text.includes('\n\n'));
	return {
		idle: () => until(() => text.endsWith(':\n\n')),
		lastId: () => text.match(/(?<=^id: ).*/gm).at(-1),
		async expect(...expected) {
			await until(() => events().length >= expected.length);
			assert.deepEqual(events(), expected.map(String));
		},
		[Symbol.dispose]: () => closing.abort(),
	};
}

await test('a new client gets new entries, and resumes after its last one', async () => {
	const backlog = Array.from({ length: 250 }, (_, i) => i + 3);

	await add(1);
	using first = await connect();

	await add(2);
	await first.expect(2);
	const id = first.lastId();

	await add(...backlog);
	await trim(251);
	using second = await connect(id);

	await second.expect(...backlog);
});

await test('a client that retention has passed is reset once, and goes on', async () => {
	for (const length of [1, 0]) {
		const [id, , last] = await add(1, 2, 3);

		await trim(length);
		using client = await connect(id);

		await client.expect('reset');
		assert.equal(client.lastId(), last);
		await client.idle();
		await add(4);
		await client.expect('reset', 4);
	}
});

await test('a connected client is reset only if it has missed an entry', async () => {
	const addAndTrim = (count) => pool.query(`SELECT stream.xadd_json('events', to_jsonb(n))
		FROM generate_series(1, ${count}) n; SELECT stream.xtrim('events', 1)`);
	using client = await connect();

	await client.idle();
	await addAndTrim(1);
	await client.expect(1);
	await addAndTrim(2);
	await client.expect(1, 'reset');
});

await test('an entry that a group keeps pending hides no gap behind it', async () => {
	await trim(0);
	await pool.query("SELECT stream.xgroup_create('events', 'audit', '$')");
	const [pending, , last] = await add(1, 2, 3);

	await pool.query(`SELECT FROM stream.xreadgroup('events', 'audit', 'gone', count => 1);
		SELECT FROM stream.xconsume('events', 'audit', 'ada')`);
	assert.equal(await value("SELECT stream.xtrim('events', 2, refs => 'ACKED')::int"), 1);
	await add(4);
	using passed = await connect(pending);
	using current = await connect(last);

	await passed.expect('reset');
	await current.expect(4);
	await pool.query("SELECT stream.xgroup_destroy('events', 'audit')");
});

await test('entries that are pending after its position do not reset a client', async () => {
	await add(1);
	await trim(0);
	const [, position] = await add(2, 3);

	await pool.query("SELECT stream.xgroup_create('events', 'audit', '$')");
	await add(4, 5);
	await pool.query("SELECT FROM stream.xreadgroup('events', 'audit', 'ada')");
	using client = await connect(position);

	await client.expect(4, 5);
	await pool.query("SELECT stream.xgroup_destroy('events', 'audit')");
});

await test('an entry that commits late is not skipped', async () => {
	using client = await connect();

	await transaction(async (db) => {
		await db.query("SELECT stream.xadd_json('events', '1')");
		await add(2);
		await db.query('COMMIT');
	});
	await client.expect(1, 2);
});

await test('a malformed id is refused', async () => {
	assert.equal((await fetch(url, { headers: { 'Last-Event-ID': '$' } })).status, 400);
});

server.kill();
await pool.end();
