"""The worker: registration, startup and shutdown."""

import asyncio
import contextlib
import logging
import signal
import threading
from typing import Any, Callable, Mapping, TypeVar

import psycopg

from ._external import ExternalRunner
from ._group import Group
from ._job import StartupError
from ._runner import Runner, Subscription
from ._transactional import TransactionalRunner

# Kubernetes kills a process 30 seconds after SIGTERM.
STOP_TIMEOUT = 25.0
RELEASE_TIMEOUT = 2.0

Handler = TypeVar("Handler", bound=Callable[[Any], Any])
OnError = Callable[[BaseException, str | None], object]

log = logging.getLogger("pg_stream_worker")


class Worker:
    """Runs handlers: plain functions in threads, and coroutine functions in the event loop.

    on_error is called with a handler's exception and its job's id, or with an error of the worker
    itself and None.  By default they are logged.
    """

    def __init__(self, conninfo: str = "", *, stop_timeout: float = STOP_TIMEOUT,
                 on_error: OnError | None = None) -> None:
        self._conninfo = conninfo
        self._stop_timeout = stop_timeout
        self._on_error = on_error
        self._subscriptions: list[Subscription] = []
        self._stopping = asyncio.Event()
        self._stop_requested = False
        self._loop: asyncio.AbstractEventLoop | None = None

    def handler(self, stream: str, group: str, *, concurrency: int = 1,
                transactional: bool = False, batch: int = 1,
                policy: Mapping[str, Any] | None = None) -> Callable[[Handler], Handler]:
        """Registers a function for the group's jobs.  Returning acknowledges, and raising retries.

        transactional commits its writes on job.db and the acknowledgement together, for batch
        jobs at a time.  policy has the options of xgroup_declare; without it, the group must exist.
        """
        for name, value in ("concurrency", concurrency), ("batch", batch):
            if not isinstance(value, int) or value < 1:
                raise ValueError(f"{name} must be a positive integer")
        if batch > 1 and not transactional:
            raise ValueError("batch needs transactional=True")

        def register(function: Handler) -> Handler:
            if self._loop:
                raise RuntimeError("handlers must be registered before the worker starts")
            self._subscriptions.append(
                Subscription(stream, group, function, concurrency, transactional, batch, policy))
            return function

        return register

    def run(self) -> None:
        """Works until stop() or, in the main thread, until SIGTERM or SIGINT."""
        async def main() -> None:
            if threading.current_thread() is threading.main_thread():
                for number in signal.SIGTERM, signal.SIGINT:
                    asyncio.get_running_loop().add_signal_handler(number, self.stop)
            await self.serve()

        asyncio.run(main())

    async def serve(self) -> None:
        """Works in the running event loop until stop() or until it is cancelled.

        Either way, running jobs get stop_timeout seconds to finish, and the rest are released.
        """
        if not self._subscriptions or self._loop:
            raise RuntimeError("a worker needs a handler, and runs only once")
        self._loop = asyncio.get_running_loop()
        runners = [(TransactionalRunner if each.transactional else ExternalRunner)(
            self._conninfo, each, self._report) for each in self._subscriptions]
        await self._open(runners)

        tasks = {asyncio.create_task(runner.run()): runner for runner in runners}
        for task in tasks:
            task.add_done_callback(lambda _: self._stopping.set())
        try:
            if not self._stop_requested:
                await self._stopping.wait()
        finally:
            await self._drain(tasks)

    def stop(self) -> None:
        """Makes run() or serve() drain and return.  Any thread may call it."""
        self._stop_requested = True
        if self._loop:
            with contextlib.suppress(RuntimeError):     # the loop is closed
                self._loop.call_soon_threadsafe(self._stopping.set)

    async def _open(self, runners: list[Runner]) -> None:
        try:
            for runner in runners:
                await runner.open()
        except BaseException as error:
            for runner in runners:
                runner.waiter.drop()
            if isinstance(error, psycopg.Error):
                raise StartupError(str(error)) from error
            raise

    async def _drain(self, tasks: "dict[asyncio.Task[None], Runner]") -> None:
        try:
            for runner in tasks.values():
                runner.drain()
            _, late = await asyncio.wait(tasks, timeout=self._stop_timeout)
            for task in late:
                if not tasks[task].abandon():
                    task.cancel()
            await asyncio.wait(tasks, timeout=RELEASE_TIMEOUT)
        finally:
            for task in tasks:
                task.cancel()
        for task in tasks:
            if task.done() and not task.cancelled():
                task.result()

    def _report(self, group: Group, error: BaseException, id: str | None) -> None:
        """A callback that raises does not stop the worker."""
        if self._on_error:
            try:
                self._on_error(error, id)
                return
            except Exception as callback_error:
                error = callback_error
        if id:
            log.error("%s, job %s failed", group, id, exc_info=error)
        else:
            log.error("%s: %s", group, error)
