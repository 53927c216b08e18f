// A serialization failure costs no attempt, so a job that always has one would keep its place at
// the head of the queue for ever.

const RETRIES_AT_ONCE = 4;
const FIRST_DELAY_MS = 1000;
const LAST_DELAY_MS = 60_000;

// Finished jobs are never removed, since another worker may be the one that finishes them.
const MOST_JOBS = 10_000;

/** Counts each job's serialization failures. */
export class Conflicts {
	/** The job that has failed last comes last. */
	private readonly counts = new Map<string, number>();

	/** Returns for how many milliseconds the job must let others pass. */
	add(id: string): number {
		const count = (this.counts.get(id) ?? 0) + 1;

		this.counts.delete(id);
		this.counts.set(id, count);
		if (this.counts.size > MOST_JOBS) this.counts.delete(this.counts.keys().next().value ?? id);
		if (count <= RETRIES_AT_ONCE) return 0;
		return Math.min(FIRST_DELAY_MS * 2 ** (count - RETRIES_AT_ONCE - 1), LAST_DELAY_MS);
	}
}
