// The queues of fleet.js.  As a program, it runs all Node workers, each with its own pool, until
// its input ends.  It prints "ready" for each worker, and the number and start time of each job.
const { setImmediate: nextTurn, setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');
const { SQL, statement } = require('./workers_sql');

const { PEER, STREAM_CLIENTS } = process.env;
const [WORKERS, QUEUES, SLOTS, KEYS] =
	['WORKERS', 'QUEUES', 'SLOTS', 'KEYS'].map((name) => Number(process.env[name]));
const queues = Array.from({ length: QUEUES }, (_, n) => `q${n}`);
const now = () => Number(process.hrtime.bigint()) / 1e6;

// A peer's declare creates the queues, and returns a function that adds a job on a connection.
// Its start runs one worker for all queues.
const stream = {
	async declare(pool) {
		const { add } = require(`${STREAM_CLIENTS}/node`);
		const policy = { delete_acked: true, ...KEYS && { order_key: 'key', retry: '1 hour' } };

		for (const queue of queues) {
			await pool.query("SELECT stream.xqueue($1, 'g', $2)", [queue, policy]);
			if (!KEYS) continue;
			await pool.query(`SELECT stream.xadd_json($1, '{"key": "blocked"}')
				FROM generate_series(1, 100)`, [queue]);
			await pool.query("SELECT stream.xreadgroup($1, 'g', 'busy', count => 1)", [queue]);
		}
		return add;
	},
	start(handler) {
		const { work } = require(`${STREAM_CLIENTS}/node`);
		const pool = new Pool();
		const options =
			{ concurrency: SLOTS, transactional: PEER.endsWith('txn'), timeout: '1 minute' };

		return Promise.all(queues.map((queue) =>
			work(pool, queue, 'g', options, ({ data, db }) => handler(data, db)).ready));
	},
};

// Refills free slots as the library does, and returns the function to call for a notification.
function tableLoop(pool, queue, handler) {
	const lease = statement('finish_and_lease', '$3');
	const done = [];
	let free = SLOTS, more = false, resume;

	async function run({ id, payload }) {
		free--;
		await handler(payload);
		free++;
		done.push(id);
		resume?.();
	}

	async function step() {
		if (more && free > 0) {
			const count = free;

			more = false;
			const { rows } = await pool.query({ ...lease, values: [done.splice(0), queue, count] });
			more ||= rows.length === count;
			rows.forEach(run);
		} else if (done.length > 0) {
			await pool.query({ ...statement('finish_all'), values: [done.splice(0)] });
		} else {
			await new Promise((resolve) => { resume = resolve; });
		}
	}

	lease.text = lease.text.replace('WHERE run_at', 'WHERE queue = $2 AND run_at');
	(async () => {
		for (;;) await step().then(nextTurn);
	})();
	return () => {
		more = true;
		resume?.();
	};
}

const fair = {
	async declare(pool) {
		await pool.query(SQL.fair + SQL.name_queues);
		return (db, ...values) => db.query({ ...statement('add_to_queue'), values });
	},
	async start(handler) {
		// Otherwise the variable LIMIT would be planned for each read.
		const options = '-c plan_cache_mode=force_generic_plan -c enable_seqscan=off';
		const pool = new Pool({ max: 4, options });
		const listener = await pool.connect();
		const loops = new Map(queues.map((queue) => [queue, tableLoop(pool, queue, handler)]));

		listener.on('notification', ({ payload }) => loops.get(payload)());
		await listener.query('LISTEN job');
	},
};

// Its slots serve all queues.
const graphileWorker = {
	options() {
		const { Logger } = require('graphile-worker');
		const pgPool = new Pool().on('error', console.error)
			.on('connect', (client) => client.on('error', console.error));

		return { pgPool, logger: new Logger(() => () => {}) };
	},
	async declare() {
		const options = this.options();
		const text = 'SELECT FROM graphile_worker.add_job($1, $2)';

		await require('graphile-worker').runMigrations(options);
		await options.pgPool.end();
		return (db, ...values) => db.query({ name: 'add', text, values });
	},
	start(handler) {
		const tasks = queues.map((queue) => [queue, (data) => handler(data)]);

		return require('graphile-worker').run({ ...this.options(), concurrency: SLOTS,
			noHandleSignals: true, crontab: '', taskList: Object.fromEntries(tasks) });
	},
};

// With LISTEN it polls every 30 s by default, and a job that finds all slots busy can wait that
// long.  So one queue is polled as often as it allows, and many as often in all, up to that default.
const pgBoss = {
	connect(options) {
		const { PgBoss } = require('pg-boss');

		return new PgBoss({ supervise: false, schedule: false, ...options }).start();
	},
	async declare(pool) {
		const on = (db) => ({ db: { executeSql: (text, values) => db.query(text, values) } });
		const boss = await this.connect(on(pool));

		for (const queue of queues) await boss.createQueue(queue, { notify: true });
		return (db, queue, data) => boss.send(queue, data, on(db));
	},
	async start(handler) {
		const boss = await this.connect({ host: process.env.PGHOST, useListenNotify: true,
			migrate: false, connectionTimeoutMillis: 120_000 });
		const seconds = Math.min(0.5 * QUEUES, 30);
		const options = { localConcurrency: SLOTS, burstWhenBatchFull: true,
			pollingIntervalSeconds: seconds, notifyPollingIntervalSeconds: seconds };

		for (const queue of queues) await boss.work(queue, options, ([job]) => handler(job.data));
	},
};

const peer = {
	'node': stream, 'node-txn': stream, 'asyncio': stream, 'asyncio-txn': stream,
	fair, 'graphile-worker': graphileWorker, 'pg-boss': pgBoss,
}[PEER];

async function handle({ n, ms, customer, amount }, db) {
	const start = now();

	await sleep(ms);
	await db?.query('INSERT INTO bill VALUES ($1, $2)', [customer, amount]);
	console.log(`${n} ${start}`);
}

if (!peer) throw new Error(`unknown peer "${PEER}"`);
if (require.main === module) {
	process.stdin.on('end', () => process.exit()).resume();
	for (let n = 0; n < WORKERS; n++) peer.start(handle).then(() => console.log('ready'));
}
module.exports = { KEYS, WORKERS, now, peer, queues };
