"""Handlers that run outside a transaction.

One loop sends outcomes, heartbeats and reads in turn, so a read never overtakes the outcome of the
same entry.  A second connection waits for entries.
"""

import asyncio
import time
from dataclasses import dataclass, field

from ._group import DONE, UNFINISHED, Entry, Outcome
from ._job import Cancellation, StartupError
from ._link import Link
from ._runner import Report, Runner, Subscription
from ._threads import Threads

# Heartbeats also look for a change of the visibility timeout.
MAX_HEARTBEAT_SECONDS = 5


@dataclass
class Lease:
    """A job from its delivery until the server has its outcome."""

    renewed: float      # the visibility timeout began no earlier than this
    cancelled: Cancellation = field(default_factory=Cancellation)
    task: "asyncio.Task[None] | None" = None
    outcome: Outcome | None = None


class ExternalRunner(Runner):
    def __init__(self, conninfo: str, subscription: Subscription, report: Report) -> None:
        super().__init__(conninfo, subscription, report)
        self.db = Link(conninfo)
        self.threads = Threads(subscription.concurrency)
        self.leases: dict[str, Lease] = {}
        self.timeout = 0.0
        self.heartbeat_due = False
        # False after a read has failed, so that it cannot keep rolling acknowledgements back.
        self.reads_work = True
        self.abandoned = False
        self.changed = asyncio.Event()

    async def open(self) -> None:
        await super().open()
        self.timeout = await self.group.timeout(self.waiter)
        if not self.timeout:
            raise StartupError(
                f"{self.group} has no visibility timeout, so the jobs of a crashed worker would "
                "never be retried; pass policy={'retry': '1 minute'}")

    async def work(self) -> None:
        ticking = asyncio.create_task(self.tick())
        try:
            await self.repeat(self.db, self.step, lambda: self.stopping and not self.leases)
        finally:
            ticking.cancel()
            self.abandon()
            self.threads.close()

    def wake(self) -> None:
        self.changed.set()

    def abandon(self) -> bool:
        self.abandoned = True
        for lease in self.leases.values():
            self.cancel(lease)
            lease.outcome = lease.outcome or UNFINISHED
        self.wake()
        return True

    def cancel(self, lease: Lease) -> None:
        """A thread cannot be cancelled, so its job keeps the slot until the handler returns."""
        if lease.outcome is None and not lease.cancelled.is_set():
            lease.cancelled.set()
            if self.is_async and lease.task:
                # Not at once: a task that has not begun would end without an outcome.
                asyncio.get_running_loop().call_soon(lease.task.cancel)

    async def tick(self) -> None:
        """Asks for heartbeats.  If the last is still outstanding, others may take the jobs over."""
        while True:
            await asyncio.sleep(min(self.timeout / 3, MAX_HEARTBEAT_SECONDS))
            for lease in self.leases.values():
                if self.heartbeat_due and time.monotonic() - lease.renewed >= self.timeout:
                    self.cancel(lease)
            self.heartbeat_due = bool(self.leases)
            self.wake()

    def may_read(self) -> bool:
        return not self.stopping and not self.wanted.is_set()

    async def step(self) -> None:
        """With a backlog, one statement acknowledges the finished jobs and refills their slots."""
        self.changed.clear()
        finished: dict[Outcome, list[str]] = {}     # jobs that ended alike share a statement
        for id, lease in self.leases.items():
            if lease.outcome:
                finished.setdefault(lease.outcome, []).append(id)
        done = finished.pop(DONE, [])
        for outcome, ids in finished.items():
            await self.settle(ids, outcome)

        if done and self.may_read() and self.reads_work and not self.heartbeat_due:
            await self.fill(done)
        else:
            await self.settle(done, DONE)
            if self.heartbeat_due:
                await self.heartbeat()
            if self.may_read():
                await self.fill([])
        if self.leases or not self.stopping:
            await self.changed.wait()

    async def settle(self, ids: list[str], outcome: Outcome) -> None:
        if ids:
            await self.group.settle(self.db, ids, outcome)
        for id in ids:
            del self.leases[id]

    async def heartbeat(self) -> None:
        if self.leases:
            now = time.monotonic()
            lost = await self.group.extend(self.db, list(self.leases))
            for id, lease in self.leases.items():
                if id in lost:
                    self.cancel(lease)
                else:
                    lease.renewed = now
            self.timeout = await self.group.timeout(self.db) or self.timeout
        self.heartbeat_due = False

    async def fill(self, done: list[str]) -> None:
        """Reads no more entries than can start at once: the rest would time out unstarted."""
        count = self.subscription.concurrency - len(self.leases) + len(done)
        if count == 0:
            return
        now = time.monotonic()
        self.reads_work = False
        entries = await self.group.read(self.db, "xreadgroup", count, done)
        self.reads_work = True

        for id in done:
            del self.leases[id]
        for entry in entries:
            if entry.id not in self.leases:     # or it timed out in an outage, and came back
                self.start(entry, Lease(now))

        # With order_key or max_active, the committed acknowledgement may have freed more entries.
        if len(entries) < count and not done:
            self.wanted.set()
        elif len(self.leases) < self.subscription.concurrency:
            self.wake()

    def start(self, entry: Entry, lease: Lease) -> None:
        self.leases[entry.id] = lease
        if self.abandoned:
            lease.outcome = UNFINISHED
            self.wake()
        else:
            lease.task = asyncio.create_task(self.handle(entry, lease))

    async def handle(self, entry: Entry, lease: Lease) -> None:
        try:
            await self.call(entry, lease.cancelled, self.threads)
            if lease.cancelled.is_set() and lease.cancelled.watched:    # it may be half done
                raise RuntimeError(f"the worker has lost job {entry.id}")
            lease.outcome = lease.outcome or DONE
        except (Exception, asyncio.CancelledError) as error:
            self.fail(entry, lease, error)
        finally:
            self.wake()

    def fail(self, entry: Entry, lease: Lease, error: BaseException) -> None:
        if lease.outcome is None:
            lease.outcome = self.group.failure(entry, error)
            self.report(self.group, error, entry.id)
