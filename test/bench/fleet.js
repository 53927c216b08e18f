// One round of fleet.sh for one peer and one fleet.  It prints the workers' round trips and logins
// and the server's milliseconds of CPU for each job, and then the median and p95 latency.
// The workers connect through slow_network.c, and the producer directly.
const { spawn } = require('node:child_process');
const { createHash } = require('node:crypto');
const { once } = require('node:events');
const { mkdtempSync, readFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { Pool } = require('pg');
const { KEYS, WORKERS, now, peer, queues } = require('./fleet_workers');

const { PEER, PGHOST, PGPORT = 5432, RATE, SECONDS_EACH, SEED } = process.env;
const EVENT = JSON.parse(process.env.EVENT);
const MEDIAN_JOB_MS = 20;
const WARM_UP_ROUNDS = Math.max(6, 60 / WORKERS);
const PATIENCE_MS = 180_000;
const QUIET_MS = 100;
const TICK_MS = 10;

const pool = new Pool({ max: 3, idleTimeoutMillis: 0 });
const jobs = [];
let draws = 0;

// In (0, 1], and the same sequence for each peer.
const random = () =>
	(createHash('sha256').update(`${SEED} ${draws++}`).digest().readUInt32BE() + 1) / 2 ** 32;

// Log-normal, from a quarter of the median to 25 times that.
function duration() {
	const normal = Math.sqrt(-2 * Math.log(random())) * Math.cos(2 * Math.PI * random());

	return MEDIAN_JOB_MS * Math.min(25, Math.max(0.25, Math.exp(normal)));
}

function newJob(ms) {
	const n = jobs.length;
	const queue = queues[Math.ceil(random() * queues.length) - 1];

	jobs.push({ queue, data: { ...EVENT, n, ms, key: `k${n % (KEYS || 1)}` } });
	return jobs[n];
}

async function until(what, condition) {
	for (const end = now() + PATIENCE_MS; !await condition(); await sleep(20)) {
		if (now() > end) throw new Error(`${PEER}: gave up waiting for ${what}`);
	}
}

// The milliseconds of CPU of a process and its children, including those that have ended.
function cpuOf(pid) {
	const numbers = (file) =>
		readFileSync(`/proc/${pid}/${file}`, 'latin1').split(' ').filter(Boolean).map(Number);

	try {
		const [endedUser, endedSystem] = numbers('stat').slice(15);
		const own = numbers('schedstat')[0] / 1e6 + (endedUser + endedSystem) * TICK_MS;

		return numbers(`task/${pid}/children`).reduce((sum, child) => sum + cpuOf(child), own);
	} catch (error) {
		if (error.code === 'ENOENT' || error.code === 'ESRCH') return 0;
		throw error;
	}
}

// The program ends with its input, and so with this process.
function start([command, ...args], env) {
	const child = spawn(command, args,
		{ stdio: ['pipe', 'pipe', 'inherit'], env: { ...process.env, ...env } });

	child.on('exit', (status) => {
		if (status !== 0) throw new Error(`${PEER}: ${command} has failed`);
	});
	return Object.assign(child, { lines: createInterface(child.stdout) });
}

// Returns the proxy's socket directory, and a function that reads all meters.
async function startNetwork() {
	const host = mkdtempSync(`${PGHOST}/n`);
	const sockets = [host, PGHOST].map((folder) => `${folder}/.s.PGSQL.${PGPORT}`);
	const proxy = start([`${PGHOST}/slow_network`, ...sockets]);
	const server = parseInt(readFileSync(`${PGHOST}/data/postmaster.pid`, 'latin1'));

	async function meters() {
		proxy.stdin.write('?');
		const [line] = await once(proxy.lines, 'line');
		return [...line.split(' ').map(Number), cpuOf(server)];
	}

	if ((await meters()).at(-1) === 0) throw new Error("/proc does not show the server's CPU time");
	return { host, meters };
}

async function startWorkers(host) {
	const isPython = PEER.startsWith('asyncio');
	const workers = start(isPython ? ['/usr/bin/python3', '-B', `${__dirname}/fleet_workers.py`]
		: [process.execPath, `${__dirname}/fleet_workers.js`], { PGHOST: host });
	const allWait = async () => (await pool.query(
		"SELECT FROM stream.activity WHERE state = 'waiting'")).rowCount >= WORKERS * queues.length;
	let ready = 0;

	workers.lines.on('line', (line) => {
		const [n, started] = line.split(' ');

		if (line === 'ready') ready++;
		else if (jobs[n].started) throw new Error(`${PEER}: job ${n} has run twice`);
		else jobs[n].started = Number(started);
	});
	await until('the workers', () => ready === WORKERS && (!isPython || allWait()));
	return workers;
}

// Adds the jobs at random intervals, and waits until they have run and been acknowledged.
async function run(add, batch, rate) {
	let at = 0;

	await Promise.all(batch.map(async (job) => {
		await sleep(at -= 1000 * Math.log(random()) / rate);
		const db = await pool.connect();

		await db.query('BEGIN; INSERT INTO sale VALUES (1)');
		await add(db, job.queue, job.data);
		job.sent = now();
		await db.query('COMMIT');
		db.release();
	}));
	await until('the jobs', () => batch.every(({ started }) => started));
	await sleep(MEDIAN_JOB_MS);
}

async function isQuiet(meters) {
	const [trips] = await meters();

	await sleep(QUIET_MS);
	return (await meters())[0] === trips;
}

(async () => {
	await pool.query('CREATE TABLE sale(n int); CREATE TABLE bill(customer text, amount numeric)');
	const add = await peer.declare(pool);
	const { host, meters } = await startNetwork();
	const workers = await startWorkers(host);

	// The warm-up opens connections and prepares statements, whose first five runs are planned.
	for (let round = 0; round < WARM_UP_ROUNDS; round++) {
		await run(add, Array.from({ length: WORKERS }, () => newJob(MEDIAN_JOB_MS)), 200);
	}
	// A burst leaves the workers with empty reads, which must not count for the measured jobs.
	if (PEER.endsWith('-txn')) await until('a quiet moment', () => isQuiet(meters));
	const measured = Array.from({ length: RATE * SECONDS_EACH }, () => newJob(duration()));
	const before = await meters();

	await run(add, measured, RATE);
	const costs = (await meters()).map((after, i) => (after - before[i]) / measured.length);
	const times = measured.map(({ started, sent }) => started - sent).sort((a, b) => a - b);
	const percentiles = [0.5, 0.95].map((share) => times[Math.floor(share * times.length)]);

	console.log([...costs, ...percentiles].join(' '));
	workers.stdin.end();
	await once(workers, 'close');
	process.exit();
})();
