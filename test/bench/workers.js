// One round of workers.sh for one Node library.
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');
const { SQL, statement } = require('./workers_sql');

const MS = 1000 * process.env.SECONDS_EACH;
const BACKLOG = Number(process.env.BACKLOG);
const EVENT = JSON.parse(process.env.EVENT);
const pool = new Pool();

// Each peer can fill its queue, add one job, and start a worker, which returns its stop function.
// Handlers are passed the job's data and a function that runs a query.
// A stream's options are those of work or, with a size, of workBatch.
async function stream(options, retention = {}, workers = 1) {
	const { add, work, workBatch } = require(`${process.env.STREAM_CLIENTS}/node`);
	const declare = () => pool.query("SELECT stream.xqueue('jobs', 'g', $1)", [retention]);

	await declare();
	return {
		fill: () => pool.query(`SELECT count(stream.xadd_json('jobs', $1::text))
			FROM generate_series(1, $2)`, [EVENT, BACKLOG]),
		clear: () => pool.query("SELECT stream.xdrop('jobs')").then(declare),
		add: (data) => add(pool, 'jobs', data),
		async start(handler) {
			const one = ({ data, db }) => handler(data, (text, values) => db.query(text, values));
			const many = async (jobs) => {
				for (const job of jobs) await one(job);
			};
			const all = Array.from({ length: workers }, () => (options.size ? workBatch : work)(
				pool, 'jobs', 'g', { ...options, timeout: '1 minute' }, options.size ? many : one));

			await Promise.all(all.map((worker) => worker.ready));
			return () => Promise.all(all.map((worker) => worker.stop()));
		},
	};
}

// A table queue has a schema, and a function that returns the step of one loop.  The step resolves
// to whether there may be more to do.  workers.sql has the statements.

// The least that a SKIP LOCKED queue can do: it has no attempts, retries or timeouts.  Each loop
// deletes a batch and commits after its handlers.
const bare = { schema: SQL.bare, stepOf(db, batch, handler) {
	const take = statement('take', batch);

	return async () => {
		await db.query('BEGIN');
		const { rows } = await db.query(take);
		for (const { payload } of rows) {
			await handler(payload, (text, values) => db.query(text, values));
		}
		await db.query('COMMIT');
		return rows.length === batch;
	};
} };

// A committed lease counts the attempt, so a crash does too, and a failed job backs off.  It has no
// heartbeats, time limit or reconnects, and would have to poll for retries.
const fair = { schema: SQL.fair, stepOf(db, batch, handler) {
	const lease = statement('finish_and_lease', batch);
	const done = [];

	return async () => {
		const { rows } = await db.query({ ...lease, values: [`{${done.splice(0).join()}}`] });

		await Promise.all(rows.map(async (row) => {
			try {
				await handler(row.payload);
				done.push(row.id);
			} catch (error) {
				await db.query(SQL.fail, [row.id, row.attempts, String(error)]);
			}
		}));
		return rows.length > 0;
	};
} };

// The same with a transaction for each job, which deletes it unless its lease has been lost.
const fairTransactional = { schema: SQL.fair, stepOf(db, batch, handler) {
	const lease = statement('lease', batch), finish = statement('finish');

	return async () => {
		const { rows } = await db.query(lease);

		for (const { id, attempts, payload } of rows) {
			try {
				await db.query('BEGIN');
				await handler(payload, (text, values) => db.query(text, values));
				const { rowCount } = await db.query({ ...finish, values: [id, attempts] });
				await db.query(rowCount ? 'COMMIT' : 'ROLLBACK');
			} catch (error) {
				await db.query('ROLLBACK');
				await db.query(SQL.fail, [id, attempts, String(error)]);
			}
		}
		return rows.length === batch;
	};
} };

