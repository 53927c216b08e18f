"""Handlers that catch the rollback of an inner transaction, and tests that roll drain back."""

import asyncio
import contextlib
import gc
import importlib.util
import logging
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, AsyncIterator, Iterator

import django.conf
import django.db.transaction
import psycopg
from asgiref.sync import async_to_sync
from pg_stream_worker import Fatal, add, add_async, add_many, drain, drain_async, job_engine
from worker_harness import db, declared, expect, main, rows, test, work_off, write, written

DATABASE = {"ENGINE": "django.db.backends.postgresql", "NAME": db.info.dbname}
django.conf.settings.configure(DATABASES={"default": DATABASE, "second": dict(DATABASE)})
django.setup()
logging.getLogger("pg_stream_worker").setLevel(logging.ERROR)

# Debian's Django and SQLAlchemy cannot use a job's connection.
DJANGO = ["atomic"] * ("STREAM_PYTHON" in os.environ)
SQLALCHEMY = ["Session", "Connection"] * bool(DJANGO and importlib.util.find_spec("sqlalchemy"))
if SQLALCHEMY:
    import sqlalchemy.ext.asyncio
    import sqlalchemy.orm
    engine, async_engine = job_engine(), job_engine(is_async=True)


class Undo(Exception):
    pass


@contextlib.contextmanager
def failing(job: Any, style: str) -> Iterator[Any]:
    """A transaction that is rolled back.  It yields a function that runs a statement in it."""
    with contextlib.suppress(Undo), contextlib.ExitStack() as stack:
        if style == "atomic":
            stack.enter_context(django.db.transaction.atomic())
            yield django.db.connection.cursor().execute
        elif style in SQLALCHEMY:
            source = sqlalchemy.orm.sessionmaker(engine) if style == "Session" else engine
            orm = stack.enter_context(source.begin())
            yield lambda sql: orm.execute(sqlalchemy.text(sql))
        else:
            (handle := job.connect()).execute("BEGIN")
            stack.callback(handle.execute, "ROLLBACK")
            yield handle.execute
        raise Undo


@contextlib.asynccontextmanager
async def failing_async(job: Any, style: str) -> AsyncIterator[Any]:
    with contextlib.suppress(Undo):
        if style in SQLALCHEMY:
            sessions = sqlalchemy.ext.asyncio.async_sessionmaker(async_engine)
            async with (sessions if style == "Session" else async_engine).begin() as orm:
                yield lambda sql: orm.execute(sqlalchemy.text(sql))
                raise Undo
        async with await job.connect() as handle:
            yield handle.execute
            raise Undo


def insert(job: Any) -> str:
    return f"INSERT INTO done VALUES ('{job.stream}', 'orm')"


def outcome(stream: str, handler: Any) -> Any:
    """The rows that one attempt has left, or "refused".  No job that it has added may remain."""
    declared(f"{stream} next")
    add(db, stream, 1)
    errors = work_off(stream, handler, transactional=True, policy={"max_deliveries": 1}).errors
    expect.assertEqual(rows("SELECT stream.xlen(%s)", f"{stream} next"), [0])
    if errors:
        expect.assertEqual((written(stream), "would also undo" in str(errors)), ([], True), errors)
    return "refused" if errors else written(stream)


def in_threads(stream: str, style: str, steps: str) -> Any:
    def handler(job: Any) -> None:
        with ThreadPoolExecutor(1) as other:
            other.submit(id, 0)     # the thread is older than the transaction
            for _ in range(3):
                with failing(job, style) as run:
                    for step in steps.split():
                        take(job, step, run, other)
        write(job, "after")

    def take(job: Any, step: str, run: Any, other: Any) -> None:
        {
            "orm": lambda: run(insert(job)),
            "read": lambda: run("SELECT"),
            "error": lambda: expect.assertRaisesRegex(Exception, "by zero", run, "SELECT 1 / 0"),
            "add": lambda: add(job.db, f"{stream} next", 1),
            "lock": lambda: job.db.execute("SELECT pg_advisory_xact_lock(1)"),
            "pipeline": lambda: job.db.cursor().executemany(insert(job), [(), ()]),
            "savepoint": job.db.transaction()(lambda: write(job, "db")),
            "child": lambda: async_to_sync(asyncio.to_thread)(write, job, "db"),
            "beside": lambda: other.submit(write, job, "beside").result(),
            "reader": lambda: other.submit(job.db.execute, "SELECT").result(),
        }[step]()

    return outcome(stream, handler)


