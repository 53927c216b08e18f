"""Counts each job's serialization failures.

They cost no attempt, so a job that always has one would keep its place at the head of the queue
for ever.
"""

RETRIES_AT_ONCE = 4
LAST_DELAY = 60

# Finished jobs are never removed, since another worker may be the one that finishes them.
MOST_JOBS = 10_000


class Conflicts:
    def __init__(self) -> None:
        self.counts: dict[str, int] = {}    # the job that has failed last comes last

    def add(self, id: str) -> int:
        """Returns for how many seconds the job must let others pass."""
        count = self.counts[id] = self.counts.pop(id, 0) + 1
        if len(self.counts) > MOST_JOBS:
            del self.counts[next(iter(self.counts))]
        return 0 if count <= RETRIES_AT_ONCE else min(1 << count - RETRIES_AT_ONCE - 1, LAST_DELAY)
