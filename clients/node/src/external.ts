import { setImmediate as nextTurn } from 'node:timers/promises';
import type { PoolClient } from 'pg';

import { attempt, type Entry, type Failure, payload } from './group';
import type { Job } from './job';
import { type Context, Runner } from './runner';

// Heartbeats also look for a change of the visibility timeout.
const MAX_HEARTBEAT_MS = 5000;

/** A job from its delivery until the server has its outcome. */
interface Lease {
	id: string;
	/** Why the worker no longer has the job. */
	lost?: Error;
	/** Created when the handler asks for its signal, which costs more than the rest of a job. */
	watcher?: AbortController;
	/** The visibility timeout began no earlier than this. */
	renewed: number;
	outcome?: 'done' | Failure;
}

function abort(lease: Lease, reason: string): void {
	lease.lost ??= new Error(reason);
	lease.watcher?.abort(lease.lost);
}

class LeasedJob implements Job {
	// An own property, so that { ...job } has it.  One getter for all jobs keeps V8's fast path.
	static readonly #signal = {
		enumerable: true,
		get(this: LeasedJob): AbortSignal {
			const lease = this.#lease;

			lease.watcher ??= new AbortController();
			if (lease.lost) lease.watcher.abort(lease.lost);
			return lease.watcher.signal;
		},
	};

	readonly #lease: Lease;
	readonly id: string;
	readonly text: string;
	readonly data: unknown;
	readonly attempt: number;
	declare readonly signal: AbortSignal;

	constructor(entry: Entry, lease: Lease) {
		this.#lease = lease;
		this.id = entry.id;
		this.text = payload(entry);
		this.data = JSON.parse(this.text);
		this.attempt = attempt(entry);
		Object.defineProperty(this, 'signal', LeasedJob.#signal);
	}
}

/**
 * Runs handlers outside a transaction.  One loop sends outcomes, heartbeats and reads in turn, so
 * a read never overtakes the outcome of the same entry.  A second connection waits for entries.
 */
export class ExternalRunner extends Runner {
	private readonly leases = new Map<string, Lease>();
	private timeout = 0;
	private heartbeatDue = false;
	private heartbeatTimer?: NodeJS.Timeout;
	/** False while the second connection waits. */
	private mayHaveEntries = true;
	/** False after a read has failed, so that it cannot keep rolling acknowledgements back. */
	private readsWork = true;
	private abandoned = false;
	private wake = (): void => {};

	constructor(context: Context, private readonly handler: (job: Job) => unknown) {
		super(context);
	}

	override async check(): Promise<void> {
		const { connections, group } = this.context;

		this.timeout = await connections.use((db) => group.timeout(db));
		if (!this.timeout) {
			throw new Error(`${group.toString()} has no visibility timeout, so the jobs of a ` +
				"crashed worker would never be retried; pass policy: { retry: '1 minute' }");
		}
	}

	async run(): Promise<void> {
		if (this.stopping) return;
		this.tick();
		await this.repeat(() => this.step(), () => this.stopping && this.leases.size === 0);
	}

	override drain(): void {
		super.drain();
		this.wake();
	}

	override abandon(): boolean {
		this.abandoned = true;
		for (const lease of this.leases.values()) {
			if (lease.outcome) continue;
			lease.outcome = { mode: 'SILENT' };
			abort(lease, 'the worker has stopped');
		}
		this.wake();
		return true;
	}

	override close(): void {
		super.close();
		clearTimeout(this.heartbeatTimer);
		this.wake();
	}

	/** Asks for a heartbeat.  If the last is still outstanding, others may take the jobs over. */
	private tick(): void {
		if (this.heartbeatDue) {
			for (const lease of this.leases.values()) {
				if (performance.now() - lease.renewed >= this.timeout) this.lose(lease);
			}
		}
		this.heartbeatDue = this.leases.size > 0;
		this.heartbeatTimer = setTimeout(() => this.tick(),
			Math.min(this.timeout / 3, MAX_HEARTBEAT_MS));
		this.wake();
	}

	private lose(lease: Lease): void {
		if (!lease.outcome) abort(lease, `the worker has lost job ${lease.id}`);
	}

	private mayRead(): boolean {
		return this.mayHaveEntries && !this.stopping;
	}

	private freeSlots(): number {
		return this.mayRead() ? this.context.concurrency - this.leases.size : 0;
	}

	private async step(): Promise<void> {
		const finished = [...this.leases.values()].filter((lease) => lease.outcome);

		if (finished.length > 0 || this.heartbeatDue || this.freeSlots() > 0) {
			await this.context.connections.use((db) => this.exchange(db, finished));
		} else {
			await new Promise<void>((resolve) => { this.wake = resolve; });
		}
		await nextTurn(); // lets handlers that finish together share a statement
	}

	/** With a backlog, one statement acknowledges the finished jobs and refills their slots. */
	private async exchange(db: PoolClient, finished: Lease[]): Promise<void> {
		const { group } = this.context;
		const done = finished.filter((lease) => lease.outcome === 'done').map(({ id }) => id);

		for (const { id, outcome } of finished) {
			if (typeof outcome !== 'object') continue;
			await group.release(db, [id], outcome);
			this.leases.delete(id);
		}
		if (done.length > 0 && this.mayRead() && this.readsWork && !this.heartbeatDue) {
			return this.fill(db, done);
		}
		if (done.length > 0) await group.acknowledge(db, done);
		for (const id of done) this.leases.delete(id);
		if (this.heartbeatDue) await this.heartbeat(db);
		if (this.freeSlots() > 0) await this.fill(db, []);
	}

	private async heartbeat(db: PoolClient): Promise<void> {
		const { group } = this.context;
		const leases = [...this.leases.values()];
		const now = performance.now();

		if (leases.length > 0) {
			const lost = await group.extend(db, leases.map(({ id }) => id));
			for (const lease of leases) {
				if (lost.has(lease.id)) this.lose(lease);
				else lease.renewed = now;
			}
			this.timeout = await group.timeout(db) || this.timeout;
		}
		this.heartbeatDue = false;
	}

	/** Reads no more entries than can start at once: the rest would time out unstarted. */
	private async fill(db: PoolClient, done: string[]): Promise<void> {
		const renewed = performance.now();
		const count = this.freeSlots() + done.length;

		this.readsWork = false;
		const entries = await this.context.group.read(db, 'xreadgroup', count, done);
		this.readsWork = true;

		for (const id of done) this.leases.delete(id);
		for (const entry of entries) {
			if (this.leases.has(entry.id)) continue; // timed out in an outage, and came back
			const lease: Lease = { id: entry.id, renewed };
			this.leases.set(entry.id, lease);
			if (this.abandoned) lease.outcome = { mode: 'SILENT' };
			else void this.handle(entry, lease);
		}

		// With order_key or max_active, the committed acknowledgement may have freed more entries.
		if (entries.length < count && done.length === 0 && !this.stopping) {
			this.mayHaveEntries = false;
			void this.repeat(async () => {
				await this.wait();
				this.mayHaveEntries = true;
				this.wake();
			}, () => this.mayHaveEntries || this.stopping);
		}
	}

	private async handle(entry: Entry, lease: Lease): Promise<void> {
		const { group, report } = this.context;

		try {
			await this.handler(new LeasedJob(entry, lease));
			lease.watcher?.signal.throwIfAborted(); // a handler that knows may be half done
			lease.outcome ??= 'done';
		} catch (error) {
			if (!lease.outcome) report(error, entry.id);
			lease.outcome ??= group.failure(entry, error);
		}
		this.wake();
	}
}
