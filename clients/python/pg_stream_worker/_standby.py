"""An overdue statement is given up only once the server says that no commit awaits a standby.

Such a commit outlives its client, and takes effect.  Giving its statement up would cost the server
a connection, and the jobs that it has read an attempt.

While the server cannot be asked, the statement waits too: waiting commits may have filled the
server or its pooler, and a new connection would get no further than the question does.
"""

import asyncio
from typing import Callable

import psycopg

from ._link import Link

# It names no process, so it also works behind a pooler.
FIND_WAITING = """SET LOCAL ROLE NONE; SELECT 1 FROM pg_stat_activity
    WHERE wait_event = 'SyncRep' AND query_start < now() - interval '1s' LIMIT 1"""

# Follows each question, so that statements can finish if the standby has just returned.
PAUSE_SECONDS = 3

WAITING = "commits are waiting for a synchronous standby, and so is the worker"
UNKNOWN = "no answer from the server, nor on a new connection; the worker keeps waiting"

Report = Callable[[str, Exception], None]


class StandbyWait:
    def __init__(self, link: Link, report: Report) -> None:
        self.link = link        # its own, since the shared ones may all be waiting
        self.report = report
        self.question: asyncio.Task[str | None] | None = None
        self.overdue = 0
        self.reported = False

    async def outlast(self, has_ended: Callable[[], bool]) -> None:
        """Returns when an overdue statement has ended, or has no more reason to wait."""
        if not self.overdue:
            self.reported = False
        self.overdue += 1
        try:
            while True:
                if not self.question or self.question.done():
                    self.question = asyncio.create_task(self.ask())
                if not (reason := await self.question) or has_ended():
                    return
                if not self.reported:
                    self.report("an overdue statement", psycopg.OperationalError(reason))
                self.reported = True
        finally:
            self.overdue -= 1

    async def ask(self) -> str | None:
        """Returns the reason to go on waiting, if there is one."""
        try:
            reason = WAITING if await self.link.query(FIND_WAITING) else None
        except psycopg.errors.InsufficientPrivilege:
            reason = None
        except psycopg.Error as error:
            reason = f"{UNKNOWN} ({error})"
        finally:
            self.link.drop()
        await asyncio.sleep(PAUSE_SECONDS)
        return reason

    def cancel(self) -> None:
        if self.question:
            self.question.cancel()
