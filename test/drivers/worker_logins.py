"""Logins for transactional jobs that are many, hang or are refused."""

import asyncio
import contextlib
import threading
from typing import Any, Callable, Iterator
from unittest.mock import patch

import psycopg
from pg_stream_worker import _connections, _group, _link, _sessions, _waiter, _worker, add, add_many
from pg_stream_worker._threads import resolved
from worker_harness import (HOUR, Trial, administer, db, declared, driven, expect, main, pause,
                            test, until, until_drained)

KINDS = "threads", "asyncio"


@contextlib.contextmanager
def watching_logins(before: Callable[[list[Any]], Any] = len) -> Iterator[list[int]]:
    """Yields how many logins of sessions were running as each began.  before gets earlier links."""
    async def connect(link: Any) -> None:
        if not link.inline:
            return await plain(link)
        links.append(link)
        logins.append(sum(not (each.connection or each.closed) for each in links))
        await resolved(before(links[:-1]))
        await plain(link)

    logins: list[int] = []
    links: list[Any] = []
    plain = _link.Link.connect
    with patch.object(_link.Link, "connect", connect), \
            patch.object(_connections, "IDLE_SECONDS", HOUR):
        yield logins


class Backlogs(Trial):
    """Three queues with five jobs each, which wait until over is set."""

    def __init__(self, stream: str, kind: str) -> None:
        super().__init__(stop_timeout=HOUR)
        self.kind, self.over = kind, threading.Event()
        self.pids: set[int] = set()
        self.names = [declared(f"{stream} {number}") for number in range(3)]
        for name in self.names:
            add_many(db, name, range(5))
            self.handler(name, "g", transactional=True, concurrency=5, policy={})(
                driven(kind, self.steps))

    def steps(self, job: Any) -> Any:
        self.pids.add(job.db.info.backend_pid)
        yield pause(self.kind, self.over)

    async def release_and_hang(self, *ignored: Any) -> None:
        self.over.set()
        await asyncio.Future()


@test(kind=KINDS)
def backlogs_reach_their_concurrency_with_one_login_at_a_time(stream: str, kind: str) -> None:
    with watching_logins() as logins, Backlogs(stream, kind) as worker:
        until(lambda: len(worker.pids) == 15)
        worker.over.set()
    expect.assertEqual((logins, worker.errors), ([1] * 15, []))


@test(kind=KINDS)
def empty_reads_pass_one_session_on(stream: str, kind: str) -> None:
    worker, rival = Backlogs(stream, kind), "SELECT stream.xconsume(%s, 'g', 'rival', count => 5)"
    with watching_logins(lambda _: [db.execute(rival, [key]) for key in worker.names]) as logins, \
            patch.object(_sessions, "BLOCKED_SECONDS", HOUR):
        worker.run(until_empty=True)
    expect.assertEqual((logins, worker.errors), ([1], []))


@test()
def a_read_that_is_blocked_does_not_keep_another_from_logging_in(stream: str) -> None:
    async def read(group: Any, *arguments: Any) -> Any:
        if group.me[0] == worker.names[0]:
            await pause("asyncio", worker.over)
        return await plain(group, *arguments)

    worker, plain = Backlogs(stream, "asyncio"), _group.Group.read
    with patch.object(_group.Group, "read", read), worker:
        until(lambda: worker.pids)
        worker.over.set()


@test(obstacle=("slow read", "blocked read", "login"))
def only_a_slow_read_keeps_a_woken_worker_out_of_the_wait(stream: str, obstacle: str) -> None:
    async def hang(*ignored: Any) -> None:
        began.set()
        await pause("asyncio", over)

    async def read(group: Any, *arguments: Any) -> Any:
        if group.me[0] == woken:
            await hang()
        return await plain_read(group, *arguments)

    async def await_returns(waiter: Any) -> None:
        if waiter.away:     # the login must not use up the first tick
            ticks.append(await pause("asyncio", began))
        await plain_tick(waiter)

    def waits() -> Any:
        return db.execute("""SELECT FROM stream.activity
            WHERE state = 'waiting' AND stream::text IN (%s, %s)""", [stream, woken]).rowcount

    ticks: list[Any] = []
    woken, began, over = f"{stream} woken", threading.Event(), threading.Event()
    worker, plain_read, plain_tick = Trial(), _group.Group.read, _waiter.Waiter.await_returns
    for name in stream, woken:
        worker.handler(name, "g", transactional=name == woken, policy={})(lambda job: None)
    with watching_logins(hang if obstacle == "login" else len), \
            patch.object(_waiter, "BLOCKED_SECONDS", 0.25 if "blocked" in obstacle else HOUR), \
            patch.object(_waiter.Waiter, "await_returns", await_returns), \
            patch.object(_group.Group, "read", read), worker:
        until(lambda: waits() == 2)
        add(db, woken, 0)
        until(began.is_set)
        if obstacle == "slow read":
            until(lambda: len(ticks) > 5 or waits())
            expect.assertEqual(waits(), 0)
            over.set()
        add(db, stream, 0)
        until_drained(stream)
        over.set()


