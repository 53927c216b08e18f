// Periodic jobs without a leader.  At each slot, every process runs this transaction:
//
// 1. Take the schedule's advisory lock.
// 2. Read the server's clock, and the last slot from the schedule's state stream.
// 3. If a later slot has come, add its job.  Record it, and the next slot for monitoring.
//
// The lock and the state's format are shared with the Python library.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Pool, PoolClient } from 'pg';

import { add, toJson } from './add';
import { checkOptions, type Duration } from './arguments';
import { ignore, PERMISSION_DENIED, query } from './connections';
import { MissingQueue, needsExtension, reporter } from './errors';
import { Hub } from './hub';
import { isolated } from './isolate';
import type { Payload, StreamName } from './job';
import { cronSlots, intervalSlots, latestSlot, type Slots } from './slots';
import { within } from './time';

// A change of the server's clock is noticed within this time.
const LONGEST_SLEEP_MS = 60_000;
const FIRST_RETRY_MS = 1000;
const STOP_TIMEOUT_MS = 2000;

// The server would end the transaction a little later.
const DATA_TIMEOUT_MS = 9500;

// The read must see the lock's previous holder, and a frozen process must not keep the lock.
const BEGIN = `BEGIN ISOLATION LEVEL READ COMMITTED;
	SET LOCAL idle_in_transaction_session_timeout = '10s'`;
const LOCK = 'SELECT pg_advisory_xact_lock(hashtextextended($1, 0))';
const READ = `SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::text AS now,
	(SELECT stream.unpack_text(fields)::text FROM stream.xrevrange($1, count => 1)) AS state`;
const WRITE = 'SELECT stream.xadd($1, stream.pack_text($2), maxlen => 1)';
const GRANT = "SELECT stream.xgrant($1, 'SELECT', 'pg_monitor')";

export interface ScheduleOptions<Data = unknown> {
	/** The interval, at least a second.  Slots are its multiples since 1970. */
	every?: Duration;
	/** A cron expression of five fields, instead of `every`. */
	cron?: string;
	/** The IANA time zone of `cron`.  Default UTC. */
	timeZone?: string;
	/** The payload, or a quick function, which may be async.  Default `{ name, slot }`. */
	data?: (unknown extends Data ? NonNullable<unknown> | null : Data) |
		((slot: Date) => Data | PromiseLike<Data>);
	/** Called with each error after startup.  The schedule keeps trying. */
	onError?: (error: unknown) => unknown;
}

/** A typed queue needs `data`, unless it takes the default payload. */
type DataFor<Data> = { name: string; slot: string } extends Data ? object : { data: unknown };

export interface Schedule {
	/** Rejects if the schedule cannot start.  Unless that is handled, it ends the process. */
	ready: Promise<void>;
	/** Adds no more jobs from this process. */
	stop(): Promise<void>;
}

/** The only entry of the state stream. */
interface State {
	definition?: string;
	/** Slots of this definition count from this time on. */
	since: number;
	/** The slot of the last job, whatever its definition. */
	last: number;
	/** The slot of the next job.  A stored state may lack it. */
	next?: number;
}

/** Adds one job for each slot, however many processes run a schedule of this stream and name. */
export function schedule<S extends StreamName>(
	pool: Pool, stream: S, name: string, options: ScheduleOptions<Payload<S>> & DataFor<Payload<S>>,
): Schedule;
export function schedule(
	pool: Pool, stream: string, name: string, options: ScheduleOptions,
): Schedule {
	if (typeof pool?.totalCount !== 'number') throw new TypeError('schedule() needs a pg.Pool');
	if (typeof name !== 'string' || !/^[^:]+$/.test(name)) {
		throw new TypeError("a schedule's name must be a non-empty string without a colon");
	}
	checkOptions(options, ['every', 'cron', 'timeZone', 'data', 'onError']);

	const report = reporter(`schedule "${name}" of stream "${stream}"`, options.onError);
	const ticker = new Ticker(stream, name, slotsOf(options), payloadOf(name, options), report);
	const hub = Hub.join(pool, { report, listener: options.onError });

	if (hub.schedules.has(ticker.key)) {
		hub.leave(report);
		throw new Error(`this pool already runs schedule "${name}" of stream "${stream}"`);
	}
	return ticker.start(hub);
}

function slotsOf({ every, cron, timeZone }: ScheduleOptions): Slots {
	if (cron != null && every == null) return cronSlots(cron, timeZone ?? 'UTC');
	if (cron != null || every == null) throw new TypeError('pass either every or cron');
	if (timeZone != null) throw new TypeError('timeZone needs cron');
	return intervalSlots(every);
}

