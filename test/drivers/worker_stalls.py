"""Slow logins and a limit on threads, which must not stall the jobs that can run."""

import asyncio
import contextlib
import threading
from typing import Any, Iterator
from unittest.mock import patch

from pg_stream_worker import _connections, _external, _sessions, add, add_many
from worker_harness import (HOUR, PATIENCE, Trial, db, dead, declared, driven, expect, main, pause,
                            rows, test, until, until_drained)

KINDS = "threads", "asyncio"


def setting(module: Any, **values: float) -> Any:
    return patch.multiple(module, create=True, **values)


@test(kind=KINDS, login=["works", "is stuck"])
def a_backlog_keeps_its_session_only_while_a_login_works(stream: str, kind: str,
                                                         login: str) -> None:
    async def open_session(connections: Any, is_async: bool) -> Any:
        if order:
            logging_in.set()
            await asyncio.Future()
        return await plain(connections, is_async)

    def steps(job: Any) -> Any:
        order.append(job.data)
        yield pause(kind, logging_in)

    order: list[str] = []
    worker, logging_in, plain = Trial(), threading.Event(), _connections.Connections.open_session
    for name in "bq":
        worker.handler(stream + name, "g", transactional=True, policy={})(driven(kind, steps))
    add_many(db, declared(stream + "b"), list("bbbbb"))
    with patch.object(_connections.Connections, "open_session", open_session), \
            setting(_sessions, RETURN_SECONDS=HOUR, STUCK_SECONDS=HOUR * (login == "works")), \
            worker:
        until(lambda: order)
        add(db, stream + "q", "q")
        until(lambda: len(order) == 6)
    expect.assertEqual(("".join(order), worker.errors),
                       ("bbbbbq" if login == "works" else "bqbbbb", []))


@test()
def a_queue_gets_a_login_beside_a_backlog_that_never_ends(stream: str) -> None:
    ids: list[str] = []
    worker, quiet = Trial(), f"{stream} quiet"
    add_many(db, stream, range(3))
    worker.handler(stream, "g", transactional=True, policy={})(
        lambda job: ids.append(add(job.db, stream, 0)))
    worker.handler(quiet, "g", transactional=True, policy={})(lambda job: None)
    with setting(_sessions, RETURN_SECONDS=HOUR, STUCK_SECONDS=HOUR), worker:
        until(lambda: len(ids) > 3)
        add(db, quiet, 0)
        until_drained(quiet)


@test()
def a_backlog_that_has_ended_keeps_no_session(stream: str) -> None:
    """Queues have their bursts in turn.  The end of one may overlap the start of the next."""
    def handle(job: Any) -> None:
        pids.add(job.db.info.backend_pid)
        all_running.wait(PATIENCE)

    pids: set[int] = set()
    worker, all_running = Trial(), threading.Barrier(4)
    names = [declared(f"{stream} {number}") for number in range(16)]
    for name in names:
        worker.handler(name, "g", transactional=True, concurrency=4, policy={})(handle)
    with setting(_connections, IDLE_SECONDS=HOUR), worker:
        for name in names:
            add_many(db, name, range(12))
            until_drained(name)
    expect.assertEqual(worker.errors, [])
    expect.assertLessEqual(len(pids), 8)


@contextlib.contextmanager
def short_of_threads(stream: str) -> Iterator[tuple[Trial, list[int]]]:
    """Four slots and two threads run twenty jobs.  Yields the attempts of those that have run."""
    def start(thread: threading.Thread) -> None:
        if thread.name == "stream-worker":
            if len(started) == 2:
                raise RuntimeError("can't start new thread")
            started.append(thread)
        plain(thread)

    def handle(job: Any) -> None:
        until(lambda: len(worker.errors) >= 2)
        attempts.append(job.attempt)

    started: list[threading.Thread] = []
    attempts: list[int] = []
    worker, plain = Trial(stop_timeout=0.1), threading.Thread.start
    worker.handler(stream, "g", concurrency=4, policy={"max_deliveries": 1})(handle)
    add_many(db, stream, range(20))
    with patch.object(threading.Thread, "start", start), worker:
        yield worker, attempts


@test()
def a_job_without_a_thread_is_reported_and_keeps_its_slot(stream: str) -> None:
    with setting(_external, NO_THREAD_SECONDS=HOUR), short_of_threads(stream) as (worker, attempts):
        until(lambda: len(attempts) == 18)
        expect.assertEqual([(id, str(error)) for id, error in worker.errors], [
            (id, "can't start new thread")
            for id in rows("SELECT id::text FROM stream.xrange(%s, count => 4) OFFSET 2", stream)])


@test()
def a_job_without_a_thread_runs_later_and_loses_no_attempt(stream: str) -> None:
    with short_of_threads(stream) as (_, attempts):
        until_drained(stream)
    expect.assertEqual((attempts, dead(stream)), ([1] * 20, []))


main()
