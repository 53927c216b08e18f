// A suspect is a job whose last attempt ended without an outcome, as a crash does.
// Two that ran side by side would die together at every attempt.  So the process runs one at a
// time, whatever their queues, and the one with the fewest deliveries first: a job that keeps
// crashing then cannot stay ahead of its victims.
//
// 1. An ordinary read stops at suspects and reports their fewest deliveries: the queue's claim.
// 2. The best claimant with a free slot takes the turn, and reads one suspect.
// 3. Until that has its outcome, the holder and all claimants skip suspects.
// 4. The holder makes an ordinary read again, to renew its claim, and gives up the turn.
//
// Another crash in its last attempt kills a suspect, so that attempt runs alone: from step 2 on no
// queue reads, and the holder first waits for the running jobs.  Afterwards the other jobs get as
// much time as the attempt took.

/** The argument `suspects` of xtake: null reports them, 0 skips them, and more takes one. */
export type SuspectMode = number | null;

/** What xtake reports of the next suspect. */
export interface Claim {
	deliveries: number;
	alone: boolean;
}

export interface Queue {
	hasFreeSlot(): boolean;
	/** When the newest of its running reads and jobs began, or -Infinity. */
	newestStart(): number;
	wake(): void;
}

// A suspect that is reported but not delivered must not keep the worker spinning.
const MISSED_MS = 50;

// A job that has run for this long holds no other back, or one that hangs would stop the process.
const PATIENCE_MS = 30_000;
const POLL_MS = 20;

/** An attempt that runs alone. */
interface Solo {
	deliveries: number;
	phase: 'clearing' | 'ready' | 'running';
	/** When it was ready. */
	since?: number;
	timer?: NodeJS.Timeout;
}

const queues = new Set<Queue>();
/** The queues that have not yet had the chance to claim. */
const starting = new Set<Suspects>();
const claims = new Map<Suspects, Claim>();
let holder: Suspects | undefined;
/** The holder's. */
let solo: Solo | undefined;
/** The other jobs have their time after a solo. */
let resting = false;

function wakeAll(): void {
	for (const queue of queues) queueMicrotask(() => queue.wake());
}

/** One queue's part in that protocol. */
export class Suspects {
	/** It has the turn, and is not yet at step 4. */
	private running = false;
	private missed = false;
	private left = false;

	constructor(private readonly queue: Queue) {
		queues.add(queue);
		starting.add(this);
	}

	get skipped(): boolean {
		return this.running || claims.has(this);
	}

	/** It keeps its slots free until the other queues have claimed, for step 4, and for a solo. */
	get holdsBack(): boolean {
		if (solo && !(holder === this && this.wantsRead)) return true;
		return this.missed || (starting.size > 0 && claims.has(this));
	}

	/** It has to read even if no other job is waiting. */
	get wantsRead(): boolean {
		if (holder === this) return !this.running || solo?.phase === 'ready';
		return this.bestClaim()?.alone === false;
	}

	/** Must be followed by `afterRead`, and if that has delivered a suspect, by `settled`. */
	beforeRead(): SuspectMode {
		if (holder === this && solo?.phase === 'ready') {
			solo.phase = 'running';
			return solo.deliveries;
		}

		const claim = this.bestClaim();
		if (!claim || claim.alone) return this.skipped ? 0 : null;
		this.takeTurn();
		return claim.deliveries;
	}

	afterRead(mode: SuspectMode, delivered: boolean, claim?: Claim): void {
		if (mode && !delivered) {
			this.missed = true;
			setTimeout(() => this.settled(), MISSED_MS);
		}
		if (mode === null && !this.running) this.setClaim(claim);
		else Suspects.offerTurn();
	}

	/** A queue that is idle, or cannot read, must not hold up the others. */
	withdraw(mode: SuspectMode = null): void {
		if (mode) this.running = false;
		this.setClaim();
	}

	/** The server has the suspect's outcome. */
	settled(): void {
		this.running = this.missed = false;
		if (this.left) this.withdraw();
		else this.queue.wake();
	}

	/** The queue reads no more. */
	leave(): void {
		this.left = true;
		if (holder === this && solo && solo.phase !== 'running') this.running = false;
		this.withdraw();
	}

	/** It has left, and given up its jobs. */
	close(): void {
		queues.delete(this.queue);
		this.settled();
	}

	private setClaim(claim?: Claim): void {
		starting.delete(this);
		if (claim && !this.left) claims.set(this, claim);
		else claims.delete(this);
		if (holder === this && !this.running) {
			holder = undefined;
			Suspects.endSolo();
		}
		Suspects.offerTurn();
	}

	/** Its claim, if it may take the turn. */
	private bestClaim(): Claim | undefined {
		const mine = claims.get(this);

		if (!mine || holder || starting.size > 0) return undefined;
		return [...claims].some(([other, { deliveries }]) =>
			deliveries < mine.deliveries && other.queue.hasFreeSlot()) ? undefined : mine;
	}

	private takeTurn(): void {
		claims.delete(this);
		holder = this; // eslint-disable-line @typescript-eslint/no-this-alias
		this.running = true;
	}

	private beginSolo({ deliveries }: Claim): void {
		const mine: Solo = solo = { deliveries, phase: 'clearing' };
		const poll = (): void => {
			const now = performance.now();

			if ([...queues].some((queue) => now - queue.newestStart() < PATIENCE_MS)) {
				mine.timer = setTimeout(poll, POLL_MS);
				return;
			}
			mine.phase = 'ready';
			mine.since = now;
			mine.timer = setTimeout(() => {
				if (mine.phase === 'ready') this.withdraw(deliveries); // all its slots hang
				else Suspects.endSolo();
			}, PATIENCE_MS);
			this.queue.wake();
		};

		this.takeTurn();
		mine.timer = setTimeout(poll);
	}

	private static endSolo(): void {
		if (!solo) return;
		const now = performance.now();

		clearTimeout(solo.timer);
		resting = true;
		setTimeout(() => {
			resting = false;
			Suspects.offerTurn();
		}, now - (solo.since ?? now)).unref();
		solo = undefined;
		wakeAll();
	}

	private static offerTurn(): void {
		if (starting.size > 0) return;
		for (const [claimant, claim] of claims) {
			if (claim.alone && !resting && claimant.bestClaim()) claimant.beginSolo(claim);
			queueMicrotask(() => claimant.queue.wake());
		}
	}
}
