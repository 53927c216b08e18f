// A suspect is a job that was interrupted twice in a row, or in its last attempt; xtake sets those
// apart.  Two that ran side by side would die together every time, so the process runs one at a
// time, whatever their queues.
//
// 1. An ordinary read stops at suspects and reports their fewest deliveries: the queue's claim.
//    From then on the queue skips suspects.
// 2. Once every queue has made its first read, the smallest claim gets the turn.  A job that keeps
//    crashing thus cannot stay ahead of its victims.
// 3. The holder reads one suspect.  After the outcome, an ordinary read renews its claim.
// 4. That ends the turn, as does its time limit.
//
// Another crash in its last attempt kills a suspect, so during that turn no other read starts, and
// the holder first waits for the running jobs.  Afterwards the others get as much time as it took.

/** The argument `suspects` of xtake: null reports them, 0 skips them, and more takes one. */
export interface Plan {
	suspects: number | null;
}

/** What xtake reports of the next suspect. */
export interface Claim {
	deliveries: number;
	alone: boolean;
}

export interface Queue {
	/** When the newest of its running reads and jobs began, or -Infinity. */
	newestStart(): number;
	wake(): void;
	/** Makes it read, even if it expects no entries. */
	reread(): void;
}

// A job that has run for this long holds no other back, or one that hangs would stop the process.
const PATIENCE_MS = 30_000;
const POLL_MS = 20;

interface Turn {
	holder: Suspects;
	plan: Plan;
	alone: boolean;
	phase: 'clearing' | 'ready' | 'running' | 'renewing';
	/** When it was ready. */
	since?: number;
	timer?: NodeJS.Timeout;
}

const queues = new Set<Queue>();
/** The queues that have not yet had the chance to claim. */
const starting = new Set<Suspects>();
const claims = new Map<Suspects, Claim>();
let turn: Turn | undefined;
/** The other jobs have their time after a last attempt. */
let resting = false;

function wakeAll(): void {
	for (const queue of queues) queueMicrotask(() => queue.wake());
}

function offerTurn(): void {
	if (turn || starting.size > 0 || claims.size === 0) return;
	const [holder, { deliveries, alone }] = [...claims].reduce((best, next) =>
		next[1].deliveries < best[1].deliveries ? next : best);

	if (!(alone && resting)) {
		turn = { holder, plan: { suspects: deliveries }, alone, phase: 'clearing' };
		clear(turn);
	}
	wakeAll();
}

/** Waits for the running jobs if the suspect must be alone, and starts the time limit. */
function clear(mine: Turn): void {
	const now = performance.now();

	if (mine.alone && [...queues].some((queue) => now - queue.newestStart() < PATIENCE_MS)) {
		mine.timer = setTimeout(clear, POLL_MS, mine);
		return;
	}
	mine.phase = 'ready';
	mine.since = now;
	mine.timer = setTimeout(() => {
		mine.holder.withdraw(mine.plan);
		mine.holder.queue.reread();
	}, PATIENCE_MS);
	queueMicrotask(() => mine.holder.queue.wake());
}

function endTurn({ alone, since, timer }: Turn): void {
	clearTimeout(timer);
	turn = undefined;
	if (!alone) return;
	resting = true;
	setTimeout(() => {
		resting = false;
		offerTurn();
	}, since ? performance.now() - since : 0).unref();
	wakeAll();
}

/** One queue's part in that protocol. */
export class Suspects {
	private left = false;

	constructor(readonly queue: Queue) {
		queues.add(queue);
		starting.add(this);
	}

	private get turn(): Turn | undefined {
		return turn?.holder === this ? turn : undefined;
	}

	get skipped(): boolean {
		return Boolean(this.turn) || claims.has(this);
	}

	/** It keeps its slots free until the other queues have claimed, and during a last attempt. */
	get holdsBack(): boolean {
		return !this.wantsRead && (Boolean(turn?.alone) || (starting.size > 0 && claims.has(this)));
	}

	/** It has to read even if no other job is waiting. */
	get wantsRead(): boolean {
		return this.turn?.phase === 'ready' || this.turn?.phase === 'renewing';
	}

	/** For a read that is about to be sent.  `afterRead` and `settled`, or `withdraw`, follow. */
	plan(): Plan {
		if (this.turn?.phase === 'ready') {
			this.turn.phase = 'running';
			return this.turn.plan;
		}
		return { suspects: this.skipped && !this.wantsRead ? 0 : null };
	}

	afterRead(plan: Plan, claim?: Claim): void {
		if (plan.suspects === null) this.setClaim(claim, this.turn?.phase === 'renewing');
	}

	/** The server has the outcomes of that read's jobs, or there were none. */
	settled(plan: Plan): void {
		if (turn?.plan !== plan) return;
		turn.phase = 'renewing';
		if (this.left) this.withdraw();
		else this.queue.wake();
	}

	/** A queue that is idle or cannot read holds up no other.  A running suspect keeps its turn. */
	withdraw(plan?: Plan): void {
		this.setClaim(undefined, turn?.phase !== 'running' || turn.plan === plan);
	}

	/** The queue reads no more. */
	leave(): void {
		this.left = true;
		this.withdraw();
	}

	/** It has left, and given up its jobs. */
	close(): void {
		queues.delete(this.queue);
		this.setClaim(undefined, true);
	}

	private setClaim(claim: Claim | undefined, endsTurn: boolean): void {
		if (starting.delete(this) && starting.size === 0) wakeAll();
		if (claim && !this.left) claims.set(this, claim);
		else claims.delete(this);
		if (this.turn && endsTurn) endTurn(this.turn);
		offerTurn();
	}
}
