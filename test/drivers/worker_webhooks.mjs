// The guide to webhooks and its programs, against a mock of the tenants' servers.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { column, pool, test, until, value } from './worker_harness.mjs';

const [RATE, BURST, AT_ONCE] = [10, 20, 5];
const [HEALTHY, EVENTS] = [979, 3];

const read = (path) => readFileSync(`${process.env.STREAM_TREE}/${path}`, 'utf8');
const examples = [...read('docs/guides/webhooks.md').matchAll(/^```sql\n(.*?)^```$/gms)];
const [announce, listFailing, disable, redrive, resend, ...others] = examples.map(([, sql]) => sql);
const program = `${import.meta.dirname}/sender.mjs`;

assert.deepEqual(others, []);
// However slow the machine, no request times out.
writeFileSync(program, read('clients/examples/webhooks/sender.mjs').replace("'15s'", "'1h'"));

/** The URL /KIND/N belongs to the tenant KIND/N.  A kind without an answer here succeeds. */
const answers = {
	down: () => [503],
	gone: () => [410],
	busy: () => [429, { 'Retry-After': '1' }],
	limited: (attempt) =>
		[429, { 'Retry-After': attempt === 1 ? '2' : new Date(Date.now() + 3600_000).toUTCString() }],
};
const requests = [];
const received = (kind) => requests.filter((request) => request.kind === kind);
const byTenant = (kind) => [...Map.groupBy(received(kind), ({ tenant }) => tenant).values()];

const mock = createServer(async (request, response) => {
	const body = await text(request);
	const tenant = request.url.slice(1).split('?')[0];
	const [kind] = tenant.split('/');
	const { 'idempotency-key': event, 'x-signature': signature } = request.headers;

	requests.push({ kind, tenant, event, signature, body, at: Date.now() });
	const answer = answers[kind]?.(requests.filter((r) => r.tenant === tenant).length) ?? [200];

	response.writeHead(...answer).end();
});

await once(mock.listen(0, '127.0.0.1'), 'listening');
const { port } = mock.address();

const register = (kind, tenants, endpoints = 1) => pool.query(`
	INSERT INTO endpoint(tenant, url, secret)
	SELECT tenant, format('http://127.0.0.1:${port}/%s?%s', tenant, e), 'secret'
	FROM generate_series(1, ${tenants}) t, concat('${kind}/', t) tenant,
		generate_series(1, ${endpoints}) e`);
const send = (kind, tenants, events) => pool.query(`
	SELECT send_event('${kind}/' || t, e::text, '{}')
	FROM generate_series(1, ${events}) e, generate_series(1, ${tenants}) t ORDER BY e`);
const jobs = (state) => value(`SELECT ${state}::int FROM stream.queues WHERE stream = 'webhooks'`);
const idle = () => until(async () => await jobs('(waiting + active + retrying)') === 0);

/** Runs a test, which gets a function that starts senders.  They stop when it ends. */
const testSenders = (name, body) => test(name, async () => {
	await using senders = new AsyncDisposableStack();

	await body((count) => {
		while (count-- > 0) {
			senders.adopt(spawn(process.execPath, [program], { stdio: 'ignore' }),
				(sender) => sender.kill() && once(sender, 'exit'));
		}
	});
});

await pool.query(read('clients/examples/webhooks/schema.sql'));
await pool.query(read('clients/examples/webhooks/schema.sql'));

await testSenders('an event is sent once and signed, and can be resent', async (start) => {
	start(1);

	await pool.query(announce.replace(':8080', `:${port}`));
	await pool.query(announce.replace(/^INSERT.*?;/s, ''));
	await idle();
	const [{ body, event, signature }, ...duplicates] = received('hooks');

	assert.deepEqual(duplicates, []);
	assert.deepEqual(JSON.parse(body), { type: 'invoice.paid', invoice: 42 });
	assert.equal(event, 'invoice-42-paid');
	assert.equal(signature, createHmac('sha256', 'a long random secret').update(body).digest('hex'));

	assert.equal(await value(resend), '1');
	await idle();
	assert.deepEqual(received('hooks').map((request) => request.event), [event, event]);
});

