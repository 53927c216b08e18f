import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PoolClient } from 'pg';

import { type Connections, ignore, isFromServer, query, sqlstate } from './connections';
import { type Recipient, reportToAll } from './errors';
import type { Group } from './group';
import { BLOCKED_MS, type Sessions } from './sessions';
import { backOff, within } from './time';

const QUERY_CANCELED = '57014';

// A queue that was woken usually comes back after one read.  Waiting for it saves an xwake.
const COMEBACK_MS = 10;
const FIRST_WAKE_RETRY_MS = 5;
const END_MS = 2000;

export interface Sleeper extends Recipient {
	group: Group;
	/** The group may have entries.  The sleeper has been removed. */
	onReady(): void;
}

/** One call of xwaitgroup_many.  The map says whether a sleeper skips suspects. */
interface Wait {
	sleepers: Map<Sleeper, boolean>;
	token: number;
	ending: boolean;
}

type Use = (owner: AbortSignal, action: (db: PoolClient) => Promise<unknown>) => Promise<unknown>;

/**
 * Waits for the entries of many groups on one connection.  It takes no entry and holds no
 * snapshot, so the connection can be dropped at any moment.
 */
export class Waiter {
	users = 0;
	private readonly sleepers = new Map<Sleeper, boolean>();
	private readonly woken = new Set<Sleeper>();
	private readonly closing = new AbortController();
	private current?: Wait;
	private resume = ignore;
	private left = false;
	private readonly ended: Promise<void>;

	constructor(
		private readonly connections: Connections,
		private readonly sessions: Sessions,
		private readonly useShared: Use,
		private readonly onClose: () => void,
	) {
		this.ended = this.run();
	}

	add(sleeper: Sleeper, skipsSuspects: boolean): void {
		const wait = this.current;

		this.sleepers.set(sleeper, skipsSuspects);
		if (wait && wait.sleepers.get(sleeper) !== skipsSuspects) void this.end(wait);
		this.cameBack(sleeper);
	}

	/** The current wait goes on, and may end for this group without an effect. */
	remove(sleeper: Sleeper): void {
		this.sleepers.delete(sleeper);
		this.cameBack(sleeper);
	}

	/** The last one ends the wait, since the server would log a dropped connection as FATAL. */
	async leave(sleeper: Sleeper): Promise<void> {
		this.remove(sleeper);
		if (--this.users > 0) return;
		this.left = true;
		this.resume();
		this.onClose();
		await within(END_MS, Promise.all([this.current && this.end(this.current), this.ended]));
		this.closing.abort(new Error('the worker has stopped'));
	}

	private cameBack(sleeper: Sleeper): void {
		this.woken.delete(sleeper);
		if (this.woken.size === 0 || this.sleepers.size === 1) this.resume();
	}

	private resumed(): Promise<void> {
		return new Promise((resolve) => { this.resume = resolve; });
	}

	/**
	 * A worker that is behind with its reads stays out of the wait.  It would be late for further
	 * jobs too, which would then wake all other workers, and make those late.
	 */
	private async awaitComebacks(): Promise<void> {
		const end = performance.now() + BLOCKED_MS;

		while (!await within(COMEBACK_MS, this.resumed())) {
			if (!this.sessions.isReading || performance.now() >= end) return;
		}
	}

	private async run(): Promise<void> {
		for (let failures = 0; !this.left;) {
			if (this.sleepers.size === 0) {
				this.woken.clear();
				await this.resumed();
				continue;
			}
			if (this.woken.size > 0) await this.awaitComebacks();
			this.woken.clear();
			try {
				await this.connections.use(this.closing.signal, (db) => this.wait(db));
				failures = 0;
			} catch (error) {
				this.current = undefined;
				if (this.left) return;
				this.report(error);
				await backOff(++failures);
			}
		}
	}

	private async wait(db: PoolClient): Promise<void> {
		const sleepers = new Map(this.sleepers);
		const list = [...sleepers.keys()];
		const groups = list.map(({ group }) => group);
		const token = randomInt(1, 2 ** 48);
		let rows: { ready: number[] | string }[] = [];

		if (list.length === 0) return;
		this.current = { sleepers, token, ending: false };
		try {
			rows = await query(db, "CALL stream.xwaitgroup_many($1, $2, '5s', $3, $4, $5)", [
				groups.map(({ stream }) => stream), groups.map(({ name }) => name),
				groups.map(({ consumer }) => consumer), [...sleepers.values()], token]);
		} catch (error) {
			if (sqlstate(error) !== QUERY_CANCELED) throw error; // a short statement_timeout
		}
		this.current = undefined;
		for (const position of String(rows[0]?.ready).match(/\d+/g) ?? []) {
			const sleeper = list[Number(position) - 1];

			if (!sleeper || !this.sleepers.delete(sleeper)) continue;
			this.woken.add(sleeper);
			sleeper.onReady();
		}
	}

	/** Ends a wait that lacks a group.  It may not have begun on the server yet. */
	private async end(wait: Wait): Promise<void> {
		const [first] = wait.sleepers.keys();
		let ended = false;

		if (!first || wait.ending) return;
		wait.ending = true;
		for (let delay = FIRST_WAKE_RETRY_MS; !ended && this.current === wait; delay *= 2) {
			// If this fails, the wait still ends at its timeout.  It reports a refusal itself.
			await this.useShared(this.closing.signal, async (db) => {
				ended = this.current !== wait || (await query(db,
					'SELECT WHERE stream.xwake($1, $2, $3)',
					[first.group.stream, first.group.name, wait.token])).length > 0;
			}).catch((error) => isFromServer(error) || this.report(error));
			if (!ended) await sleep(delay, undefined, { ref: false });
		}
	}

	private report(error: unknown): void {
		reportToAll(this.sleepers.keys(), error);
	}
}
