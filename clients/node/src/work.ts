import type { Pool } from 'pg';

import { Connections } from './connections';
import { ExternalRunner } from './external';
import { Group } from './group';
import type { Job, TransactionalJob, WorkOptions } from './job';
import type { Runner } from './runner';
import { TransactionalRunner } from './transactional';

// Kubernetes kills a process 30 seconds after SIGTERM.
const STOP_TIMEOUT_MS = 25_000;
const RELEASE_TIMEOUT_MS = 2000;
const MAX_TIMER_MS = 2 ** 31 - 1;
const OPTIONS = ['concurrency', 'transactional', 'batch', 'policy', 'onError'];

export interface Worker {
	/** Rejects if the worker cannot start.  Unless that is handled, it ends the process. */
	ready: Promise<void>;
	/** Starts no more jobs, waits up to `timeout` ms for the running ones and releases the rest. */
	stop(options?: { timeout?: number }): Promise<void>;
}

/** Runs `handler` for each job of the group.  Returning acknowledges, and throwing retries. */
export function work<Data = unknown>(
	pool: Pool, stream: string, group: string, options: WorkOptions & { transactional: true },
	handler: (job: TransactionalJob<Data>) => unknown): Worker;
export function work<Data = unknown>(
	pool: Pool, stream: string, group: string, options: WorkOptions,
	handler: (job: Job<Data>) => unknown): Worker;
export function work(
	pool: Pool, stream: string, name: string, options: WorkOptions,
	handler: (job: TransactionalJob) => unknown,
): Worker {
	checkArguments(pool, options, handler);

	const { concurrency = 1, transactional = false, batch = 1, policy } = options;
	const group = new Group(stream, name);
	const connections = new Connections(pool, transactional ? concurrency + 1 : 2);
	const context = { group, connections, concurrency, report: reporter(group, options) };
	const runner: Runner = transactional
		? new TransactionalRunner(context, batch, handler)
		: new ExternalRunner(context, handler as (job: Job) => unknown);

	const started = connections.use((db) => group.open(db, transactional, policy))
		.then(() => runner.check());
	const finished = started.then(() => runner.run(), () => {}).finally(() => runner.close());
	let stopped = false;

	return {
		ready: started.catch((error) => { if (!stopped) throw error; }),
		async stop({ timeout = STOP_TIMEOUT_MS } = {}) {
			stopped = true;
			runner.drain();
			if (!await within(timeout, finished) && runner.abandon()) {
				await within(RELEASE_TIMEOUT_MS, finished);
			}
			runner.close();
		},
	};
}

function checkArguments(pool: Pool, options: WorkOptions, handler: unknown): void {
	if (typeof pool?.totalCount !== 'number') throw new TypeError('work() needs a pg.Pool');
	if (typeof handler !== 'function') {
		throw new TypeError('the handler must be a function: ' +
			'work(pool, stream, group, options, handler)');
	}
	for (const key of Object.keys(options)) {
		if (!OPTIONS.includes(key)) {
			throw new TypeError(`unknown option "${key}"; there are ${OPTIONS.join(', ')}`);
		}
	}
	for (const key of ['concurrency', 'batch'] as const) {
		const value = options[key] ?? 1;
		if (!Number.isInteger(value) || value < 1) {
			throw new RangeError(`${key} must be a positive integer`);
		}
	}
	if ((options.batch ?? 1) > 1 && !options.transactional) {
		throw new TypeError('batch needs transactional: true');
	}
}

/** A callback that throws or rejects does not stop the worker. */
function reporter(group: Group, { onError }: WorkOptions): (error: unknown, id?: string) => void {
	const log = (error: unknown, id?: string): void =>
		console.error('%s:', `${group.toString()}${id ? `, job ${id}` : ''}`, error);

	if (!onError) return log;
	return (error, id) => void new Promise((resolve) => resolve(onError(error, id))).catch(log);
}

/** Returns whether the promise settled in time. */
async function within(ms: number, promise: Promise<void>): Promise<boolean> {
	let timer: NodeJS.Timeout | undefined;
	const late = new Promise<boolean>((resolve) => {
		timer = setTimeout(resolve, Math.min(ms, MAX_TIMER_MS), false);
	});

	return Promise.race([promise.then(() => true), late]).finally(() => clearTimeout(timer));
}
