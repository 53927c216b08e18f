// Recovery after a crash.  The turn of a suspect belongs to the process, so this has its own.
import assert from 'node:assert/strict';
import { addMany } from 'pg-stream-worker';
import { dead, errors, finished, gate, pool, start, stream, test, transaction } from './worker_harness.mjs';

const policy = { max_deliveries: 5, retry: '1h' };

async function interrupt(key, jobs, times) {
	await pool.query("SELECT stream.xgroup_declare($1, 'g', $2)", [key, policy]);
	await addMany(pool, key, Array(jobs).fill(0));
	for (let n = 0; n < times; n++) {
		await transaction((db) => db.query("SELECT stream.xreadgroup($1, 'g', 'crashed')", [key]));
	}
}

await test('jobs that were interrupted once run side by side', async () => {
	const all = gate();
	let running = 0;

	await interrupt(stream, 12, 1);
	await start({ concurrency: 12, policy }, () => ++running < 12 ? all : all.open());
	await finished();
});

await test("a suspect's turn ends although the job goes on", async () => {
	const [began, over] = [gate(), gate()];
	const mails = `${stream}.mails`;
	let since;

	await interrupt(stream, 1, 2);
	since = performance.now(); // the turn's time limit starts before its handler
	await start({ policy }, () => { began.open(); return over; });
	await began;
	await interrupt(mails, 1, 2);
	await start({ key: mails, policy, transactional: true }, () => { since -= performance.now(); });
	await finished(mails);
	assert(-since > 1000, 'suspects run one at a time');
	over.open();
	await finished();
	assert.deepEqual([await dead(), errors], [[], []]);
});

await pool.end();