@test(style=["BEGIN", *DJANGO, *SQLALCHEMY],
      steps=["orm add", "orm add error", "orm lock pipeline savepoint", "read child orm",
             "orm reader add reader"])
def only_atomic_may_undo_what_its_code_wrote_on_db(stream: str, style: str, steps: str) -> None:
    expect.assertEqual(in_threads(stream, style, steps),
                       ["after"] if style == "atomic" else "refused")


@test(style=["BEGIN", *DJANGO],
      steps=["add", "add orm", "read add", "add error", "pipeline", "savepoint", "child"])
def an_explicit_transaction_need_not_write_first(stream: str, style: str, steps: str) -> None:
    expect.assertEqual(in_threads(stream, style, steps),
                       ["after"] if style == "atomic" else "refused")


@test(style=["BEGIN", *DJANGO, *SQLALCHEMY], steps=["orm", "orm reader error"])
def a_rollback_undoes_the_writes_of_its_handle(stream: str, style: str, steps: str) -> None:
    expect.assertEqual(in_threads(stream, style, steps), ["after"])


@test(style=["BEGIN", *DJANGO, *SQLALCHEMY],
      steps=["orm beside", "orm beside add", "orm add beside", "read beside error"])
def a_write_beside_the_transaction_fails_the_attempt(stream: str, style: str, steps: str) -> None:
    expect.assertEqual(in_threads(stream, style, steps), "refused")


@test(style=DJANGO, steps=["beside orm", "read beside", "add beside"])
def atomic_keeps_a_write_beside_it_if_it_can(stream: str, style: str, steps: str) -> None:
    expect.assertEqual(in_threads(stream, style, steps),
                       "refused" if "add" in steps else ["after", *["beside"] * 3])


@test(style=["connect", *SQLALCHEMY],
      writer=["the same task", "gather", "a timer", "an older task", "an earlier one's task"])
def a_rollback_over_the_write_of_any_task_is_refused(stream: str, style: str, writer: str) -> None:
    async def handler(job: Any) -> None:
        async def follow_up() -> None:
            await begun.wait()
            await add_async(job.db, f"{stream} next", 1)
            done.set()

        def start() -> None:
            tasks.append(asyncio.create_task(follow_up()))

        begun, done, tasks = asyncio.Event(), asyncio.Event(), list[Any]()
        if writer == "an older task":
            start()
        async with failing_async(job, style) as run:
            await run("SELECT")
            if writer == "an earlier one's task":
                start()
        async with failing_async(job, style) as run:
            await run(insert(job))
            begun.set()
            if writer == "the same task":
                await follow_up()
            elif writer == "gather":
                await asyncio.gather(follow_up(), run(insert(job)), write(job, "db"))
            elif writer == "a timer":
                asyncio.get_running_loop().call_later(0, start)
            await done.wait()
        await write(job, "after")

    expect.assertEqual(outcome(stream, handler), "refused")


@test(end=["close", "the garbage collector", "over another's commit"])
def a_session_must_not_undo_a_write_on_db(stream: str, end: str) -> None:
    def handler(job: Any) -> None:
        write(job, "orm", handle := job.connect())
        write(job, "db")
        if end == "the garbage collector":
            cycle = type("Session", (), {"__del__": lambda _: handle.rollback()})()
            cycle.itself = cycle
            del cycle
            gc.collect()
        elif end != "close":
            with job.connect() as audit:
                write(job, "audit", audit)
        handle.close()

    expect.assertEqual(outcome(stream, handler), "refused")


