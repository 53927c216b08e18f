"""Each slot reads, handles and acknowledges a batch in one transaction."""

import asyncio

from ._group import UNFINISHED, Entry
from ._job import Cancellation
from ._link import Link
from ._runner import Report, Runner, Subscription
from ._threads import Threads

# The server then notices a dropped connection during a handler's statement, too.
BEGIN = "BEGIN; SET LOCAL client_connection_check_interval = '1s'"

# A handler's COMMIT would acknowledge jobs that have not run.  It has to evaluate this cursor
# first, and fails with the name of the setting.
FORBID_COMMIT = """DECLARE stream_guard CURSOR WITH HOLD
    FOR SELECT current_setting('a job handler must not COMMIT')"""
COMMIT = "CLOSE stream_guard; COMMIT"

# Fails for a deferred constraint, and if the handler has swallowed an SQL error.  Before another
# job, a rollback defers the constraints again.
CHECK_LAST = "SET CONSTRAINTS ALL IMMEDIATE; RELEASE stream_job"
CHECK = """SAVEPOINT stream_check; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK TO stream_check;
    RELEASE stream_job"""


def is_cancelled() -> bool:
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


class TransactionalRunner(Runner):
    def __init__(self, conninfo: str, subscription: Subscription, report: Report) -> None:
        super().__init__(conninfo, subscription, report)
        self.resumed = asyncio.Event()

    async def work(self) -> None:
        async with asyncio.TaskGroup() as slots:
            for _ in range(self.subscription.concurrency):
                slots.create_task(self.run_slot())

    def wake(self) -> None:
        self.resumed.set()
        self.resumed.clear()

    async def run_slot(self) -> None:
        thread = Threads(1)
        db = Link(self.conninfo, None if self.is_async else thread)
        try:
            await self.repeat(db, lambda: self.consume(db, thread), lambda: self.stopping)
        finally:
            thread.close()

    async def consume(self, db: Link, thread: Threads) -> None:
        await db.query(BEGIN)
        entries = await self.group.read(db, "xconsume", self.subscription.batch)
        for i, entry in enumerate(entries):
            if i > 0 and self.stopping:
                await self.group.settle(db, [rest.id for rest in entries[i:]], UNFINISHED)
                break
            await db.query(f"{FORBID_COMMIT if i == 0 else ''}; SAVEPOINT stream_job")
            await self.handle(db, thread, entry, CHECK_LAST if entry is entries[-1] else CHECK)
        await db.query(COMMIT if entries else "COMMIT", timeout=None)

        if not entries and not self.stopping:
            self.wanted.set()
            await self.resumed.wait()

    async def handle(self, db: Link, thread: Threads, entry: Entry, check: str) -> None:
        cancelled = Cancellation()
        try:
            await self.call(entry, cancelled, thread, db.connection)
            if is_cancelled():      # the handler has swallowed that, and may be half done
                raise asyncio.CancelledError
            await db.query(check, timeout=None)
        except (Exception, asyncio.CancelledError) as error:
            if is_cancelled():      # and not just a task that the handler awaited
                cancelled.set()
                raise asyncio.CancelledError from error
            self.report(self.group, error, entry.id)
            await db.query("ROLLBACK TO stream_job; RELEASE stream_job")
            await self.group.settle(db, [entry.id], self.group.failure(entry, error))
