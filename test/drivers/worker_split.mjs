// workBatch and drain with splitOnError.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { mock } from 'node:test';
import pg from 'pg';
import { addMany, drain, Fatal, Retry, Snooze, workBatch } from 'pg-stream-worker';
import {
	column, dead, errors, finished, gate, never, pool, start, stream, test, transaction, until,
	value, write,
} from './worker_harness.mjs';

const HOUR = 3_600_000;
const numbers = (count) => [...Array(count).keys()];
const dataOf = (jobs) => jobs.map(({ data }) => data);
const policy = { max_deliveries: 9, backoff: ['1h'], retry: '3h' };

/** A pool that awaits `before` with the text and the client ahead of each statement. */
function watchedPool(before) {
	class Client extends pg.Client {
		async query(config, ...rest) {
			await before(config.text, this);
			return super.query(config, ...rest);
		}
	}
	return new pg.Pool({ Client });
}

// The calls that find job 0 among eight, when it is bad.  For an interruption in each call, a trace
// has the attempts that the jobs have used, or a dash for one that is finished.
const { calls: SEARCH, traces } =
	JSON.parse(readFileSync(new URL('worker_split.json', import.meta.url)));

// It dies in the given call of that search.
if (process.argv[2] === 'die') {
	await workBatch(pool, process.argv[3], 'g', { splitOnError: true, policy, onError() {} },
		(jobs) => {
			if (dataOf(jobs).join('') === process.argv[4]) process.kill(process.pid, 'SIGKILL');
			assert(jobs[0].data > 0);
		}).stopped;
}

/** The data of each unfinished job, with the attempts that it has used. */
const unfinished = () => column(`SELECT stream.unpack_text(fields) || '/' || deliveries
	FROM stream.xjobs($1, 'g', count => 10000) ORDER BY id`, stream);
const noneActive = () =>
	until(() => value("SELECT count(*) = 0 FROM stream.xjobs($1, 'g', 'active')", stream));

/** Eight jobs fail together, and `handler` gets the parts.  `calls` has the data of each call. */
async function startParts(handler, options) {
	const calls = [];
	const ids = await addMany(pool, stream, numbers(8));
	const worker = await start({ size: 8, splitOnError: true, policy, ...options }, (jobs) => {
		if (calls.push(dataOf(jobs).join('')) === 1) throw new Error('declined');
		return handler(calls.at(-1), jobs);
	});

	return { calls, ids, worker };
}

/** Moves the library's clock forward, until the end of the body. */
async function later(ms, body) {
	const now = performance.now.bind(performance);
	const clock = mock.method(performance, 'now', () => now() + ms);

	await body().finally(() => clock.mock.restore());
}

/** Works until nothing is ready, and returns the data of each call. */
async function run(options, handler) {
	const calls = [];
	const worker = await start({ size: 500, splitOnError: true, untilEmpty: true, ...options },
		(jobs) => (calls.push(dataOf(jobs)), handler(jobs)));

	await worker.stopped;
	return calls;
}

async function backlog(count) {
	await pool.query("SELECT stream.xqueue($1, 'g', $2)", [stream, { backoff: ['1h'] }]);
	await addMany(pool, stream, numbers(count));
}

await test('with 1% bad jobs, each healthy one finishes in its first attempt', async () => {
	const isBad = (n) => n % 100 === 33;
	const done = [];

	await backlog(5000);
	await run({ policy: null, concurrency: 2 }, (jobs) => {
		if (dataOf(jobs).some(isBad)) throw new Error('bad');
		done.push(...dataOf(jobs.filter(({ attempt }) => attempt === 1)));
	});
	assert.deepEqual(done.sort((a, b) => a - b), numbers(5000).filter((n) => !isBad(n)));
	assert.deepEqual(await unfinished(), numbers(5000).filter(isBad).map((n) => `${n}/1`));
});

