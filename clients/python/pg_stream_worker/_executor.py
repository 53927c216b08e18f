"""The default executor of run()'s event loop, which serves asyncio.to_thread.

Cancelling a handler does not end its call in a thread.  The standard executor would not tell the
worker of such calls, and would wait for them at the end of the loop and of the process.
"""

import concurrent.futures
import contextvars
import os
from typing import Any, Callable, TypeVar

from ._threads import Threads

T = TypeVar("T")
Calls = set[concurrent.futures.Future[Any]]

MOST_THREADS = min(32, (os.cpu_count() or 1) + 4)       # as in the standard executor
SHUTDOWN_SECONDS = 2

# The calls of the current handler that are running or waiting for a thread.
offloaded: contextvars.ContextVar[Calls] = contextvars.ContextVar("offloaded")


class Executor(concurrent.futures.ThreadPoolExecutor):
    """It only inherits because asyncio accepts no other class."""

    def __init__(self) -> None:
        super().__init__()
        self.threads = Threads(MOST_THREADS)
        self.calls = Calls()

    def submit(self, function: Callable[..., T], /, *arguments: Any,
               **keywords: Any) -> concurrent.futures.Future[T]:
        def run() -> None:
            try:
                if future.set_running_or_notify_cancel():
                    future.set_result(function(*arguments, **keywords))
            except BaseException as error:
                future.set_exception(error)
            finally:
                for calls in registers:
                    calls.discard(future)

        future: concurrent.futures.Future[T] = concurrent.futures.Future()
        registers = self.calls, offloaded.get(self.calls)
        for calls in registers:
            calls.add(future)
        self.threads.submit(run, contextvars.Context())
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self.threads.close()
        if wait:
            concurrent.futures.wait(self.calls.copy(), SHUTDOWN_SECONDS)