// A notification wakes one idle loop.
async function table({ schema, stepOf }, concurrency, batch) {
	const insert = { name: 'insert',
		text: "INSERT INTO job(payload) VALUES ($1) RETURNING pg_notify('job', '')" };
	const listener = await pool.connect();
	const idle = [];
	let notifications = 0;

	async function loop(handler, signal) {
		const db = await pool.connect();
		const step = stepOf(db, batch, handler);

		while (!signal.aborted) {
			const seen = notifications;

			if (!await step() && seen === notifications && !signal.aborted) {
				await new Promise((wake) => { idle.push(wake); });
			}
		}
		db.release();
	}

	listener.on('notification', () => {
		notifications++;
		idle.pop()?.();
	});
	await listener.query(`LISTEN job; ${schema}`);
	return {
		fill: () => pool.query('INSERT INTO job(payload) SELECT $1 FROM generate_series(1, $2)',
			[EVENT, BACKLOG]),
		clear: () => pool.query('TRUNCATE job'),
		add: (data) => pool.query({ ...insert, values: [data] }),
		start(handler) {
			const stop = new AbortController();
			const loops = Array.from({ length: concurrency }, () => loop(handler, stop.signal));

			return () => {
				stop.abort();
				for (const wake of idle.splice(0)) wake();
				return Promise.all(loops);
			};
		},
	};
}

// An idle worker is woken by NOTIFY, and one with a backlog fetches without a pause.  With batches
// of one, it learns of the backlog from the queue's statistics, which are read at startup.
async function pgBoss(options) {
	const { PgBoss } = require('pg-boss');
	const connect = () => new PgBoss({ host: process.env.PGHOST, useListenNotify: true,
		supervise: false, schedule: false }).start();
	let boss = await connect();

	await boss.createQueue('jobs', { notify: true });
	return {
		async fill() {
			for (let n = 0; n < BACKLOG; n += 10000) {
				await boss.insert('jobs',
					Array(Math.min(10000, BACKLOG - n)).fill({ data: EVENT }));
			}
			await boss.supervise();
			await boss.stop();
			boss = await connect();
		},
		clear: () => pool.query('TRUNCATE pgboss.job'),
		add: (data) => boss.send('jobs', data),
		async start(handler) {
			const burst = { burstWhenBatchFull: true, burstWhenReadyExceeds: 1 };

			await boss.work('jobs', { ...options, ...burst }, async (jobs, db) => {
				for (const { data } of jobs) {
					await handler(data, (text, values) => db.executeSql(text, values));
				}
			});
			return () => boss.offWork('jobs');
		},
	};
}

async function graphileWorker(concurrency, worker) {
	const { Logger, makeWorkerUtils, run } = require('graphile-worker');
	const pgPool = new Pool({ max: 25 }).on('error', () => {})
		.on('connect', (client) => client.on('error', () => {}));
	const shared = { pgPool, logger: new Logger(() => () => {}) };
	const utils = await makeWorkerUtils(shared);

	await utils.migrate();
	return {
		fill: () => pool.query(`SELECT count(*) FROM graphile_worker.add_jobs(ARRAY(
			SELECT ('job', $1::json, null, null, null, null, null, null)
				::graphile_worker.job_spec FROM generate_series(1, $2)))`, [EVENT, BACKLOG]),
		clear: () => pool.query('TRUNCATE graphile_worker._private_jobs'),
		add: (data) => utils.addJob('job', data),
		async start(handler) {
			const job = (data) => handler(data, (text, values) => pgPool.query(text, values));
			const runner = await run({ ...shared, concurrency, noHandleSignals: true,
				crontab: '', taskList: { job }, preset: { worker } });
			return () => runner.stop();
		},
	};
}

// BullMQ on its PostgreSQL backend.  It has neither batches nor a transactional mode.
async function bullMQ([concurrency, max], removeOnComplete) {
	const { Queue, Worker, createPostgresBackend } = require('bullmq');
	const connection = { host: process.env.PGHOST, max, migrate: true };
	const queue = new Queue('jobs', { connection, defaultJobOptions: { removeOnComplete } },
		createPostgresBackend);

	await queue.waitUntilReady();
	return {
		async fill() {
			for (let n = 0; n < BACKLOG; n += 1000) {
				await queue.addBulk(
					Array(Math.min(1000, BACKLOG - n)).fill({ name: 'job', data: EVENT }));
			}
		},
		clear: () => pool.query('TRUNCATE bullmq.job CASCADE'),
		add: (data) => queue.add('job', data),
		async start(handler) {
			const worker = new Worker('jobs',
				async ({ data }) => handler(data, (text, values) => pool.query(text, values)),
				{ connection, concurrency }, createPostgresBackend);
			await worker.waitUntilReady();
			return () => worker.close();
		},
	};
}