await testSenders('a dead endpoint is found, disabled and redriven in order', async (start) => {
	start(1);

	answers.hooks = answers.down;
	await pool.query("SELECT send_event('acme', e::text, '{}') FROM generate_series(1, 3) e");
	await until(async () => (await column(listFailing)).join() === '1');
	await pool.query(disable);
	await until(async () => await jobs('dead') === 3);
	await idle();
	assert.equal(await value("SELECT send_event('acme', 'unsent', '{}')"), '0');

	delete answers.hooks;
	requests.length = 0;
	await pool.query(redrive);
	await idle();
	assert.deepEqual(requests.map(({ event }) => event), ['1', '2', '3']);
});

await testSenders('410 disables an endpoint', async (start) => {
	await register('gone', 1);
	await send('gone', 1, 3);
	start(1);

	await until(async () => await jobs('dead') === 3);
	assert.equal(received('gone').length, 1);
});

await testSenders('a short Retry-After does not use up the attempts sooner', async (start) => {
	const due = `SELECT array_agg(id)::text FROM stream.xjobs_range('webhooks', 'senders', 'retrying')
		WHERE deliveries = $1 AND due > now() + $2::interval`;

	await register('busy', 1);
	await send('busy', 1, 1);
	start(1);

	// Skip the waits of the first attempts.
	await until(async () => {
		await pool.query(`SELECT stream.xrun('webhooks', 'senders', array_agg(id))
			FROM stream.xjobs_range('webhooks', 'senders', 'retrying') WHERE deliveries < 5`);
		return received('busy').length > 5 || await value(due, 5, '45 min');
	});
	assert.equal(received('busy').length, 5);
	await value("SELECT stream.xcancel('webhooks', 'senders', $1::text)", await value(due, 5, '0'));
});

await testSenders('among 1,000 tenants, none delays another or exceeds its rate', async (start) => {
	await register('flood', 1, 100);
	await send('flood', 1, 50);
	for (const [kind, tenants] of [['limited', 10], ['down', 10], ['healthy', HEALTHY]]) {
		await register(kind, tenants);
		await send(kind, tenants, EVENTS);
	}
	requests.length = 0;
	start(2);

	await until(() => received('healthy').length >= HEALTHY * EVENTS &&
		received('flood').length >= 3 * BURST &&
		received('limited').length >= 20 && received('down').length >= 20);

	const events = (kind) => byTenant(kind).map((own) => own.map(({ event }) => event).join());

	assert.deepEqual(events('healthy'), Array(HEALTHY).fill('1,2,3'));
	assert.deepEqual(events('limited'), Array(10).fill('1,1'));
	assert(received('down').every(({ event }) => event === '1'));
	for (const [first, second] of byTenant('limited')) assert(second.at - first.at >= 1999);

	// The flood came first, but has had one turn in each round, and the few jobs that fill a batch.
	const lastRound = requests.indexOf(received('healthy')[HEALTHY * (EVENTS - 1)]);
	const ahead = requests.slice(0, lastRound).filter(({ kind }) => kind === 'flood');

	assert(ahead.length < BURST, `${ahead.length} requests of the flood went ahead`);

	// When a period begins, requests that were started earlier can still be on their way.
	for (const own of Object.values(Object.groupBy(requests, ({ tenant }) => tenant))) {
		own.forEach((first, i) => own.slice(i).forEach((last, later) =>
			assert(later < AT_ONCE + BURST + RATE * (last.at - first.at + 1) / 1000, first.tenant)));
	}

	await until(async () => await value(`SELECT count(*)::int
		FROM stream.xjobs_range('webhooks', 'senders', 'retrying')
		WHERE error LIKE '%HTTP 429%' AND deliveries = 2 AND due > now() + '50 min'`) === 10);
});

mock.close();
await pool.end();
