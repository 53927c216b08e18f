"""Handlers that get the jobs of one read in one call.

The jobs of a call share one lease, and so its timeout, signal and outcome.  The server finds a bad
job among them, by delivering fewer at a time after each failure.
"""

from typing import Any

from ._external import ExternalRunner, Lease
from ._group import Entry, Outcome
from ._job import Attempt, BaseJob
from ._suspects import Plan


class Call(Attempt):
    def __init__(self) -> None:
        self.jobs: list[BaseJob[Any]] = []      # until the handler has them
        self.size = 0


class BatchRunner(ExternalRunner):
    def may_start(self) -> bool:
        calls = {lease.attempt for lease in self.slots.values()}
        return self.may_read() and len(calls) < self.subscription.concurrency

    def room(self, done: list[str]) -> int:
        return self.subscription.batch

    def begin(self, entries: list[Entry], plan: Plan, now: float) -> None:
        """A job whose payload cannot be parsed fails alone.  The first other one names the call."""
        call, lease = Call(), None
        for entry in entries:
            try:
                call.jobs.append(self.job(entry, call, None))
            except Exception as error:
                alone = self.slots[entry.id] = Lease(entry, plan, now, now)
                self.returned(alone, error)
            else:
                lease = self.slots[entry.id] = lease or Lease(entry, plan, now, now, call)
        call.size = len(call.jobs)
        if lease:
            self.launch(lease)

    def argument(self, entry: Entry, attempt: Attempt, db: Any) -> Any:
        """The jobs refer to their call, so it gives them up: a cycle would keep their payloads."""
        assert isinstance(attempt, Call)
        jobs, attempt.jobs = attempt.jobs, []
        return jobs

    def failure(self, entry: Entry, attempt: Attempt, error: BaseException) -> Outcome:
        """Fatal does not say which of several jobs is hopeless."""
        outcome = super().failure(entry, attempt, error)
        if outcome.mode == "FATAL" and isinstance(attempt, Call) and attempt.size > 1:
            return outcome._replace(mode="FAIL")
        return outcome
