"""One connection waits for all idle queues.

A wait cannot take another queue.  So xwake, on another connection, ends it, and the next has both.
"""

import asyncio
import contextlib
import secrets
import time
from typing import Callable, NamedTuple

import psycopg

from ._connections import back_off
from ._group import Group, names_of
from ._link import NoAnswer
from ._reports import Reporter
from ._sessions import BLOCKED_SECONDS, Sessions

MAX_GROUPS = 10_000
ANSWER_SECONDS = 20

# A woken queue is usually back this soon, and then needs no xwake.
RETURN_SECONDS = 0.01


class Watch(NamedTuple):
    wake: Callable[[], None]
    skip_suspects: bool


class Waiter:
    def __init__(self, sessions: Sessions, report: Reporter) -> None:
        self.sessions = sessions
        self.connections = sessions.connections
        self.report = report
        self.idle: dict[Group, Watch] = {}
        self.current: dict[Group, Watch] = {}       # what the server is waiting for
        self.away: set[Group] = set()               # woken by the last wait, and yet to read
        self.changed = asyncio.Event()

    def watch(self, group: Group, watch: Watch) -> None:
        """Calls watch.wake once, when the group may have an entry."""
        self.idle[group] = watch
        self.away.discard(group)
        if self.current.get(group) != watch:
            self.changed.set()

    async def run(self) -> None:
        failures, reported = 0, None
        while True:
            await self.gather()
            try:
                ready = await self.wait()
            except Exception as error:
                if str(error) != reported:
                    self.report("the wait for jobs", error)
                reported = str(error)
                await back_off(failures := failures + 1)
                continue
            failures, reported = 0, None
            self.away = {group for group in ready if group in self.idle}
            for group in list(self.away):
                self.idle.pop(group).wake()

    async def gather(self) -> None:
        """A worker that is behind with its reads stays out of the wait.

        It would be late for further jobs too, which would then wake all other workers, and make
        those late.
        """
        end = time.monotonic() + BLOCKED_SECONDS
        await self.await_returns()
        while self.away and self.sessions.reading and time.monotonic() < end:
            await self.await_returns()
        self.away.clear()
        while not self.idle:
            self.changed.clear()
            await self.changed.wait()

    async def await_returns(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(RETURN_SECONDS):
                while self.away:
                    self.changed.clear()
                    await self.changed.wait()

    async def wait(self) -> list[Group]:
        """Takes no entry and holds no snapshot, so its connection can be dropped at any moment."""
        self.current = dict(self.idle)
        self.changed.clear()
        groups, token = list(self.current), secrets.randbits(62) + 1
        ending = asyncio.create_task(self.end_on_change(groups[0], token))
        try:
            async with self.connections.own() as db:
                try:
                    skips = [watch.skip_suspects for watch in self.current.values()]
                    rows = await db.query("CALL stream.xwaitgroup_many(%s, %s, '5s', %s, %s, %s)",
                                          (*names_of(groups), skips, token), ANSWER_SECONDS)
                    return [groups[position - 1] for position in rows[0][0]]
                except psycopg.errors.QueryCanceled:
                    return groups       # a short statement_timeout
        finally:
            self.current = {}
            ending.cancel()

    async def end_on_change(self, group: Group, token: int) -> None:
        await self.changed.wait()
        pause = 0.005
        while not await asyncio.shield(self.wake(group, token)):
            await asyncio.sleep(pause)      # the wait has not begun
            pause *= 2

    async def wake(self, group: Group, token: int) -> bool:
        """After an error the wait ends by itself.  It would report any but a silent connection."""
        try:
            async with self.connections.shared() as db:
                rows = await db.query("SELECT stream.xwake(%s, %s, %s)", (*group.me[:2], token))
                return bool(rows[0][0])
        except psycopg.Error as error:
            if isinstance(error, NoAnswer):
                self.report("the wait for jobs", error)
        return False
