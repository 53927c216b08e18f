import { setTimeout as sleep } from 'node:timers/promises';

import type { Connections } from './connections';
import type { Group } from './group';

const FIRST_RETRY_MS = 50;
const LAST_RETRY_MS = 1000;

export interface Context {
	group: Group;
	connections: Connections;
	concurrency: number;
	report: (error: unknown, id?: string) => void;
}

/** What the two modes share: waiting for entries, retrying after errors, and stopping. */
export abstract class Runner {
	/** No more jobs are started. */
	protected stopping = false;
	/** The connections are closed. */
	protected closed = false;
	private waiting?: Promise<void>;

	constructor(protected readonly context: Context) {}

	/** Throws if the group does not suit this mode. */
	async check(): Promise<void> {}

	/** Resolves once the worker is stopping and its jobs are settled. */
	abstract run(): Promise<void>;

	/** Gives up on the running jobs.  Returns whether `run` is going to release them. */
	abandon(): boolean {
		return false;
	}

	drain(): void {
		this.stopping = true;
	}

	close(): void {
		this.closed = true;
		this.context.connections.close();
	}

	/** One connection waits for all slots. */
	protected wait(): Promise<void> {
		const { connections, group } = this.context;

		return this.waiting ??= connections.use((db) => group.wait(db))
			.finally(() => { this.waiting = undefined; });
	}

	/** Repeats `step` until `done`, with backoff after errors. */
	protected async repeat(step: () => Promise<void>, done: () => boolean): Promise<void> {
		let delay = FIRST_RETRY_MS;

		while (!done() && !this.closed) {
			try {
				await step();
				delay = FIRST_RETRY_MS;
			} catch (error) {
				if (this.closed) return;
				this.context.report(error);
				if (!done()) await sleep(delay * (1 + Math.random()) / 2);
				delay = Math.min(delay * 2, LAST_RETRY_MS);
			}
		}
	}
}