await test('an outage opens the circuit breaker within 100 calls', async () => {
	await backlog(5000);
	const calls = await run({ policy: null }, () => { throw new Error('down'); });

	assert(calls.length <= 100, `${calls.length} calls`);
	assert((await column('SELECT reason FROM stream.stalled WHERE stream::text = $1', stream))
		.includes('circuit breaker'));
	assert.equal((await unfinished()).length, 5000);
});

await test('after 16 lone failures only the last job is repeated, until one succeeds', async () => {
	await addMany(pool, stream, numbers(24));
	const calls = await run({ size: 4, policy },
		(jobs) => assert(!dataOf(jobs).some((n) => n <= 16 || n === 20)));

	assert.deepEqual(calls.slice(20),
		[[16, 17, 18, 19], [19], [20, 21, 22, 23], [20], [21], [22], [23]]);
	assert.deepEqual(await unfinished(), [...numbers(19), 20].map((n) => `${n}/1`));
});

await test('retries are separated from new jobs, and are no sign of an outage', async () => {
	const { Splitter } = await import('pg-stream-worker/dist/split.js');
	const splitter = new Splitter();
	const [a, b, retry] = ['0', '0', '1'].map((deliveries, id) => ({ id, deliveries }));

	for (let n = 0; n < 20; n++) splitter.split([retry]);
	assert.deepEqual(splitter.split([a, retry, b]), { failed: [], parts: [[retry], [a, b]] });
});

await test('parts keep their slot, get fresh data, and Fatal kills only the bad job', async () => {
	const calls = [];

	await addMany(pool, stream, numbers(10).map((n) => [n]));
	await run({ size: 8, policy }, (jobs) => {
		calls.push(jobs.splice(0).map(({ data }) => data.pop()).join(''));
		if (calls.at(-1).includes('2')) throw new Fatal('bad');
	});
	assert.deepEqual(calls, ['01234567', '01', '23', '2', '3', '45', '67', '89']);
	assert.deepEqual([await dead(), errors.length], [['[2]: Fatal: bad'], 3]);
});

await test('each part has its own timeout and signal', async () => {
	const timers = mock.method(globalThis, 'setTimeout');
	const signals = [];
	const { calls } = await startParts((part, [{ signal }]) =>
		signals.push(signal) === 1 && once(signal, 'abort'), { timeout: HOUR });

	await until(() => signals[0]).finally(() => timers.mock.restore());
	const [fire] = timers.mock.calls.find((call) => call.arguments[1] === HOUR).arguments;

	await later(HOUR, async () => fire());
	await finished();
	assert.deepEqual(calls.slice(1), ['01', '0', '1', '23', '45', '67']);
	assert.deepEqual(signals.map(({ aborted }) => aborted), [true, ...Array(5).fill(false)]);
});

/** Runs that search.  In one call, it awaits `interrupt` before the call has its usual result. */
async function search(step, interrupt, options) {
	let reached = false;
	const all = { size: 8, splitOnError: true, policy, ...options };
	const worker = await start(all, async (jobs) => {
		if (!reached && dataOf(jobs).join('') === step) {
			reached = true;
			await pool.query(`SELECT stream.xgroup_declare($1, 'g', '{"paused": true}')`, [stream]);
			await interrupt(worker, jobs);
		}
		assert(jobs[0].data > 0);
	});

	await until(() => reached);
	await until(() => value(`SELECT count(*) = 0 FROM stream.xjobs($1, 'g', 'active')
		WHERE consumer IS DISTINCT FROM 'rival'`, stream));
}

/** Runs the body, which gets a function that moves the library's clock to the timeout or beyond. */
async function withClock(body) {
	const now = performance.now.bind(performance);
	const timers = mock.method(globalThis, 'setTimeout');

	await body((ms) => {
		mock.method(performance, 'now', () => now() + ms);
		timers.mock.calls.find((call) => call.arguments[1] === HOUR)?.arguments[0]();
	}).finally(() => mock.reset());
}

