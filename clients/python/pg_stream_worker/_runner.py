"""What the two modes share: calling the handler, retrying after errors, and stopping."""

import asyncio
import functools
import inspect
import random
from dataclasses import dataclass
from typing import Any, Awaitable, Callable, Mapping

from ._group import Entry, Group
from ._job import AsyncJob, Cancellation, Job
from ._link import Link
from ._threads import Threads

FIRST_RETRY_SECONDS = 0.05
LAST_RETRY_SECONDS = 1.0

Report = Callable[[Group, BaseException, str | None], None]


@dataclass(frozen=True)
class Subscription:
    stream: str
    group: str
    handler: Callable[[Any], Any]
    concurrency: int
    transactional: bool
    batch: int
    policy: Mapping[str, Any] | None


class Runner:
    def __init__(self, conninfo: str, subscription: Subscription, report: Report) -> None:
        self.conninfo = conninfo
        self.subscription = subscription
        self.group = Group(subscription.stream, subscription.group)
        self.report = report
        self.is_async = inspect.iscoroutinefunction(subscription.handler)
        self.stopping = False                   # no more jobs are started
        self.waiter = Link(conninfo)            # one connection waits for all slots
        self.wanted = asyncio.Event()           # set while it does

    async def open(self) -> None:
        """Raises if the group does not suit this mode."""
        await self.group.open(self.waiter, self.subscription.transactional,
                              self.subscription.policy)

    async def run(self) -> None:
        """Returns once the worker is stopping and its jobs are settled."""
        waiting = asyncio.create_task(self.repeat(self.waiter, self.wait, lambda: False))
        try:
            await self.work()
        finally:
            waiting.cancel()
            await asyncio.wait([waiting])

    async def work(self) -> None:
        raise NotImplementedError

    def wake(self) -> None:
        """There may be entries, or the worker is stopping."""
        raise NotImplementedError

    def abandon(self) -> bool:
        """Gives up on the running jobs.  Returns whether run() is going to release them."""
        return False

    def drain(self) -> None:
        self.stopping = True
        self.wake()

    async def wait(self) -> None:
        await self.wanted.wait()
        await self.group.wait(self.waiter)
        self.wanted.clear()
        self.wake()

    async def repeat(self, db: Link, step: Callable[[], Awaitable[None]],
                     done: Callable[[], bool]) -> None:
        """After an error, it reconnects with backoff: db may lead to a demoted server."""
        delay = FIRST_RETRY_SECONDS
        try:
            while not done():
                try:
                    await step()
                    delay = FIRST_RETRY_SECONDS
                except Exception as error:
                    db.drop()
                    self.report(self.group, error, None)
                    await asyncio.sleep(delay * random.uniform(0.5, 1))
                    delay = min(delay * 2, LAST_RETRY_SECONDS)
        finally:
            db.drop()

    async def call(self, entry: Entry, cancelled: Cancellation, threads: Threads,
                   db: Any = None) -> None:
        handler = self.subscription.handler
        if self.is_async:
            cancelled.watched = True
            await handler(AsyncJob(entry.id, entry.payload, entry.attempt, cancelled, db))
            return
        job = Job(entry.id, entry.payload, entry.attempt, cancelled, db)
        result = await threads.call(functools.partial(handler, job))
        if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
            raise TypeError(f"the handler returned a {type(result).__name__} instead of running; "
                            "define it with def or async def, and without yield")