@test(style=DJANGO)
def the_blocks_of_two_aliases_may_nest(stream: str, style: str) -> None:
    def handler(job: Any) -> None:
        with failing(job, style) as run, contextlib.suppress(Undo):
            with django.db.transaction.atomic("second"):
                run(insert(job))
                django.db.connections["second"].cursor().execute(insert(job))
                raise Undo

    expect.assertEqual(outcome(stream, handler), [])


@test(style=DJANGO)
def on_commit_takes_the_keywords_of_django(stream: str, style: str) -> None:
    called = threading.Event()
    outcome(stream, lambda job: django.db.connection.on_commit(func=called.set, robust=True))
    expect.assertTrue(called.is_set())


def declare(stream: str, **policy: Any) -> None:
    rows("SELECT stream.xgroup_declare(%s, 'g', %s)", stream, psycopg.types.json.Jsonb(
        {"backoff": ["1h"], "max_deliveries": 2, "in_order": False, **policy}))


@test(policy=[{}, {"max_deliveries": 1, "dead_letter": "dead"}, {"priority_key": "n"},
              {"fair_key": "n"}, {"order_key": "n", "in_order": True}], committed=[False, True])
def each_test_gets_the_jobs_of_its_class(stream: str, policy: Any, committed: bool) -> None:
    def fail(job: Any) -> None:
        failed.append(job.data["n"])
        raise Undo

    declare(stream, **policy)
    with contextlib.nullcontext() if committed else db.transaction(force_rollback=True):
        add_many(db, stream, [{"n": n} for n in range(3)])
        for fails in True, False, False, True, False:
            seen, failed = [], list[int]()
            with db.transaction(force_rollback=True):
                add(db, stream, {"n": 3})
                if fails:
                    expect.assertRaises(Undo, drain, db, stream, "g", fail)
                drain(db, stream, "g", lambda job: seen.append((job.data["n"], job.attempt)))
            expect.assertEqual(sorted(seen), [(n, 1) for n in range(4) if n not in failed])


LIMITS = [{"order_key": "c.id", "in_order": True}, {"max_active": 1},
          {"rate": 1, "rate_period": "1h"}, {"fair_key": "c.id", "max_active_per_key": 1}]


@test(policy=LIMITS, is_new=[False, True])
def drain_runs_all_jobs_whatever_the_limits(stream: str, policy: Any, is_new: bool) -> None:
    def handler(job: Any) -> None:
        seen.append(job.data["n"])
        if job.data["n"] == 0:
            add(db, stream, {"c": {"id": 0}, "n": 6})

    seen: list[int] = []
    with contextlib.ExitStack() as stack:
        if is_new:
            stack.enter_context(db.transaction(force_rollback=True))
            stream = declared(f"{stream} new")
        declare(stream, **policy)
        if not is_new:      # another test has run a job of the same key, and is still open
            other = stack.enter_context(psycopg.connect())
            add(other, stream, {"c": {"id": 0}})
            expect.assertEqual(drain(other, stream, "g", id), 1)
        stack.enter_context(db.transaction(force_rollback=True))
        add_many(db, stream, [{"c": {"id": n % 2}, "n": n} for n in range(6)])
        expect.assertEqual((drain(db, stream, "g", handler), seen), (7, list(range(7))))
        add(db, stream, {"n": 7})
        declare(stream, **policy, paused=True)
        expect.assertEqual(drain(db, stream, "g", handler), 0)


@test(attempts=[1, 2], size=[None, 9])
def a_failed_job_blocks_its_key_in_drain_until_it_is_dead(stream: str, attempts: int,
                                                          size: int | None) -> None:
    def fail(job: Any) -> None:
        raise Undo

    def handler(jobs: Any) -> None:
        calls.append([job.data["n"] for job in (jobs if size else [jobs])])

    calls: list[list[int]] = []
    declare(stream, order_key="c.id", max_deliveries=attempts)
    with db.transaction(force_rollback=True):
        add_many(db, stream, [{"c": {"id": n % 2}, "n": n} for n in range(4)])
        expect.assertRaises(Undo, drain, db, stream, "g", fail)
        drain(db, stream, "g", handler, size=size)
    expect.assertEqual(calls, [[1], [3]] if attempts > 1 else
                       [[1, 2], [3]] if size else [[1], [2], [3]])