const INTERRUPTIONS = {
	'a Snooze': (step) => search(step, () => { throw new Snooze('1h'); }),
	'a pause': (step) => search(step, () => { throw new Snooze('1h', { pause: true }); }),
	'a stop': (step) => search(step, (worker) => void worker.stop({ timeout: HOUR })),
	'a stop that cuts off': (step) => search(step, (worker) => worker.stop({ timeout: 0 })),
	'a timeout': (step) =>
		withClock((advance) => search(step, () => advance(HOUR), { timeout: HOUR })),
	'a lost job': (step, ids) => withClock((advance) => search(step, async () => {
		await pool.query("SELECT stream.xclaim($1, 'g', 'rival', '0', $2)", [stream, ids[7]]);
		advance(3 * HOUR);
	})),
	'a kill': (step) => once(fork(process.argv[1], ['die', stream, step]), 'exit'),
};

for (const [name, interrupt] of Object.entries(INTERRUPTIONS)) {
	for (const [i, step] of SEARCH.entries()) {
		await test(`a search makes progress despite ${name} in call ${step}`, async () => {
			await interrupt(step, await addMany(pool, stream, numbers(8)));
			const attempts = Object.fromEntries((await unfinished()).map((job) => job.split('/')));

			assert.equal(numbers(8).map((n) => attempts[n] ?? '-').join(''), traces[name][i]);
		});
	}
}

for (const attempts of [1, 2, 9]) {
	await test(`with throttling and ${attempts} attempts, only the bad job dies`, async () => {
		const options = { size: 100, splitOnError: true, policy: { max_deliveries: attempts } };
		const sent = [];
		let calls = 0;

		await addMany(pool, stream, numbers(100));
		await start(options, (jobs) => {
			if (++calls % 3 === 0) throw new Snooze(1, { pause: true });
			if (dataOf(jobs).includes(3)) throw new Error('bad');
			sent.push(...dataOf(jobs));
		});
		await until(() => sent.length >= 99 || calls > 500);
		assert.deepEqual(sent.sort((a, b) => a - b), numbers(100).filter((n) => n !== 3));
		await finished();
		assert.deepEqual(await dead(), ['3: Error: bad']);
	});
}

await test('an interrupted first part has the error of its call, and still pauses', async () => {
	const { calls } = await startParts(() => { throw new Snooze('1h', { pause: true }); });

	await until(() => calls.length === 2);
	await noneActive();
	assert.deepEqual(await column(`SELECT split_part(error, E'\\n', 1) FROM stream.xjobs($1, 'g')
		WHERE error IS NOT NULL`, stream), Array(2).fill('Error: declined'));
	await addMany(pool, stream, [8]);
	assert.deepEqual(await run({ policy }, () => {}), []);
});

for (const cutOff of [false, true]) {
	await test(`a stop that ${cutOff ? 'cuts off' : 'awaits'} a part returns the rest`, async () => {
		const over = gate();
		const { calls, worker } = await startParts((part) => part === '23' && over);

		await until(() => calls.length === 3);
		const stopped = worker.stop({ timeout: cutOff ? 0 : HOUR });

		if (!cutOff) over.open();
		await stopped;
		await noneActive();
		assert.deepEqual([calls.length, await unfinished()],
			[3, numbers(8).slice(cutOff ? 2 : 4).map((n) => `${n}/0`)]);
	});
}

for (const pause of [false, true]) {
	await test(`a Snooze ${pause ? 'with' : 'without'} pause postpones the rest too`, async () => {
		const { calls } = await startParts((part) => {
			if (part === '23') throw new Snooze('1h', { pause });
		});

		await until(() => calls.length >= 3);
		await noneActive();
		assert.deepEqual([calls.length, await unfinished(), errors],
			[3, ['2/0', '3/0', '4/0', '5/0', '6/0', '7/0'], ['declined']]);
	});
}

