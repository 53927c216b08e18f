"""What the tests of the Python library share.  test/t/workers_python.pl runs them."""

import asyncio
import contextlib
import contextvars
import inspect
import itertools
import os
import sys
import threading
import time
import traceback
import types
import unittest.mock
from typing import Any, Callable, Iterator

import psycopg
from pg_stream_worker import Worker, _external

POLL_SECONDS = 0.02
HOUR = 3600
PATIENCE = float(os.environ.get("PG_TEST_TIMEOUT_DEFAULT", 180))
QUICK = {"backoff": ["10ms"], "max_deliveries": 2}

db = psycopg.connect(autocommit=True)
expect = unittest.TestCase()
expect.maxDiff = None
names = (f"s{number}" for number in itertools.count())
tests: list[tuple[str, Callable[[], None]]] = []


def rows(sql: str, *values: Any) -> list[Any]:
    cursor = db.execute(sql, values or None)
    found = cursor.fetchall() if cursor.description else []
    return [row[0] if len(row) == 1 else row for row in found]


def declared(stream: str, connection: Any = db) -> str:
    """Creates a stream without a group, so that jobs can precede their worker."""
    connection.execute("SELECT stream.xdeclare(%s)", [stream])
    return stream


def administer(sql: str) -> None:
    """Runs statements as a superuser."""
    with psycopg.connect(user=os.environ.get("ADMIN"), autocommit=True) as admin:
        admin.execute(sql)


def until(condition: Callable[[], Any]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition has not come true"
        threading.Event().wait(POLL_SECONDS)


def until_drained(*streams: str) -> None:
    until(lambda: rows("""SELECT count(*) FROM stream.groups WHERE stream::text = ANY (%s)
        AND lag + pending - parked + in_flight = 0""", list(streams)) == [len(streams)])


def dead(stream: str) -> list[Any]:
    return rows("""SELECT stream.unpack_json(fields), split_part(error, E'\\n', 1)
        FROM stream.xjobs(%s, 'g', 'dead') ORDER BY id""", stream)


def write(job: Any, value: Any, connection: Any = None) -> Any:
    return (connection or job.db).execute(
        "INSERT INTO done VALUES (%s, %s)", (job.stream, str(value)))


def written(stream: str) -> list[str]:
    return rows("SELECT value FROM done WHERE stream = %s ORDER BY value", stream)


def driven(kind: str, steps: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """A handler of either kind from a generator that yields where a coroutine would await."""
    def in_thread(job: Any) -> None:
        generator, result = steps(job) or iter(()), None
        with contextlib.suppress(StopIteration):
            while True:
                result = next(generator) if result is None else generator.send(result)

    async def in_loop(job: Any) -> None:
        generator = steps(job) or iter(())
        with contextlib.suppress(StopIteration):
            step = next(generator)
            while True:
                try:
                    result = await step
                except BaseException as error:
                    step = generator.throw(error)
                else:
                    step = generator.send(result)

    return in_loop if kind == "asyncio" else in_thread


def beside(function: Callable[..., Any], *arguments: Any,
           context: contextvars.Context | None = None) -> Any:
    """Calls the function as another thread or task would: outside the caller's transactions."""
    context = contextvars.Context() if context is None else context
    result = context.run(function, *arguments)
    return asyncio.create_task(result, context=context) if inspect.iscoroutine(result) else result


def pause(kind: str, event: threading.Event) -> Any:
    """To be yielded: waits for the event."""
    async def poll() -> None:
        while not await asyncio.to_thread(event.wait, POLL_SECONDS):
            pass

    return poll() if kind == "asyncio" else event.wait()


class Trial(Worker):
    """A worker that runs in a thread for a with block, and keeps its errors."""

    def __init__(self, conninfo: str = "", **options: Any) -> None:
        self.errors: list[tuple[str | None, BaseException]] = []
        self.raised: BaseException | None = None
        self.thread = threading.Thread(target=self.keep_error, daemon=True)
        super().__init__(conninfo, on_error=lambda error, id: self.errors.append((id, error)),
                         **options)

    def keep_error(self) -> None:
        try:
            self.run()
        except Exception as error:
            self.raised = error

    def own_errors(self) -> list[str]:
        return [str(error) for id, error in self.errors if id is None]

    def __enter__(self) -> "Trial":
        self.thread.start()
        return self

    def __exit__(self, *exception: Any) -> None:
        self.stop()
        self.thread.join()
        if exception[0] or self.raised:
            print("# errors of the worker:", self.errors[:10])
        if self.raised:
            raise self.raised


@contextlib.contextmanager
def working(stream: str, handler: Callable[[Any], Any], conninfo: str = "",
            **options: Any) -> Iterator[Trial]:
    worker = Trial(conninfo)
    worker.handler(stream, "g", **{"policy": QUICK, **options})(handler)
    with worker:
        yield worker


def work_off(stream: str, handler: Callable[[Any], Any], **options: Any) -> Trial:
    with working(stream, handler, **options) as worker:
        until_drained(stream)
    return worker


@contextlib.contextmanager
def manual_timeouts() -> Iterator[Callable[..., None]]:
    """For handlers with timeout="1h".  Yields a function that fires their timers now.

    Its argument is how many seconds the default runner believes to have passed.
    """
    def call_later(loop: Any, delay: float, *call: Any, **options: Any) -> Any:
        timer = plain(loop, delay, *call, **options)
        if HOUR / 2 < delay <= HOUR:
            timers.append((loop, timer, call))
        return timer

    def run(seconds: float, done: threading.Event) -> None:
        clock = types.SimpleNamespace(monotonic=lambda: time.monotonic() + seconds)
        with unittest.mock.patch.object(_external, "time", clock):
            for _, timer, (function, *arguments) in list(timers):
                if not timer.cancelled():
                    timer.cancel()
                    function(*arguments)
        done.set()

    def fire(seconds: float = HOUR) -> None:
        until(lambda: timers)
        timers[0][0].call_soon_threadsafe(run, seconds, done := threading.Event())
        until(done.is_set)

    timers: list[Any] = []
    plain = asyncio.BaseEventLoop.call_later
    with unittest.mock.patch.object(asyncio.BaseEventLoop, "call_later", call_later):
        yield fire


def test(**choices: Any) -> Callable[[Callable[..., None]], None]:
    """Runs the function with a new, empty stream, for each combination of the choices."""
    def register(function: Callable[..., None]) -> None:
        for values in itertools.product(*choices.values()):
            chosen = dict(zip(choices, values))
            name = f"{function.__name__.replace('_', ' ')} {chosen or ''}".strip()
            tests.append((name, lambda chosen=chosen: function(declared(next(names)), **chosen)))

    return register


def main() -> None:
    """Prints a line for each test.  An argument selects those with that text in their name."""
    db.execute("CREATE TABLE IF NOT EXISTS done(stream text, value text)")
    for name, function in tests:
        if all(part in name for part in sys.argv[1:]):
            try:
                function()
                print("passed", name, flush=True)
            except unittest.SkipTest as reason:
                print("# left out:", name, reason, flush=True)
            except Exception:
                print(traceback.format_exc(), "failed " + name, sep="", flush=True)
