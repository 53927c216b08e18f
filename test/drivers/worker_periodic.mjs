// Periodic jobs, on a server whose clock stands at the time in the file $CLOCK.  One second before a
// slot, a running schedule looks at that clock every second.
import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import pg from 'pg';
import { schedule } from 'pg-stream-worker';
import { cronSlots, latestSlot } from 'pg-stream-worker/dist/slots.js';
import {
	administer, column, declared, errors, pool, stream, test, until, value,
} from './worker_harness.mjs';

const { CLOCK, STREAM_TREE } = process.env;
const tables = ['slots', 'syntax'].map((name) =>
	JSON.parse(readFileSync(`${STREAM_TREE}/test/drivers/periodic_${name}.json`)));
const vectors = {
	slots: tables.flatMap(({ slots }) => slots), refused: tables.flatMap(({ refused }) => refused),
};
const MINUTELY = { every: '1 minute' };
const running = [];

function setClock(minute) {
	writeFileSync(`${CLOCK}.new`, `2040-01-01 ${minute}:59`);
	renameSync(`${CLOCK}.new`, CLOCK);
}

/** Starts the schedule as another process would. */
async function begin(options, config) {
	const started = schedule(new pg.Pool(config), stream, 'job',
		{ onError: ({ message }) => errors.push(message), ...options });

	running.push(started);
	await started.ready;
	return started;
}

const slots = async () =>
	(await column("SELECT substr(fields->>'slot', 12, 5) FROM stream.xrange($1)", stream)).join(' ');

/** At each of these times, a process starts the schedule and ends. */
async function visit(options, ...minutes) {
	for (const minute of minutes) {
		setClock(minute);
		await (await begin(options)).stop();
	}
	return slots();
}

const scenario = (name, body) => test(name, () => {
	setClock('01:00');
	return body().finally(() => Promise.all(running.splice(0).map((each) => each.stop())));
});

for (const { cron, zone, after, next } of vectors.slots) {
	await test(`the slots of ${cron} in ${zone} after ${after}`, () => {
		const found = cronSlots(cron, zone);
		const times = [after, ...next].map(Date.parse);

		assert.deepEqual(times.slice(0, -1).map(found.next), times.slice(1));
		assert.deepEqual(times.slice(1).map((now) => latestSlot(found, times[0], now - 1)),
			[undefined, ...times.slice(1, -1)]);
	});
}

await scenario('bad arguments are refused at the call', async () => {
	for (const [options, message, name = 'job'] of [
		...vectors.refused.map((cron) => [{ cron }, /invalid cron expression/]),
		[{}, /either/], [{ every: '1h', cron: '* * * * *' }, /either/], [{ every: 60 }, /a second/],
		[{ every: '1h', timeZone: 'UTC' }, /needs cron/], [{ every: '1h', tz: 'UTC' }, /unknown/],
		[{ cron: '* * * * *', timeZone: 'Mars' }, /time zone/], [MINUTELY, /colon/, 'a:b'],
		[{ every: '1h', data: 1n }, /BigInt/],
	]) assert.throws(() => running.push(schedule(pool, stream, name, options)), message, options.cron);
	running.push(schedule(pool, stream, 'job', MINUTELY));
	assert.throws(() => schedule(pool, stream, 'job', MINUTELY), /already runs/);
});

await scenario('racing processes add one job per slot, whatever their isolation level', async () => {
	const config = { options: '-c default_transaction_isolation=repeatable\\ read' };

	for (const minute of ['01:00', '01:01', '01:02', '01:03']) {
		setClock(minute);
		await Promise.all([1, 2, 3, 4, 5].map(async () => (await begin(MINUTELY, config)).stop()));
	}
	assert.deepEqual([await slots(), await value('SELECT stream.xlen($1)', `${stream}:periodic:job`)],
		['01:01 01:02 01:03', '1']);
});

await scenario('an outage gives one job, for the latest slot', async () => {
	assert.equal(await visit({ cron: '*/10 * * * *' }, '01:00', '01:09', '07:25', '07:26'), '07:20');
});

await scenario('a clock that goes back repeats no slot, and is reported', async () => {
	assert.equal(await visit(MINUTELY, '01:00', '01:01', '05:00', '01:01', '05:00', '05:01'),
		'01:01 05:00 05:01');
	assert.match(errors.join('\n'), /^the server's clock .* until 2040-01-01T05:00:00.000Z.*$/);
});

await scenario('a changed schedule applies from its start', async () => {
	await visit({ cron: '0 3,13 * * *' }, '01:00', '03:00');
	assert.equal(await visit({ cron: '0 5,14 * * *' }, '12:00', '13:00', '14:30'), '03:00 14:00');
});

await scenario('during a deploy, both versions add their slots, and a common one once', async () => {
	const old = await begin(MINUTELY);

	for (const minute of ['01:01', '01:02']) {
		await visit({ every: '2 minutes' }, minute);
		await until(async () => (await slots()).includes(minute));
	}
	await old.stop();
	assert.equal(await visit({ every: '2 minutes' }, '01:03', '01:04'), '01:01 01:02 01:04');
});

await scenario('a failed slot is tried again, and dropping the state does not repeat it', async () => {
	const state = `${stream}:periodic:job`;

	await begin({ ...MINUTELY, data: (slot) => errors[0] ? { slot } : assert.fail('no payload') });
	setClock('01:01');
	await until(slots);
	await value('SELECT stream.xdrop($1)', state);
	await until(() => value('SELECT stream.xexists($1)', state));
	assert.deepEqual([await slots(), errors], ['01:01', ['no payload']]);
});

await scenario('a missing queue is reported, and gets its job once it is declared', async () => {
	await value('SELECT stream.xdrop($1)', stream);
	await begin(MINUTELY);
	assert.match(errors.join('\n'), /^queue .* does not exist.*xqueue\(\)$/);
	setClock('01:01');
	await until(() => errors[1]);
	assert.equal(await value('SELECT stream.xexists($1)', stream), false);
	await declared(stream);
	await until(async () => await slots() === '01:01');
});

await scenario('a missing privilege fails the startup, and those of the guide suffice', async () => {
	const state = `${stream}:periodic:job`;
	const asGuest = () => begin({ ...MINUTELY, data: [7] }, { user: 'guest' });

	await administer(`CREATE ROLE guest LOGIN; SET ROLE app;
		SELECT stream.xdeclare('${stream}'), stream.xdeclare('${state}');
		SELECT stream.xgrant('${state}', 'SELECT, INSERT, DELETE', 'guest')`);
	await assert.rejects(asGuest(), { code: '42501' });
	await value("SELECT stream.xgrant($1, 'INSERT', 'guest')", stream);
	await asGuest();
	setClock('01:01');
	await asGuest();
	assert.deepEqual(await column('SELECT stream.unpack_text(fields) FROM stream.xrange($1)', stream),
		[[7]]);
});

await pool.end();
