// How the library calls the application's handlers, `data` and `onError`.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { createRequire } from 'node:module';
import { mock } from 'node:test';
import { add, addMany, schedule } from 'pg-stream-worker';
import { errors, finished, pool, start, stream, test, until, value } from './worker_harness.mjs';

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

await test("a schedule's data finds its store at each slot", async () => {
	const seen = [];
	const data = () => {
		seen.push(storage.getStore());
		storage.enterWith('a customer');
		return 1;
	};
	const running = storage.run('own', () => schedule(pool, stream, 'job', { every: '1s', data }));

	await until(() => seen.length >= 2).finally(() => running.stop());
	assert.deepEqual(seen.slice(0, 2), ['own', 'own']);
});

await test('data that returns a promise adds no job, and its rejection ends nothing', async () => {
	const results = [() => Promise.reject(new Error('late')), () => ({ then() {} })];
	const running = results.map((data, n) => schedule(pool, stream, `job${n}`,
		{ every: '1s', data, onError: ({ message }) => { errors[n] = message; } }));

	await until(async () => (errors[0] && errors[1]) ||
		await value('SELECT stream.xlen($1)', stream) > 0)
		.finally(() => Promise.all(running.map((each) => each.stop())));
	assert.deepEqual(errors, Array(2).fill('data must not be async; do such work in the handler'));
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