await test('after a lost connection, the next part waits for the acknowledgement', async () => {
	const left = [];
	let acknowledgements = 0;
	const on = watchedPool((sql, db) => /xack_owned/.test(sql) && ++acknowledgements === 1 &&
		pool.query('SELECT pg_terminate_backend($1, 60000)', [db.processID]));
	const { calls } = await startParts(async () => left.push((await unfinished()).length), { on });

	await finished();
	assert.deepEqual([calls.slice(1), left, errors.length],
		[['01', '23', '45', '67'], [8, 6, 4, 2], 2]);
});

for (const noticed of ['by a heartbeat', 'after a standstill']) {
	await test(`a waiting job whose loss is noticed ${noticed} does not run`, async () => {
		const over = gate();
		const seen = [];
		const sent = [];
		const { calls, ids } = await startParts(async (part, jobs) => {
			await over;
			seen.push(...jobs.map(({ data, attempt, signal }) => [data, attempt, signal.aborted]));
		}, { on: watchedPool((sql) => sent.push(sql)) });

		await until(() => calls.length === 2);
		await pool.query("SELECT stream.xclaim($1, 'g', 'rival', '0', $2)", [stream, ids[2]]);
		sent.length = 0;
		if (noticed === 'by a heartbeat') await until(() => /xextend[^]*xinfo/.test(sent.join()));
		await later(noticed === 'by a heartbeat' ? 0 : 3 * HOUR, async () => {
			over.open();
			await until(async () => (await unfinished()).length === 1);
		});
		assert.deepEqual(seen, [0, 1, 3, 4, 5, 6, 7].map((n) => [n, 1, false]));
		assert.deepEqual(await column("SELECT consumer FROM stream.xpending($1, 'g')", stream),
			['rival']);
	});
}

for (const [error, healthy] of [[new Error('bad'), [0, 1, 3, 4, 5, 6, 7]], [new Snooze(1), [0, 1]]]) {
	await test(`drain keeps the parts that succeed, and throws the ${error.name}`, async () => {
		await pool.query("SELECT stream.xgroup_declare($1, 'g', $2)", [stream, policy]);
		await transaction(async (db) => {
			await addMany(db, stream, numbers(8));
			await assert.rejects(drain(db, stream, 'g', async (jobs) => {
				for (const { data } of jobs) await write(db, data);
				if (dataOf(jobs).includes(2)) throw jobs.length === 8 ? new Error('whole') : error;
			}, { size: 8, splitOnError: true }), error);
			await db.query('COMMIT');
		});
		assert.deepEqual([await column('TABLE written ORDER BY n'), await unfinished()],
			[healthy, numbers(8).filter((n) => !healthy.includes(n)).map((n) => `${n}/1`)]);
	});
}

for (const [way, splitOnError] of ['worker', 'drain'].flatMap((way) => [[way, false], [way, true]])) {
	await test(`Retry fails a whole call with its delay: ${way}, ${splitOnError}`, async () => {
		const options = { size: 8, splitOnError, policy };
		const failed = (splitOnError ? [2, 3] : numbers(8)).map((n) => `${n}/1`);
		const calls = [];
		const handler = (jobs) => {
			calls.push(dataOf(jobs).join(''));
			if (splitOnError && jobs.length === 8) throw new Error('whole');
			if (dataOf(jobs).includes(2)) throw new Retry('2 days');
		};

		await addMany(pool, stream, numbers(8));
		if (way === 'worker') await (await start({ ...options, untilEmpty: true }, handler)).stopped;
		else {
			await transaction((db) => assert.rejects(drain(db, stream, 'g', handler, options), Retry)
				.then(() => db.query('COMMIT')));
		}
		assert.deepEqual(calls.slice(1), splitOnError ? ['01', '23', '45', '67'] : []);
		assert.deepEqual(await unfinished(), failed);
		assert(await value("SELECT every(due > now() + '47h') FROM stream.xjobs($1, 'g')", stream));
	});
}

await test('only a batch handler has the option', async () => {
	await assert.rejects(start({ splitOnError: true }, never), /unknown option "splitOnError"/);
	await assert.rejects(drain(pool, stream, 'g', never, { splitOnError: true }), /needs size/);
});

await pool.end();
