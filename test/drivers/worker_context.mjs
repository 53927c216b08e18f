// How the library calls the application's handlers, `data` and `onError`.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { createRequire } from 'node:module';
import { mock } from 'node:test';
import { add, addMany, schedule } from 'pg-stream-worker';
import {
	column, errors, finished, never, pool, start, stream, test, until,
} from './worker_harness.mjs';

const storage = new AsyncLocalStorage();

for (const options of [{}, { concurrency: 3, timeout: '1 minute' }, { transactional: true },
	{ transactional: true, batch: 3 }]) {
	await test(`a job finds only its worker's store: ${JSON.stringify(options)}`, async () => {
		const keys = [stream, `${stream}.other`];
		const seen = [];
		const visit = (key) => {
			seen.push([key, storage.getStore()]);
			storage.enterWith('a customer');
		};

		for (const key of keys) {
			await storage.run(key, () => start({ ...options, key, onError: () => visit(key) },
				({ data }) => {
					visit(key);
					if (data === 2) throw new Error('declined');
				}));
		}
		for (const key of [...keys, ...keys]) {
			await addMany(pool, key, [1, 2, 3, 4]);
			await finished(key);
		}
		assert.deepEqual([seen.length, seen.filter(([key, store]) => store !== key)], [20, []]);
	});
}

await test('data may be async, and is reported if it rejects or hangs', async () => {
	const results = [
		() => Promise.reject(new Error('declined')), never, async () => 1,
		() => ({ then: (resolve) => resolve(2) })];
	const payloads = () =>
		column('SELECT stream.unpack_text(fields) FROM stream.xrange($1)', stream);
	const { setTimeout: realTimeout } = globalThis;
	const timers = mock.method(globalThis, 'setTimeout', (callback, ms, ...rest) =>
		realTimeout(callback, ms === 9500 ? 100 : ms, ...rest));
	const running = schedule(pool, stream, 'job', {
		every: '1s', onError: ({ message }) => errors.push(message),
		data: () => results.length > 0 ? results.shift()() : 3,
	});

	await until(async () => (await payloads()).length >= 2).finally(() => running.stop());
	timers.mock.restore();
	assert.deepEqual([(await payloads()).slice(0, 2), errors],
		[[1, 2], ['declined', 'data has taken too long; do slow work in the handler']]);
});

await test('if onError fails, both errors are logged and the worker goes on', async () => {
	const broken = () => { throw new Error('no tracker'); };

	for (const onError of [broken, async () => broken()]) {
		const log = mock.method(console, 'error', () => {});
		const worker = await start({ onError }, ({ data }) => { throw new Error(data); });

		for (const data of ['first', 'second']) {
			await add(pool, stream, data);
			await finished();
		}
		await worker.stop();
		log.mock.restore();
		assert.deepEqual(log.mock.calls.map((call) => call.arguments.at(-1).message),
			['first', 'no tracker', 'second', 'no tracker']);
	}
});

await test('the package runs no script when it is installed', () => {
	assert.deepEqual(createRequire(import.meta.url)('pg-stream-worker/package.json').scripts,
		{ build: 'tsc' });
});

await pool.end();