function payloadOf(name: string, { data }: ScheduleOptions): (slot: Date) => unknown {
	if (data === undefined) return (slot) => ({ name, slot });
	if (typeof data !== 'function') {
		toJson(data); // fails now rather than at the first slot
		return () => data;
	}
	const compute = isolated(data as (slot: Date) => unknown);

	return async (slot) => {
		const payload = Promise.resolve(compute(slot));

		if (await within(DATA_TIMEOUT_MS, payload)) return payload;
		throw new Error('data has taken too long; do slow work in the handler');
	};
}

/** Lets the exporters read the state.  If another role owns it, that is left to the owner. */
async function grantToMonitoring(db: PoolClient, key: string): Promise<void> {
	await query(db, 'SAVEPOINT probe');
	await query(db, GRANT, [key]).catch((error: Error & { code?: string }) => {
		if (error.code !== PERMISSION_DENIED) throw error;
		return query(db, 'ROLLBACK TO probe');
	});
}

/** One process's part in a schedule. */
class Ticker {
	/** The name of the state stream. */
	readonly key: string;
	/** The server's time at the last successful tick. */
	private checked = Infinity;

	constructor(
		private readonly stream: string, name: string, private readonly slots: Slots,
		private readonly payload: (slot: Date) => unknown,
		private readonly report: (error: unknown) => void,
	) {
		this.key = `${stream}:periodic:${name}`;
	}

	/** Leaves the hub when the schedule has stopped, or has failed to start. */
	start(hub: Hub): Schedule {
		const [stopping, closing] = [new AbortController(), new AbortController()];
		const tick = (): Promise<number> => hub.use(closing.signal, (db) => this.tick(db));
		const close = (): void => {
			if (closing.signal.aborted) return;
			closing.abort();
			hub.schedules.delete(this.key);
			hub.leave(this.report);
		};
		const first = needsExtension(tick());
		const ended = first.then((wait) => this.repeat(tick, wait, stopping.signal), close);

		hub.schedules.add(this.key);
		return {
			ready: first.then(ignore, (error) => { if (!stopping.signal.aborted) throw error; }),
			stop() {
				stopping.abort();
				return within(STOP_TIMEOUT_MS, ended).then(close);
			},
		};
	}

	private async repeat(
		tick: () => Promise<number>, wait: number, signal: AbortSignal,
	): Promise<void> {
		for (let failures = 0; ;) {
			try {
				await sleep(Math.min(wait, LONGEST_SLEEP_MS), undefined, { signal });
				wait = await tick();
				failures = 0;
			} catch (error) {
				if (signal.aborted) return;
				this.report(error);
				wait = FIRST_RETRY_MS * 2 ** failures++;
			}
		}
	}

	/** Adds the job of the latest slot if it is missing, and returns the time until the next. */
	private async tick(db: PoolClient): Promise<number> {
		const { key, slots, slots: { definition } } = this;
		const first = this.checked === Infinity;
		const addJob = (data: unknown): Promise<string> =>
			add((sql, values) => query(db, sql, values), this.stream, data);

		await query(db, BEGIN);
		await query(db, LOCK, [key]);
		if (first) { // a missing privilege must not wait for the first slot
			await query(db, 'SAVEPOINT probe');
			await addJob({}).catch((error) => {
				if (!(error instanceof MissingQueue)) throw error;
				this.report(error); // a worker's policy may be about to declare it
			});
			await query(db, 'ROLLBACK TO probe');
		}

		const [row] = await query<{ now: string; state: string | null }>(db, READ, [key]);
		const readAt = performance.now();
		const now = Number(row!.now);
		const state: State = row!.state ? JSON.parse(row!.state) as State : { since: now, last: 0 };
		const changed = state.definition !== definition;
		const since = Math.min(this.checked, now, changed ? now : state.since);

		if (!Number.isInteger(state.since) || !Number.isInteger(state.last)) {
			throw new Error(`stream "${key}" does not hold the state of a schedule`);
		}
		const slot = latestSlot(slots, Math.max(since, state.last), now);
		const last = slot ?? state.last;
		const next = slots.next(Math.max(now, last));

		if (slot) await addJob(await this.payload(new Date(slot)));
		if (slot || first || changed || next !== state.next) {
			await query(db, WRITE, [key, toJson({ definition, since, last, next })]);
		}
		if (state.next === undefined) await grantToMonitoring(db, key);
		await query(db, 'COMMIT');
		this.checked = now;
		if (state.last > now + LONGEST_SLEEP_MS) {
			this.report(new Error("the server's clock has gone back, so no job is added until " +
				`${new Date(state.last).toISOString()}; to start afresh, drop stream "${key}"`));
		}
		return Math.max(1, Math.ceil(slots.next(now) - now - (performance.now() - readAt)));
	}
}