@test(kind=KINDS)
def a_login_that_hangs_delays_no_read_that_can_have_a_session(stream: str, kind: str) -> None:
    worker = Backlogs(stream, kind)
    with watching_logins(lambda earlier: earlier and worker.release_and_hang()) as logins, worker:
        until_drained(*worker.names)
    expect.assertEqual((logins, worker.errors), ([1, 1], []))


@test(kind=KINDS)
def a_login_that_hangs_does_not_delay_a_stop(stream: str, kind: str) -> None:
    worker = Backlogs(stream, kind)
    with watching_logins(worker.release_and_hang) as logins, \
            patch.object(_worker, "LEAVE_TIMEOUT", HOUR):
        worker.thread.start()
        until(lambda: logins)
        worker.stop()
        until(lambda: not worker.thread.is_alive())
    expect.assertEqual((worker.raised, worker.errors), (None, []))


@test(kind=KINDS)
def after_a_refusal_all_queues_back_off_and_use_what_is_open(stream: str, kind: str) -> None:
    worker, limit = Backlogs(stream, kind), "ALTER ROLE app CONNECTION LIMIT {}".format
    with watching_logins(lambda earlier: earlier and administer(limit(0))) as logins, \
            patch.object(_sessions, "back_off", worker.release_and_hang), worker:
        until_drained(*worker.names)
        administer(limit(-1))
    expect.assertEqual((logins, len(worker.pids)), ([1, 1], 1))
    expect.assertIn('too many connections for role "app"', worker.own_errors()[0])


@test()
def a_refused_login_for_a_short_statement_closes_no_session(stream: str) -> None:
    async def check() -> None:
        connections = _connections.Connections("", print)
        connections.give_back(session := await connections.open_session(True))
        connections.conninfo = "user=missing"
        with expect.assertRaises(psycopg.OperationalError):
            async with connections.shared() as link:
                await link.open()
        expect.assertEqual(connections.idle_sessions(), [session])
        await connections.close()

    asyncio.run(check())


@test()
def with_room_for_one_session_both_kinds_of_handler_take_turns(stream: str) -> None:
    worker = Trial()
    for kind in KINDS:
        worker.handler(declared(stream + kind), "g", transactional=True, policy={})(
            driven(kind, lambda job: None))
    with watching_logins(lambda earlier: expect.assertTrue(all(each.closed for each in earlier))), \
            worker:
        for kind in KINDS * 2:
            add(db, stream + kind, 0)
            until_drained(stream + kind)
    expect.assertEqual({type(error) for _, error in worker.errors}, {AssertionError})


@test(room=[1, 2])
def at_a_limit_a_backlog_gives_way_to_the_other_kind_of_handler(stream: str, room: int) -> None:
    def has_room(links: list[Any]) -> None:
        expect.assertLess(sum(not each.closed for each in links), room)

    worker, quiet = Trial(), [f"{stream} {number}" for number in range(3)]
    add_many(db, stream, range(20))
    worker.handler(stream, "g", transactional=True, concurrency=10, policy={})(
        lambda job: add(job.db, stream, 0))
    for name in quiet:
        worker.handler(name, "g", transactional=True, policy={})(driven("asyncio", lambda _: None))
    with watching_logins(has_room), worker:
        until(lambda: worker.errors)
        for name in quiet:
            add(db, name, 0)
        until_drained(*quiet)


main()
