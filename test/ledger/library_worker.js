// The Node worker of features/workers.sql.  Its arguments are the groups, and it prints its errors.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { Pool } = require('pg');
const { Retry, schedule, Snooze, work, workBatch } = require(`${process.env.STREAM_CLIENTS}/node`);

const pool = new Pool({ max: 1 });
const sometimes = (probability) => Math.random() < probability;

const REFUSALS = /returned an iterator|would also undo|values must be an array/;

function onError(error) {
	if (['Retry', 'TimeoutError'].includes(error.name) || REFUSALS.test(error.message)) return;
	console.log(JSON.stringify([error.code, error.message]));
}

const record = (db, { group, id, text, attempt }) =>
	db.query("CALL library_handle($1, 'node', $2, $3, $4)", [group, id, text, attempt]);

// Each returns without having recorded the job, so the ledger misses it unless the attempt fails.
const unfinished = [
	function* lazy(job) { yield record(job.db, job); },
	({ db }) => { db.query('SELECT $1', 'not an array'); },
	async (job) => {
		const other = await job.db.connect();

		await other.query('BEGIN');
		await record(job.db, job).finally(() => other.query('ROLLBACK'));
	},
];

// If a write that should be undone or refused got through, the ledger would have the job twice.
async function transactional(job) {
	const { db } = job;

	for (const handler of unfinished) if (sometimes(0.01)) return handler(job);
	if (sometimes(0.05)) {
		const own = sometimes(0.5) ? db : await db.connect();

		await own.query('BEGIN');
		await record(own, job).finally(() => own.query('ROLLBACK'));
	}
	await record(db, job);
	if (sometimes(0.02)) await db.query('SET LOCAL ledger.tenant = 1');
	if (sometimes(0.05)) {
		setImmediate(() => record(db, job).catch(() => {}));
		throw new Snooze(10);
	}
	if (sometimes(0.02)) throw new Retry(10);
}

function external(job) {
	if (sometimes(0.02)) throw sometimes(0.5) ? new Snooze(10) : new Retry(10);
	return sometimes(0.002) ? once(job.signal, 'abort') : record(pool, job);
}

// A failure leaves the rest of the jobs undone, so the ledger misses any that is acknowledged.
async function batch(jobs) {
	if (sometimes(0.02)) throw sometimes(0.5) ? new Snooze(10) : new Retry(10);
	if (sometimes(0.3)) return jobs.map((job) => record(pool, job));
	if (sometimes(0.002)) await once(jobs[0].signal, 'abort');
	else for (const job of jobs) await record(pool, job);
}

// A second handler of that group, which shares the first one's sessions until they are changed.
async function withoutTenant(job) {
	const { rows } = await job.db.query("SELECT current_setting('ledger.tenant', true) AS tenant");

	assert.equal(rows[0].tenant, null, "the session has another handler's setting");
	await record(job.db, job);
}

const kinds = [
	['transactional', work, { transactional: true, batch: 3, timeout: '1min' }, transactional],
	['transactional', work, { transactional: true, timeout: '1min' }, withoutTenant],
	['external', work, { concurrency: 3, timeout: '3s' }, external],
	['batches', workBatch, { size: 4, timeout: '3s' }, batch],
	['batches', workBatch, { size: 6, concurrency: 2, timeout: '3s', splitOnError: true }, batch],
];
const workers = kinds.filter(([group]) => process.argv.includes(group)).map(
	([group, start, options, handler]) =>
		start(pool, 'library', group, { ...options, onError }, handler));

// Two pools compete for each slot, as two processes would.
workers.push(...[pool, new Pool()].map((each) =>
	schedule(each, 'periodic', 'second', { every: '1s', onError })));

async function stop() {
	await Promise.all(workers.map((worker) => worker.stop()));
	process.exit();
}

Promise.all(workers.map((worker) => worker.ready)).catch((error) => stop(onError(error)));
process.stdin.on('end', stop).resume();
