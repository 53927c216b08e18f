"""Errors go to the program's callback, or else to the log."""

import asyncio
import contextvars
import inspect
import logging
import sys
from typing import Any, Awaitable, Callable

from ._calls import Caller, new_context
from ._errors import describe
from ._job import BaseJob

log = logging.getLogger("pg_stream_worker")


class Reporter:
    """A plain callback runs in the event loop, so that it can start a task there.

    Django refuses to use a database in that thread.  A callback that it has refused is called
    again in another thread, and from then on only there.
    """

    def __init__(self, on_error: Callable[..., object] | None) -> None:
        self.on_error = on_error
        self.caller = Caller()
        self.needs_thread = False
        self.pending: set[asyncio.Task[None]] = set()

    def __call__(self, source: object, error: BaseException, id: str | None = None,
                 job: BaseJob[Any] | None = None,
                 context: contextvars.Context | None = None) -> None:
        """context is that of the failed attempt, so that the report has its scope in Sentry."""
        def failed(callback_error: BaseException) -> None:
            for each in error, callback_error:
                own.copy().run(log_error, source, each, id)

        own = new_context() if context is None else context.copy()
        if self.on_error:
            arguments = error, id, *[job] * takes_job(self.on_error)
            self.follow(self.call(self.on_error, arguments, own), failed)
        else:
            own.run(log_error, source, error, id)

    async def call(self, callback: Callable[..., object], arguments: tuple[Any, ...],
                   context: contextvars.Context) -> None:
        """Needs a task of its own: before 3.7, asgiref keeps Django's state by task or thread."""
        if not self.needs_thread:
            try:
                result = self.caller.call_now(callback, *arguments, context=context)
            except Exception as error:
                if not is_refusal_of_django(error):
                    raise
                self.needs_thread = True
            else:
                await self.caller.finish(result, context)
                return
        await self.caller.call(callback, *arguments, context=context)

    def follow(self, call: Awaitable[object], failed: Callable[[BaseException], None]) -> None:
        """Lets a call go on in the background.  A worker that stops waits for it briefly."""
        async def run() -> None:
            try:
                await call
            except (Exception, asyncio.CancelledError) as error:
                failed(error)

        self.pending.add(task := asyncio.create_task(run()))
        task.add_done_callback(self.pending.discard)

    async def flush(self) -> None:
        while self.pending:
            await asyncio.wait(self.pending)

    def close(self) -> None:
        """An error whose callback is cut off goes to the log."""
        for task in self.pending:
            task.cancel()
        self.caller.close()


def is_refusal_of_django(error: Exception) -> bool:
    exceptions = sys.modules.get("django.core.exceptions")
    return isinstance(error, getattr(exceptions, "SynchronousOnlyOperation", ()))


def takes_job(callback: Callable[..., object]) -> bool:
    """A callback that can be called with two arguments gets two, whatever its others mean."""
    try:
        inspect.signature(callback, follow_wrapped=False).bind(None, None)
    except ValueError:      # a built-in function may have no signature
        return False
    except TypeError:
        return True
    return False


def log_error(source: object, error: BaseException, id: str | None) -> None:
    if id:
        try:
            log.error("%s, job %s failed", source, id, exc_info=error)
        except Exception:       # its traceback cannot be formatted
            log.error("%s, job %s failed: %s", source, id, describe(error))
    else:
        log.error("%s: %s", source, error)
