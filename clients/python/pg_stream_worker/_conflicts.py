"""Counts each job's consecutive serialization failures.

They cost no attempt, so a job that always has one would keep its place at the head of the queue,
and never die.
"""

RETRIES_AT_ONCE = 4
FIRST_DELAY = 0.05
LAST_DELAY = 1.0
PER_ATTEMPT = 20

# Another worker may be the one that finishes a job.
MOST_JOBS = 10_000


class Conflicts:
    def __init__(self) -> None:
        self.counts: dict[str, int] = {}    # the job that has failed last comes last

    def add(self, id: str) -> float | None:
        """Returns for how many seconds the job must let others pass; None if its attempt fails."""
        count = self.counts.pop(id, 0) + 1
        if count == PER_ATTEMPT:
            return None
        self.counts[id] = count
        if len(self.counts) > MOST_JOBS:
            self.forget(next(iter(self.counts)))
        if count <= RETRIES_AT_ONCE:
            return 0
        return min(FIRST_DELAY * (1 << count - RETRIES_AT_ONCE - 1), LAST_DELAY)

    def forget(self, id: str) -> None:
        self.counts.pop(id, None)