@test(size=[1, 3])
def drain_finds_the_oldest_jobs_far_behind_a_blocked_key(stream: str, size: int) -> None:
    def fail(job: Any) -> None:
        raise Undo

    calls: list[list[int]] = []
    others = {5: "a", 7: "a", 40: "b", 300: "c", 301: "b"}
    declare(stream, order_key="c", backoff=["1h"])
    with db.transaction(force_rollback=True):
        add_many(db, stream, [{"c": others.get(n, "x"), "n": n} for n in range(320)])
        expect.assertRaises(Undo, drain, db, stream, "g", fail)
        drain(db, stream, "g", lambda jobs: calls.append([j.data["n"] for j in jobs]), size=size)
    expect.assertEqual(calls, [[5], [7], [40], [300], [301]] if size == 1 else
                       [[5, 40, 300], [7, 301]])


@test(policy=LIMITS)
def a_drained_job_is_finished_and_keeps_its_job_key(stream: str, policy: Any) -> None:
    declare(stream, **policy)
    with db.transaction(force_rollback=True):
        job = add(db, stream, 1, key="once")
        expect.assertEqual(drain(db, stream, "g", id), 1)
        expect.assertEqual(add(db, stream, 1, key="once"), job)
        expect.assertEqual(drain(db, stream, "g", id), 0)
        expect.assertEqual(rows("SELECT stream.xreplay(%s, 'g', %s::text)", stream, job), [1])
        expect.assertEqual(drain(db, stream, "g", id), 1)


@test(options=[{}, {"size": 9, "split_on_error": True}], attempts=[None, 5])
def fatal_frees_its_key_in_drain(stream: str, options: Any, attempts: int | None) -> None:
    def fail(job: Any) -> None:
        raise Fatal("gone")

    seen: list[int] = []
    declare(stream, order_key="c", max_deliveries=attempts)
    with db.transaction(force_rollback=True):
        add_many(db, stream, [{"c": 1, "n": n} for n in range(3)])
        expect.assertRaises(Fatal, drain, db, stream, "g", fail, **options)
        drain(db, stream, "g", lambda job: seen.append(job.data["n"]))
    expect.assertEqual(seen, [1, 2])


@test(policy=[{}, {"order_key": "n"}])
def attempts_count_within_a_test(stream: str, policy: Any) -> None:
    def fail(job: Any) -> None:
        attempts.append(job.attempt)
        raise Undo

    attempts: list[int] = []
    declare(stream, backoff=None, **policy)
    with db.transaction(force_rollback=True):
        add(db, stream, 1)
        for _ in range(2):
            with db.transaction(force_rollback=True):
                for _ in range(2):
                    expect.assertRaises(Undo, drain, db, stream, "g", fail)
                expect.assertEqual(drain(db, stream, "g", fail), 0)
    expect.assertEqual(attempts, [1, 2, 1, 2])


@test(installed=[True] * bool(importlib.util.find_spec("asyncpg")))
def the_jobs_of_a_class_may_trip_the_circuit_breaker(stream: str, installed: bool) -> None:
    async def handler(job: Any) -> None:
        assert job.attempt == 1

    async def run() -> int:
        conn = await importlib.import_module("asyncpg").connect()
        await conn.execute(f"""BEGIN;
            SELECT stream.xadd('{stream}', '{{"a": 1}}') FROM generate_series(1, 1010);
            SAVEPOINT test; SELECT stream.xconsume('{stream}', 'g', 'c', 0); ROLLBACK TO test""")
        for number in range(5):
            await add_async(conn, stream, number)
        count = await drain_async(conn, stream, "g", handler)
        await conn.close()
        return count

    declare(stream)
    expect.assertEqual(asyncio.run(run()), 1015)


main()
