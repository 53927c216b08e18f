// A suspect is a job whose last attempt ended without an outcome, as a crash does.
// Two that ran side by side would die together at every attempt.  So the process runs one at a
// time, whatever their queues, and the one with the fewest deliveries first: a job that keeps
// crashing then cannot stay ahead of its victims.
//
// 1. An ordinary read stops at suspects and reports their fewest deliveries: the queue's claim.
// 2. The best claimant with a free slot takes the turn, and reads one suspect.
// 3. Until that has its outcome, the holder and all claimants skip suspects.
// 4. The holder makes an ordinary read again, to renew its claim, and gives up the turn.

/** The argument `suspects` of xtake: null reports them, 0 skips them, and more takes one. */
export type SuspectMode = number | null;

// A suspect that is reported but not delivered must not keep the worker spinning.
const MISSED_MS = 50;

/** The queues that have not yet had the chance to claim. */
const starting = new Set<Suspects>();
const claims = new Map<Suspects, number>();
let holder: Suspects | undefined;

/** One queue's part in that protocol. */
export class Suspects {
	private running = false;
	private missed = false;
	private left = false;

	constructor(private readonly hasFreeSlot: () => boolean, private readonly wake: () => void) {
		starting.add(this);
	}

	get skipped(): boolean {
		return this.running || claims.has(this);
	}

	/** It keeps its slots free until the other queues have claimed, and for step 4. */
	get holdsBack(): boolean {
		return this.missed || (starting.size > 0 && claims.has(this));
	}

	/** It has to read even if no other job is waiting. */
	get wantsRead(): boolean {
		return holder === this ? !this.running : this.mayTakeTurn();
	}

	/** Must be followed by `afterRead`, and if that has delivered a suspect, by `settled`. */
	beforeRead(): SuspectMode {
		if (!this.mayTakeTurn()) return this.skipped ? 0 : null;

		const claim = claims.get(this) ?? null;
		claims.delete(this);
		holder = this; // eslint-disable-line @typescript-eslint/no-this-alias
		this.running = true;
		return claim;
	}

	afterRead(mode: SuspectMode, delivered: boolean, claim: number): void {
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
		this.setClaim(0);
	}

	settled(): void {
		this.running = this.missed = false;
		if (this.left) this.withdraw();
		else this.wake();
	}

	/** The queue reads no more. */
	leave(): void {
		this.left = true;
		this.withdraw();
	}

	private setClaim(claim: number): void {
		starting.delete(this);
		if (claim > 0 && !this.left) claims.set(this, claim);
		else claims.delete(this);
		if (holder === this && !this.running) holder = undefined;
		Suspects.offerTurn();
	}

	private mayTakeTurn(): boolean {
		const mine = claims.get(this);

		return mine !== undefined && !holder && starting.size === 0 &&
			![...claims].some(([other, claim]) => claim < mine && other.hasFreeSlot());
	}

	private static offerTurn(): void {
		if (starting.size > 0) return;
		for (const claimant of claims.keys()) queueMicrotask(claimant.wake);
	}
}
