// A serialization failure costs no attempt, so a job that always has one would keep its place at
// the head of the queue, and never die.

const RETRIES_AT_ONCE = 4;
const FIRST_DELAY_MS = 50;
const LAST_DELAY_MS = 1000;
const PER_ATTEMPT = 20;

// Another worker may be the one that finishes a job.
const MOST_JOBS = 10_000;

/** Counts each job's consecutive serialization failures. */
export class Conflicts {
	/** The job that has failed last comes last. */
	private readonly counts = new Map<string, number>();

	/** Returns for how many ms the job must let others pass, or undefined if its attempt fails. */
	add(id: string): number | undefined {
		const count = (this.counts.get(id) ?? 0) + 1;

		this.forget(id);
		if (count === PER_ATTEMPT) return undefined;
		this.counts.set(id, count);
		if (this.counts.size > MOST_JOBS) this.forget(this.counts.keys().next().value ?? id);
		if (count <= RETRIES_AT_ONCE) return 0;
		return Math.min(FIRST_DELAY_MS * 2 ** (count - RETRIES_AT_ONCE - 1), LAST_DELAY_MS);
	}

	forget(id: string): void {
		this.counts.delete(id);
	}
}