// graphile-worker deletes a finished job and pg-boss keeps it, so the stream has a row for each.
// A name with "insert" has a handler that inserts a row, in the job's transaction if there is one.
const DELETE = { delete_acked: true };
// BullMQ's guide suggests a concurrency of 8 to 32 with a pool to match.
// On two cores, a small pool is slightly faster.
const BULLMQ = (process.env.BULLMQ ?? '100 10').split(' ').map(Number);
const peers = {
	'node': () => stream({ concurrency: 100 }),
	'pg-boss': () => pgBoss({ localConcurrency: 4, batchSize: 1000 }),
	'bullmq': () => bullMQ(BULLMQ, false),
	'node-delete': () => stream({ concurrency: 100 }, DELETE),
	// With the batching options that its documentation on performance gives.
	'graphile-worker': () => graphileWorker(24,
		{ localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }),
	'bullmq-delete': () => bullMQ(BULLMQ, true),
	'node-batch': () => stream({ size: 100 }, DELETE),
	'table': () => table(bare, 1, 100),
	'fair': () => table(fair, 1, 100),
	'node-delete-1000': () => stream({ concurrency: 1000 }, DELETE),
	'node-delete-4x1000': () => stream({ concurrency: 1000 }, DELETE, 4),
	'table-1000': () => table(bare, 4, 1000),
	'fair-1000': () => table(fair, 4, 1000),
	'node-insert': () => stream({ transactional: true, concurrency: 4 }),
	'pg-boss-insert': () => pgBoss({ transactional: true, localConcurrency: 4 }),
	'node-insert-20': () => stream({ transactional: true, concurrency: 4, batch: 20 }),
	'pg-boss-insert-20': () => pgBoss({ transactional: true, localConcurrency: 4, batchSize: 20 }),
	'node-delete-insert': () => stream({ transactional: true, concurrency: 4 }, DELETE),
	'graphile-insert': () => graphileWorker(4, {}),
	'bullmq-insert': () => bullMQ([4, 10], true),
	'table-insert': () => table(bare, 4, 1),
	'fair-insert': () => table(fairTransactional, 4, 1),
};
const name = process.argv[2];

// Returns a handler that does the work of this peer's jobs, and then reports.
function handlerThen(report) {
	if (!name.includes('insert')) return report;
	return async ({ customer, amount }, query) => {
		await query('INSERT INTO bill VALUES ($1, $2)', [customer, amount]);
		report();
	};
}

// Jobs per second, and this process's microseconds of CPU for each.  A warm-up of a quarter of the
// time lets V8 compile the code.  It counts only if the backlog ends in it.
async function rate(peer) {
	let count = 0, first, last, start;
	const mark = () => ({ count, time: last, cpu: process.cpuUsage() });

	await peer.fill();
	await pool.query('VACUUM ANALYZE');
	const stop = await peer.start(handlerThen(() => {
		last = performance.now();
		count++;
		start ??= first = mark();
		if (start === first && last - first.time > MS / 4 && count < BACKLOG) start = mark();
	}));
	while (count < BACKLOG && !(last - start?.time > MS)) await sleep(20);
	const { user, system } = process.cpuUsage(start.cpu);
	const jobs = count - start.count;
	const result = [1000 * jobs / (last - start.time), (user + system) / jobs];
	await stop();
	return result;
}

// One job at a time, to an idle worker.  The first is not counted.
async function latencies(peer) {
	const times = [];
	let arrived;

	await peer.start(handlerThen(() => arrived?.(performance.now())));
	for (const end = performance.now() + MS / 2; times.length < 2 || performance.now() < end;) {
		await sleep(5 + 10 * Math.random());
		const arrival = new Promise((resolve) => { arrived = resolve; });
		const start = performance.now();
		await peer.add(EVENT);
		times.push(await arrival - start);
	}
	return times.slice(1).sort((a, b) => a - b);
}

(async () => {
	await pool.query('CREATE TABLE bill(customer text, amount numeric)');
	const peer = await peers[name]();
	const [jobs, cpu] = await rate(peer);

	await peer.clear();
	const times = await latencies(peer);
	console.log(`${jobs} ${times[times.length >> 1]} ${cpu}`);
	process.exit();
})();
