// One round of workers.sh for one Node library.
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');

const MS = 1000 * process.env.SECONDS_EACH;
const BACKLOG = Number(process.env.BACKLOG);
const pool = new Pool();

// Each peer can fill its queue, add one job, and start a worker, which returns its stop function.
function stream(options) {
	const { add, work } = require(`${process.env.STREAM_CLIENTS}/node`);

	return {
		fill: () => pool.query(`SELECT count(stream.xadd('jobs',
			stream.pack_text(json_build_object('n', n)))) FROM generate_series(1, $1) n`, [BACKLOG]),
		clear: () => pool.query("SELECT stream.xdrop('jobs')"),
		add: (data) => add(pool, 'jobs', data),
		async start(handler) {
			const worker = work(pool, 'jobs', 'g', { ...options, policy: { retry: '1 min' } }, handler);
			await worker.ready;
			return () => worker.stop();
		},
	};
}

// A worker of pg-boss polls at most twice a second, so its rate comes from large batches.
async function pgBoss() {
	const PgBoss = require('pg-boss');
	const boss = await new PgBoss({ host: process.env.PGHOST, max: 10 }).start();

	await boss.createQueue('jobs');
	return {
		async fill() {
			for (let n = 0; n < BACKLOG; n += 10000) {
				await boss.insert(Array.from({ length: Math.min(10000, BACKLOG - n) },
					(_, i) => ({ name: 'jobs', data: { n: n + i } })));
			}
		},
		clear: () => pool.query('TRUNCATE pgboss.job'),
		add: (data) => boss.send('jobs', data),
		async start(handler) {
			for (let i = 0; i < 10; i++) {
				await boss.work('jobs', { batchSize: 2500, pollingIntervalSeconds: 0.5 },
					async (jobs) => jobs.forEach(handler));
				await sleep(50); // spreads the polls
			}
			return () => boss.offWork('jobs');
		},
	};
}

// With the batching options that its documentation on performance gives.
async function graphileWorker() {
	const { Logger, makeWorkerUtils, run } = require('graphile-worker');
	const pgPool = new Pool({ max: 25 }).on('error', () => {})
		.on('connect', (client) => client.on('error', () => {}));
	const shared = { pgPool, logger: new Logger(() => () => {}) };
	const utils = await makeWorkerUtils(shared);
	const worker = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };

	await utils.migrate();
	return {
		fill: () => pool.query(`SELECT count(*) FROM graphile_worker.add_jobs(ARRAY(
			SELECT ('job', json_build_object('n', n), null, null, null, null, null, null)
				::graphile_worker.job_spec FROM generate_series(1, $1) n))`, [BACKLOG]),
		clear: () => pool.query('TRUNCATE graphile_worker._private_jobs'),
		add: (data) => utils.addJob('job', data),
		async start(handler) {
			const runner = await run({ ...shared, concurrency: 24, noHandleSignals: true,
				crontab: '', taskList: { job: handler }, preset: { worker } });
			return () => runner.stop();
		},
	};
}

const peers = {
	'node': () => stream({ concurrency: 100 }),
	'node-1000': () => stream({ concurrency: 1000 }), // the peers also hold hundreds of jobs
	'node-transactional': () => stream({ transactional: true, concurrency: 4, batch: 20 }),
	'pg-boss': pgBoss,
	'graphile-worker': graphileWorker,
};

// From the first job to the last one within the time.
async function rate(peer) {
	let count = 0, first, last;

	await peer.fill();
	await pool.query('VACUUM ANALYZE');
	const stop = await peer.start(() => {
		last = performance.now();
		first ??= last;
		count++;
	});
	while (count < BACKLOG && !(performance.now() - first > MS)) await sleep(20);
	const result = 1000 * count / (last - first);
	await stop();
	return result;
}

// One job at a time, to an idle worker.  The first is not counted.
async function latencies(peer) {
	const times = [];
	let arrived;

	await peer.start(() => arrived?.(performance.now()));
	for (const end = performance.now() + MS; times.length < 2 || performance.now() < end;) {
		await sleep(5 + 10 * Math.random());
		const arrival = new Promise((resolve) => { arrived = resolve; });
		const start = performance.now();
		await peer.add({ n: 0 });
		times.push(await arrival - start);
	}
	return times.slice(1).sort((a, b) => a - b);
}

(async () => {
	const peer = await peers[process.argv[2]]();
	const jobs = await rate(peer);

	await sleep(1000); // pg-boss stops its workers in the background
	await peer.clear();
	const times = await latencies(peer);
	console.log(`${jobs} ${times[times.length >> 1]} ${times[Math.floor(times.length * 0.99)]}`);
	process.exit();
})();
