"""add, add_many, drain and handlers with each database library.  Lines come from the manual."""

import ast
import asyncio
import contextlib
import dataclasses
import functools
import gc
import inspect
import io
import json
import logging
import os
import re
import subprocess
import sys
import threading
import unittest.mock
import uuid
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Any, AsyncIterator, Iterator

import asyncpg
import django
import django.conf
import django.db.transaction
import pg_stream_worker
import psycopg
import sqlalchemy.dialects.postgresql
import sqlalchemy.ext.asyncio
import sqlalchemy.orm
from asgiref.sync import sync_to_async
from pg_stream_worker import (Policy, add, add_async, add_many, add_many_async, drain, drain_async)
from pg_stream_worker._threads import run_now
from worker_harness import (administer, beside, db, dead, declared, driven, expect, main,
                            rows, test, until, until_drained, work_off, working, write, written)

# Debian 12 has older ones, which only know psycopg 2.  The stage "python" must leave nothing out.
NEW_DJANGO = django.VERSION >= (4, 2)
NEW_SQLALCHEMY = not sqlalchemy.__version__.startswith("1.")
assert NEW_DJANGO and NEW_SQLALCHEMY or "STREAM_PYTHON" not in os.environ

ENGINE = {"ENGINE": "django.db.backends.postgresql", "OPTIONS": {"application_name": "django"}}
django.conf.settings.configure(USE_TZ=True, TIME_ZONE="Asia/Tokyo", DATABASES={
    "default": {**ENGINE, "NAME": db.info.dbname},
    "other": {**ENGINE, "NAME": db.info.dbname,
              "OPTIONS": {"options": "-c search_path=other,public"}},
    "eastern": {**ENGINE, "NAME": db.info.dbname, "TIME_ZONE": "America/New_York"},
    "elsewhere": {**ENGINE, "NAME": "postgres"},
    "down": {**ENGINE, "NAME": db.info.dbname, "HOST": os.path.dirname(__file__), "PORT": 1}})
django.setup()
db.execute("CREATE TABLE note(id serial, stream text, body jsonb, at timestamptz, "
           "UNIQUE (stream, body))")


class Note(django.db.models.Model):
    stream = django.db.models.TextField()
    body = django.db.models.JSONField()
    at = django.db.models.DateTimeField(default=datetime(2030, 1, 1, tzinfo=timezone.utc))

    class Meta:
        app_label, db_table = "test", "note"


class Undo(Exception):
    pass


class Warnings(logging.Handler):
    texts: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self.texts.append(record.getMessage())


logging.getLogger("pg_stream_worker").addHandler(Warnings())


def from_manual(stack: str, column: int, **names: Any) -> Any:
    """Evaluates the code in a cell of the stack's row."""
    with open(f"{os.environ['STREAM_TREE']}/docs/clients.md") as manual:
        table = manual.read().split("\n| Python |")[1].split("\n\n")[0]
    row, = (line for line in table.splitlines() if line.startswith(f"| {stack} |"))
    code = re.search("`(.*?)`", row.split("|")[column + 1])[1]
    return eval(compile(code, stack, "eval", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT),
                {**vars(pg_stream_worker), **names})


def payloads(stream: str) -> list[Any]:
    return rows("SELECT stream.unpack_json(fields) FROM stream.xrange(%s)", stream)


def count_jobs(stream: str) -> int:
    return rows("SELECT stream.xlen(%s) + count(*) FROM stream.delayed WHERE stream = %s",
                stream, stream)[0]


def notes(stream: str) -> list[Any]:
    return rows("SELECT body FROM note WHERE stream = %s ORDER BY id", stream)


async def awaited(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


@contextlib.contextmanager
def blocking(stack: str) -> Iterator[tuple[Any, Any]]:
    """A connection, and what opens a transaction on it."""
    if stack == "Django":
        yield django.db.connection, django.db.transaction.atomic
    elif stack.startswith("SQLAlchemy"):
        engine = sqlalchemy.create_engine(f"postgresql{'+psycopg' * NEW_SQLALCHEMY}://")
        with engine.connect() if "Connection" in stack else sqlalchemy.orm.Session(engine) as each:
            yield each, each.begin
        engine.dispose()
    else:
        with psycopg.connect(autocommit=True, row_factory=psycopg.rows.dict_row) as conn:
            yield conn, conn.transaction


@contextlib.asynccontextmanager
async def in_loop(stack: str) -> AsyncIterator[tuple[Any, Any]]:
    if stack == "asyncpg":
        conn = await asyncpg.connect()
        await conn.set_type_codec("json", encoder=repr, decoder=str, schema="pg_catalog")
        yield conn, conn.transaction
        await conn.close()
    elif stack.startswith("SQLAlchemy"):
        driver = "psycopg" if "psycopg" in stack else "asyncpg"
        engine = sqlalchemy.ext.asyncio.create_async_engine(f"postgresql+{driver}://")
        async with sqlalchemy.ext.asyncio.AsyncSession(engine) as session:
            yield session, session.begin
        await engine.dispose()
    else:
        async with await psycopg.AsyncConnection.connect(autocommit=True) as conn:
            yield conn, conn.transaction


BLOCKING = "psycopg 3 or 2", "SQLAlchemy", "SQLAlchemy Connection", "Django"
AWAITING = ["psycopg 3 with asyncio", "asyncpg", "SQLAlchemy with asyncio",
            *["SQLAlchemy with asyncio, psycopg"] * NEW_SQLALCHEMY]
SOON = datetime.now(timezone.utc) + timedelta(hours=1)


declared("mails")
declared("beside")


def check_added(stream: str, ids: list[str]) -> None:
    expect.assertEqual(payloads("mails"), [{"end": "COMMIT"}])
    expect.assertEqual(rows("SELECT id::text, stream.unpack_json(fields) FROM stream.xrange(%s)",
                            stream), list(zip(ids, ["it's %s :a $1", None, [1], 2])))
    expect.assertEqual(rows("""SELECT stream.unpack_json(fields), dedup_key,
        due BETWEEN now() + '50min' AND now() + '1h' FROM stream.delayed WHERE stream = %s
        ORDER BY id""", stream), [(3, "stream.key:k", True), (4, None, True), (6, "c", True)])
    db.execute("SELECT stream.xtrim('mails', 0)")


@test(stack=[*BLOCKING, "any other driver"])
def adding_joins_the_transaction(stream: str, stack: str) -> None:
    with blocking(stack) as (conn, transaction):
        for end in "ROLLBACK", "COMMIT":
            with contextlib.suppress(Undo), transaction():
                from_manual(stack.removesuffix(" Connection"), 1, conn=conn, session=conn,
                            django=django, data={"end": end})
                target = conn if stack in BLOCKING else lambda *args: conn.execute(*args).fetchall()
                ids = add_many(target, stream, ["it's %s :a $1", None, [1]])
                ids.append(add(target, stream, 2, key="k"))
                add(target, stream, 3, key="k", delay=3600, replace=True)
                add_many(target, stream, [4], at=SOON)
                for number, delay in (5, "1h"), (6, "9h"):
                    add(target, stream, number, coalesce="c", delay=delay)
                if end == "ROLLBACK":
                    raise Undo
    check_added(stream, ids)


@test()
def adding_and_draining_work_in_an_sql_ascii_database(stream: str) -> None:
    def handler(job: Any) -> None:
        seen.append((job.id, job.data))
        if job.data == "bad":
            raise Undo

    async def run() -> None:
        async with await psycopg.AsyncConnection.connect(dbname=stream) as conn:
            ids[:] = [await add_async(conn, "q", data[0]),
                      *await add_many_async(conn, "q", data[1:])]
            await drain_async(conn, "q", "g", driven("asyncio", handler))

    seen: list[Any] = []
    data = [{"ä": 1}, {"né": "€ 😀", "list": ["ü"]}, "é"]
    administer(f"CREATE DATABASE {stream} TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C'")
    with psycopg.connect(dbname=stream, user=os.environ["ADMIN"]) as admin:
        admin.execute("CREATE EXTENSION stream; GRANT INSERT ON stream.streams TO app")
    with psycopg.connect(dbname=stream) as conn:
        declared("q", conn)
        ids = [add(conn, "q", data[0]), *add_many(conn, "q", data[1:])]
        drain(conn, "q", "g", handler, policy={})
        expect.assertEqual(seen, list(zip(ids, data)))
        conn.commit()
        id = add(lambda *arguments: conn.execute(*arguments).fetchone(), "q", "bad")
        expect.assertRaises(Undo, drain, conn, "q", "g", handler)
        pending = conn.execute("SELECT id::text FROM stream.xpending('q', 'g')").fetchall()
        expect.assertEqual(pending, [(id.encode(),)])
        conn.rollback()
    seen.clear()
    asyncio.run(run())
    expect.assertEqual(seen, list(zip(ids, data)))


@test(stack=[*AWAITING, "a function"])
def adding_joins_the_asyncio_transaction(stream: str, stack: str) -> None:
    async def run() -> None:
        async def function(sql: str, values: list[str]) -> Any:
            return await (await conn.execute(sql, values)).fetchall()

        async with in_loop(stack) as (conn, transaction):
            target = function if stack == "a function" else conn
            row = AWAITING[0] if stack == "a function" else stack.split(",")[0]
            expect.assertRaisesRegex(TypeError, "await add_async", add, target, stream, 0)
            for end in "ROLLBACK", "COMMIT":
                with contextlib.suppress(Undo):
                    async with transaction():
                        await from_manual(row, 1, conn=target, session=target, data={"end": end})
                        ids = await add_many_async(target, stream, ["it's %s :a $1", None, [1]])
                        ids.append(await add_async(target, stream, 2, key="k"))
                        await add_async(target, stream, 3, key="k", delay="1h", replace=True)
                        await add_many_async(target, stream, [4], at=SOON)
                        for number, delay in (5, "1h"), (6, "9h"):
                            await add_async(target, stream, number, coalesce="c", delay=delay)
                        if end == "ROLLBACK":
                            raise Undo
        check_added(stream, ids)

    asyncio.run(run())


@test()
def payloads_keep_exact_numbers(stream: str) -> None:
    @dataclasses.dataclass
    class Order:
        amounts: list[Decimal]
        id: uuid.UUID
        at: Any

    add(db, stream, Order([Decimal("12345678901234567890.10"), Decimal("-1E-7")], uuid.UUID(int=1),
                          [datetime(2030, 1, 2, tzinfo=timezone.utc), date(2030, 1, 2)]))
    expect.assertEqual(
        rows("SELECT stream.unpack_json(fields)::text FROM stream.xrange(%s)", stream),
        ['{"at": ["2030-01-02T00:00:00+00:00", "2030-01-02"], '
         '"id": "00000000-0000-0000-0000-000000000001", '
         '"amounts": [12345678901234567890.10, -0.0000001]}'])


@test()
def a_key_makes_a_repetition_harmless(stream: str) -> None:
    ids = [add(db, stream, number, key=f"key {number % 150}") for number in range(300)]
    expect.assertEqual((ids[:150], payloads(stream)), (ids[150:], list(range(150))))
    for number, key, replace in (1, "a", False), (2, "a", False), (3, "b", True), (4, "b", True):
        add(db, stream, number, key=key, delay=timedelta(hours=1), replace=replace)
    expect.assertEqual(rows("SELECT stream.unpack_json(fields) FROM stream.delayed "
                            "WHERE stream = %s ORDER BY 1", stream), [1, 4])


@test()
def a_key_holds_when_the_due_time_has_come(stream: str) -> None:
    for options in {"delay": 0}, {"delay": 0}, {"at": datetime.now(timezone.utc)}, {}, {"delay": 9}:
        add(db, stream, 1, key="k", **options)
    expect.assertEqual(payloads(stream), [1])
    expect.assertEqual(rows("SELECT id FROM stream.delayed WHERE stream = %s", stream), [])


@test()
def bad_calls_add_nothing(stream: str) -> None:
    def refused(function: Any, *args: Any, **options: Any) -> None:
        with expect.assertRaises((TypeError, ValueError)):
            asyncio.run(awaited(function(*args, **options)))

    for options in ({"run_at": SOON}, {"at": SOON, "delay": 1}, {"at": "tomorrow"}, {"delay": -1},
                    {"delay": "60"}, {"key": ""}, {"key": 7}, {"replace": True, "key": "k"},
                    {"replace": True, "delay": 1}, {"coalesce": True}, {"coalesce": ""},
                    {"coalesce": "k", "key": "k"}, {"coalesce": "k"}):
        refused(add, db, stream, 1, **options)
    for data in Decimal("NaN"), {1, 2}, b"bytes", object():
        refused(add, db, stream, data)
        refused(add_many, db, stream, [1, data])
    for items in "text", {"a": 1}, 5:
        refused(add_many, db, stream, items)
    with blocking("SQLAlchemy") as (session, _):
        for wrong in None, "dbname=x", session.get_bind(), sqlalchemy.orm.sessionmaker():
            refused(add, wrong, stream, 1)
        for wrong in None, db, session, django.db.connection:
            refused(add_async, wrong, stream, 1)
    expect.assertEqual(add_many(db, stream, []), [])
    expect.assertEqual(count_jobs(stream), 0)


@test(stack=[*BLOCKING, *AWAITING])
def a_job_for_a_misspelt_or_renamed_queue_is_refused(stream: str, stack: str) -> None:
    async def refuses(conn: Any, one: Any, many: Any) -> None:
        for function, options in (
                (one, {}), (one, {"delay": 60}), (one, {"key": "k"}),
                (one, {"key": "k", "at": SOON}), (one, {"coalesce": "k", "delay": 60}),
                (many, {}), (many, {"delay": 60})):
            with expect.assertRaisesRegex(LookupError, f'queue "{stream}" does not exist.*xqueue'):
                await awaited(function(conn, stream, [1, 2], **options))

    async def run() -> None:
        async with in_loop(stack) as (conn, transaction), transaction():
            await refuses(conn, add_async, add_many_async)

    rows("SELECT stream.xrename(%s, %s)", stream, f"{stream} renamed")
    if stack in AWAITING:
        asyncio.run(run())
    else:
        with blocking(stack) as (conn, transaction), transaction():
            run_now(refuses(conn, add, add_many))
    expect.assertEqual(rows("SELECT stream.xexists(%s)", stream), [False])


@test()
def drain_undoes_a_failed_job_and_leaves_the_transaction_usable(stream: str) -> None:
    def handler(job: Any) -> None:
        write(job, job.data)
        job.db.execute("SELECT 1 / %s", [job.data])

    add_many(db, stream, [1, 0])
    with db.transaction():
        with expect.assertRaises(psycopg.errors.DivisionByZero):
            drain(db, stream, "g", handler, policy={})
    expect.assertEqual(written(stream), ["1"])


@test()
def drain_raises_the_stop_iteration_of_a_handler(stream: str) -> None:
    add(db, stream, [])
    with db.transaction():
        with expect.assertRaises(StopIteration):
            drain(db, stream, "g", lambda job: next(iter(job.data)), policy={})
        expect.assertEqual(drain(db, stream, "g", id), 1)


@test(in_order=[False, True], is_async=[False, True])
def drain_works_beside_another_open_test_or_says_why_not(stream: str, in_order: bool,
                                                         is_async: bool) -> None:
    async def second() -> int:
        async def handler(job: Any) -> None:
            assert job.data == 2

        if is_async:
            async with in_loop("psycopg") as (conn, transaction), transaction():
                await add_async(conn, stream, 2)
                return await drain_async(conn, stream, "g", handler)
        with db.transaction():
            add(db, stream, 2)
            return drain(db, stream, "g", id)

    rows("SELECT stream.xgroup_declare(%s, 'g', jsonb_build_object('in_order', %s))",
         stream, in_order)
    with psycopg.connect() as first:
        add(first, stream, 1)
        if in_order:
            expect.assertRaisesRegex(RuntimeError, "in_order: false", asyncio.run, second())
        else:
            expect.assertEqual(asyncio.run(second()), 1)
        expect.assertEqual(drain(first, stream, "g", id), 1)


@test()
def the_type_of_a_policy_has_every_option(stream: str) -> None:
    with open(f"{os.environ['STREAM_TREE']}/docs/reference/functions.md") as manual:
        section = manual.read().split("### xgroup_declare")[1].split("###")[0]
    cells = " ".join(re.findall(r"^\| (`.*?) \|", section, re.MULTILINE))
    expect.assertEqual(set(re.findall(r"\w+", cells)), set(Policy.__annotations__))


@test(stack=BLOCKING)
def drain_runs_the_due_jobs_in_the_transaction(stream: str, stack: str) -> None:
    seen = []

    def handler(job: Any) -> None:
        seen.append((job.stream, job.group, job.data["n"]))
        if job.data["n"] == 1:
            add(job.db, stream, {"n": 3})
        if job.data["n"] == "bad":
            add(job.db, stream, "undone")
            raise Undo

    with blocking(stack) as (conn, transaction), contextlib.suppress(Undo), transaction():
        add_many(conn, stream, [{"n": 1}, {"n": 2}])
        add(conn, stream, {"n": "later"}, delay=3600)
        expect.assertEqual(drain(conn, stream, "g", handler, {}), 3)
        add(conn, stream, {"n": "bad"})
        expect.assertRaises(Undo, drain, conn, stream, "g", handler)
        expect.assertEqual(drain(conn, stream, "g", lambda job: None), 1)
        add(conn, stream, {"n": "due"}, delay=0)
        expect.assertEqual(drain(conn, stream, "g", lambda job: None), 1)
        raise Undo
    expect.assertEqual(seen, [(stream, "g", n) for n in (1, 2, 3, "bad")])
    expect.assertEqual(count_jobs(stream), 0)


@test(stack=BLOCKING, undo=[False, True])
def drain_restores_the_role_and_keeps_other_settings(stream: str, stack: str, undo: bool) -> None:
    def handler(job: Any) -> None:
        cursor = job.db.cursor()
        cursor.execute("SELECT current_setting('role'), current_setting('app.tenant', true) = 'a'")
        role, has_tenant = cursor.fetchone()
        seen.append((role, bool(has_tenant)))
        cursor.execute("SET LOCAL app.tenant = 'a'")
        if undo:
            cursor.execute("SELECT stream.undo_settings()")
        cursor.execute("SET LOCAL ROLE pg_database_owner")

    if stack.startswith("SQLAlchemy") and not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    seen: list[Any] = []
    with blocking(stack) as (conn, transaction), transaction():
        add_many(conn, stream, [1, 2])
        drain(conn, stream, "g", handler, {})
    expect.assertEqual(seen, [("none", False), ("none", not undo)])


@test()
def drain_parses_jsonb_on_the_connection_of_django(stream: str) -> None:
    def handler(job: Any) -> None:
        for handle in job.db, job.connect():
            expect.assertEqual(handle.execute("SELECT '{}'::jsonb").fetchone(), ({},))
        expect.assertEqual(Note.objects.get(stream=stream).body, {"a": 1})

    if not NEW_DJANGO:
        raise unittest.SkipTest("needs Django 4.2")
    Note.objects.create(stream=stream, body={"a": 1})
    add(db, stream, 1)
    with django.db.transaction.atomic():
        expect.assertEqual(drain(django.db.connection, stream, "g", handler, {}), 1)


@test(stack=AWAITING)
def drain_async_does_the_same(stream: str, stack: str) -> None:
    async def handler(job: Any) -> None:
        await add_async(job.db, f"{stream} next", job.data)
        if job.data == "bad":
            raise Undo

    async def run() -> None:
        async with in_loop(stack) as (conn, transaction), transaction():
            await add_many_async(conn, stream, [1, 2])
            expect.assertEqual(await drain_async(conn, stream, "g", handler, {}), 2)
            await add_async(conn, stream, "due", delay=0)
            expect.assertEqual(await drain_async(conn, stream, "g", handler), 1)
            await add_async(conn, stream, "bad")
            with expect.assertRaises(Undo):
                await drain_async(conn, stream, "g", handler)

    declared(f"{stream} next")
    asyncio.run(run())
    expect.assertEqual(payloads(f"{stream} next"), [1, 2, "due"])
    expect.assertEqual(rows("SELECT acked FROM stream.groups WHERE stream = %s", stream), [3])


@test(stack=["SQLAlchemy", "SQLAlchemy with asyncio"], engines=["one", "one for each job"])
def sqlalchemy_writes_in_the_transaction_of_the_job(stream: str, stack: str, engines: str) -> None:
    def use(session: Any, job: Any) -> None:
        notice_handlers.add(len(job.db._notice_handlers))
        for end in session.commit, session.rollback:
            session.execute(sqlalchemy.text("INSERT INTO done VALUES (:s, :v)"),
                            {"s": stream, "v": f"{end.__name__} {job.data}"})
            end()
        if job.attempt == 1:
            raise Undo

    def in_thread(job: Any) -> None:
        write(job, "before")
        engine = shared or sqlalchemy.create_engine(url, creator=job.connect)
        with sqlalchemy.orm.Session(engine) as session:
            use(session, job)

    async def coroutine(job: Any) -> None:
        await write(job, "before")
        engine = shared or sqlalchemy.ext.asyncio.create_async_engine(url,
                                                                      async_creator=job.connect)
        async with sqlalchemy.ext.asyncio.AsyncSession(engine) as session:
            await session.run_sync(use, job)

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    url, notice_handlers = "postgresql+psycopg://", set()
    shared = from_manual(stack, 2) if engines == "one" else None
    add_many(db, stream, range(9))
    worker = work_off(stream, coroutine if "asyncio" in stack else in_thread, transactional=True,
                      concurrency=3)
    expect.assertEqual(notice_handlers, {0})
    expect.assertEqual((written(stream), [type(error) for _, error in worker.errors]),
                       (["before"] * 9 + [f"commit {n}" for n in range(9)], [Undo] * 9))


@test(kind=["threads", "asyncio"])
def django_gets_new_connections_after_a_restart(stream: str, kind: str) -> None:
    def handler(job: Any) -> None:
        Note.objects.create(stream=stream, body=job.data)

    async def coroutine(job: Any) -> None:
        await sync_to_async(handler)(job)

    with working(stream, handler if kind == "threads" else coroutine,
                 concurrency=3 if kind == "threads" else 1) as worker:
        for numbers in range(6), range(6, 12):
            add_many(db, stream, numbers)
            until_drained(stream)
            db.execute("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity "
                       "WHERE application_name = 'django' AND datname = current_database()")
    django.db.connection.close()
    expect.assertEqual((sorted(notes(stream)), len(worker.errors)),
                       (list(range(12)), kind == "asyncio"))


@test()
def django_drops_a_connection_that_has_expired_between_jobs(stream: str) -> None:
    connections = []

    def handler(job: Any) -> None:
        Note.objects.create(stream=stream, body=job.data)
        connections.append(django.db.connections["default"])
        connections[-1].close_at = None     # as with CONN_MAX_AGE

    with working(stream, handler) as worker:
        for number in range(2):
            add(db, stream, number)
            until_drained(stream)
            connections[-1].close_at = 0
            db.execute("SELECT pg_terminate_backend(%s, 60000)",
                       [connections[-1].connection.info.backend_pid])
    expect.assertEqual((sorted(notes(stream)), worker.errors), ([0, 1], []))


@test()
def django_writes_in_the_transaction_of_the_job(stream: str) -> None:
    committed = []

    def handler(job: Any) -> None:
        django.db.close_old_connections()
        note = Note.objects.create(stream=stream, body={"job": job.data})
        django.db.transaction.on_commit(lambda: committed.append((job.data, notes(stream))))
        add(django.db.connection, f"{stream} next", job.data)
        with contextlib.suppress(django.db.IntegrityError):
            Note.objects.create(stream=stream, body={"job": job.data})
        for body in "undone", "kept":
            with contextlib.suppress(Undo), django.db.transaction.atomic(durable=True):
                Note.objects.create(stream=stream, body=body)
                django.db.transaction.on_commit(lambda body=body: committed.append(body))
                if body == "undone":
                    raise Undo
        read = next(Note.objects.filter(id=note.id).iterator())
        assert (read.body, read.at) == (note.body, note.at)
        if job.attempt == 1:
            raise Undo

    if not NEW_DJANGO:
        raise unittest.SkipTest("needs Django 4.2")
    declared(f"{stream} next")
    add(db, stream, 1)
    worker = work_off(stream, handler, transactional=True,
                      conninfo="options='-c TimeZone=Europe/Oslo'")
    expect.assertEqual([type(error) for _, error in worker.errors], [Undo])
    expect.assertEqual((notes(stream), payloads(f"{stream} next")), ([{"job": 1}, "kept"], [1]))
    expect.assertEqual(committed, [(1, [{"job": 1}, "kept"]), "kept"])


@test()
def a_database_that_is_down_fails_only_the_jobs_that_need_it(stream: str) -> None:
    def handler(job: Any) -> None:
        attempts.append((job.data, job.attempt))
        with contextlib.suppress(*[django.db.OperationalError] * (job.data == "caught")):
            if job.data != "unused":
                Note.objects.using("down").count()
        Note.objects.create(stream=stream, body=job.data)

    if not NEW_DJANGO:
        raise unittest.SkipTest("needs Django 4.2")
    attempts: list[tuple[str, int]] = []
    add_many(db, stream, ["unused", "caught", "needed"])
    with working(stream, handler, transactional=True, policy={"max_deliveries": 1}) as worker:
        until(lambda: len(attempts) > 3 or attempts and dead(stream))
    expect.assertEqual((notes(stream), [data for data, _ in dead(stream)], len(attempts)),
                       (["unused", "caught"], ["needed"], 3))
    expect.assertEqual({type(error) for _, error in worker.errors}, {django.db.OperationalError})


@test(sql=["SELECT count(*) FROM done", "INSERT INTO done VALUES ('beside', '')"])
def an_inner_atomic_block_undoes_what_it_has_run_on_db(stream: str, sql: str) -> None:
    def handler(job: Any) -> None:
        with django.db.transaction.atomic():
            Note.objects.create(stream=stream, body="kept")
            with contextlib.suppress(Undo), django.db.transaction.atomic():
                Note.objects.create(stream=stream, body="undone")
                job.db.execute(sql)
                raise Undo

    if not NEW_DJANGO:
        raise unittest.SkipTest("needs Django 4.2")
    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual((notes(stream), written("beside"), dead(stream)), (["kept"], [], []))


@test()
def a_setting_of_db_may_begin_an_atomic_block_that_is_undone(stream: str) -> None:
    def handler(job: Any) -> None:
        with contextlib.suppress(Undo), django.db.transaction.atomic():
            job.db.execute("SET LOCAL lock_timeout = '1min'")
            Note.objects.create(stream=stream, body=1)
            raise Undo
        write(job, "after")

    if not NEW_DJANGO:
        raise unittest.SkipTest("needs Django 4.2")
    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual((notes(stream), written(stream), dead(stream)), ([], ["after"], []))


@test()
def django_rolls_back_after_a_commit_and_keeps_the_error(stream: str) -> None:
    def handler(job: Any) -> None:
        if job.data == "fatal":
            with django.db.transaction.atomic():
                write(job, 1)
                raise pg_stream_worker.Fatal("hopeless")
        django.db.transaction.set_autocommit(False)
        for end in django.db.transaction.commit, django.db.transaction.rollback:
            Note.objects.create(stream=stream, body=end.__name__)
            end()

    if not NEW_DJANGO:
        raise unittest.SkipTest("needs Django 4.2")
    add_many(db, stream, ["manual", "fatal"])
    worker = work_off(stream, handler, transactional=True)
    expect.assertEqual((notes(stream), [str(error) for _, error in worker.errors]),
                       (["commit"], ["hopeless"]))


@test(outer=["lock", "lock write", "write", "lock COMMIT SELECT"], inner=["lock write", "SELECT"])
def a_write_past_anothers_lock_is_refused(stream: str, outer: str, inner: str) -> None:
    def handler(job: Any) -> None:
        with job.connect() as first, job.connect() as second:
            for handle, steps in (first, outer), (second, inner):
                for step in steps.split():
                    handle.execute(statements.get(step, step))

    statements = {"lock": "TABLE done FOR UPDATE", "write": "INSERT INTO done VALUES ('', '')"}
    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual(["overlapped" in error for _, error in dead(stream)],
                       [True] * (outer in ("lock", "lock write") and "write" in inner))


def warnings_of(stream: str, handler: Any, part: str) -> int:
    """Runs two jobs, and counts the warnings that contain the text."""
    if not (NEW_DJANGO and NEW_SQLALCHEMY):
        raise unittest.SkipTest("needs Django 4.2 and SQLAlchemy 2")
    declared(f"{stream} next")
    pg_stream_worker._loan.warn_once.cache_clear()
    Warnings.texts.clear()
    add_many(db, stream, [1, 2])
    worker = work_off(stream, handler, transactional=True)
    expect.assertEqual([error for _, error in worker.errors if not isinstance(error, Undo)], [])
    return sum(part in text for text in Warnings.texts)


@test(stack=["Django", "Session", "Connection"],
      steps=["db write undo", "read db undo", "db write", "write undo", "db write undo fail"])
def a_write_that_outlives_its_block_is_logged_once(stream: str, stack: str, steps: str) -> None:
    def handler(job: Any) -> None:
        engine = sqlalchemy.create_engine("postgresql+psycopg://", creator=job.connect)
        begin = {"Django": django.db.transaction.atomic, "Connection": engine.begin,
                 "Session": sqlalchemy.orm.sessionmaker(engine).begin}[stack]
        job.db.execute("NOTIFY before")
        with contextlib.suppress(*[Undo] * ("fail" not in steps)), begin() as orm:
            for step in steps.split():
                if step == "undo":
                    raise Undo
                if step == "db":
                    write(job, "db")
                elif step == "write":
                    add(orm or django.db.connection, f"{stream} next", 1)
                else:
                    orm.execute(sqlalchemy.select(1)) if orm else Note.objects.count()

    stays = "db" in steps and "fail" not in steps and not (stack == "Django" and "undo" in steps)
    visible = steps.startswith("read")     # begin() tells the driver nothing
    expect.assertEqual((warnings_of(stream, handler, "did not cover"), written(stream)),
                       (stays and visible and "undo" in steps, ["db"] * 2 * stays))


@test(kind=["Session", "Connection"], block=[False, True], first=[False, True])
def a_readers_rollback_is_logged(stream: str, kind: str, block: bool, first: bool) -> None:
    async def handler(job: Any) -> None:
        engine = pg_stream_worker.job_engine(is_async=True)
        orm = sqlalchemy.ext.asyncio.AsyncSession(engine) if kind == "Session" else engine.connect()
        with contextlib.suppress(Undo):
            async with orm, orm.begin() if block else contextlib.nullcontext():
                for on_db in first, not first:
                    await (write(job, "db") if on_db else orm.execute(sqlalchemy.select(1)))
                raise Undo

    expect.assertEqual((warnings_of(stream, handler, "did not cover"), written(stream)),
                       (not first, ["db"] * 2))
    expect.assertFalse(sqlalchemy.Engine._has_events, "other engines are left alone")


# A job starts while another thread is in the middle of importing django.db.
LAZY_IMPORT = """
import concurrent.futures, sys
from pg_stream_worker._django import django_db
jobs = []
def start_job(event, arguments):
    if event == "import" and arguments[0] == "django.db.utils":
        jobs.append(concurrent.futures.ThreadPoolExecutor().submit(django_db))
        concurrent.futures.wait(jobs, 0.2)
sys.addaudithook(start_job)
import django.db
print([job.result() for job in jobs])
"""


@test()
def a_handler_may_import_django(stream: str) -> None:
    output = subprocess.check_output([sys.executable, "-c", LAZY_IMPORT], cwd=sys.path[0])
    expect.assertEqual(output, b"[None]\n")


@test(kind=["connect", "raw_connection"], steps=["write", "write commit", "commit"])
def a_write_that_is_left_open_is_logged_once(stream: str, kind: str, steps: str) -> None:
    def handler(job: Any) -> None:
        engine = sqlalchemy.create_engine("postgresql+psycopg://", creator=job.connect)
        connection = getattr(engine, kind)()
        afterwards.callback(connection.invalidate)
        for step in steps.split():
            add(connection, f"{stream} next", 1) if step == "write" else connection.commit()
        connection.execute(sqlalchemy.select(1) if kind == "connect" else "SELECT")

    with contextlib.ExitStack() as afterwards:
        expect.assertEqual(warnings_of(stream, handler, "job.connect open"), steps == "write")
    if "write" in steps:
        expect.assertEqual(payloads(f"{stream} next"), [1, 1])


@test()
def sessions_that_only_read_may_overlap(stream: str) -> None:
    def handler(job: Any) -> None:
        with sqlalchemy.orm.Session(engine) as outer:
            outer.execute(count)
            with sqlalchemy.orm.Session(engine) as inner:
                inner.execute(count)
            write(job, 1)

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    engine, count = pg_stream_worker.job_engine(), sqlalchemy.text("SELECT count(*) FROM done")
    add(db, stream, 1)
    expect.assertEqual((work_off(stream, handler, transactional=True).errors, written(stream)),
                       ([], ["1"]))


@test(sql=["SELECT", "SELECT pg_advisory_xact_lock(2)", "SET LOCAL jit = off", "SELECT 1 / 0"])
def closing_a_session_keeps_a_lock_of_db_or_fails(stream: str, sql: str) -> None:
    def handler(job: Any) -> None:
        with contextlib.suppress(sqlalchemy.exc.DBAPIError), engine.connect() as session:
            session.exec_driver_sql("SELECT")
            beside(job.db.execute, "SELECT pg_advisory_xact_lock(1)")
            session.exec_driver_sql(sql)
        write(job, "free" if rows("SELECT pg_try_advisory_xact_lock(1)")[0] else "held")

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    engine = pg_stream_worker.job_engine()
    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual((written(stream), ["would also undo" in error for _, error in dead(stream)]),
                       ([], [True]) if "SET" in sql or "/" in sql else (["held"], []))


@test(is_async=[False, True])
def the_engine_adapts_values_on_every_connection(stream: str, is_async: bool) -> None:
    def use(connection: Any) -> None:
        types = sqlalchemy.dialects.postgresql
        seen.extend(connection.execute(sqlalchemy.select(
            sqlalchemy.cast({"a": "1"}, types.HSTORE),
            sqlalchemy.cast([Decimal(1), 1.1], types.JSONB))))

    def in_thread(job: Any) -> None:
        with engine.begin() as connection:
            use(connection)

    async def coroutine(job: Any) -> None:
        async with engine.begin() as connection:
            await connection.run_sync(use)

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    db.execute("CREATE EXTENSION IF NOT EXISTS hstore")
    seen: list[Any] = []
    engine = pg_stream_worker.job_engine(
        is_async=is_async, json_serializer=functools.partial(json.dumps, default=str),
        json_deserializer=functools.partial(json.loads, parse_float=Decimal))
    for _ in range(2):      # the second worker has new connections
        add_many(db, stream, range(4))
        worker = work_off(stream, coroutine if is_async else in_thread, transactional=True,
                          concurrency=4)
        expect.assertEqual(worker.errors, [])
    expect.assertEqual(seen, [({"a": "1"}, ["1", Decimal("1.1")])] * 8)
    expect.assertRaises(TypeError, pg_stream_worker.job_engine, connect_args={"user": "other"})


@test()
def job_engine_refuses_sqlalchemy_1(stream: str) -> None:
    with unittest.mock.patch.object(sqlalchemy, "__version__", "1.4.46"):
        expect.assertRaisesRegex(RuntimeError, "needs SQLAlchemy 2", pg_stream_worker.job_engine)


@test(kind=["Session", "Connection", "in a block"])
def an_abandoned_session_fails_the_attempt_if_it_has_written(stream: str, kind: str) -> None:
    def handler(job: Any) -> None:
        with job.db.transaction() if kind == "in a block" else contextlib.nullcontext():
            (sqlalchemy.orm.Session(engine) if kind == "Session" else engine.connect()).execute(
                sqlalchemy.text("INSERT INTO done SELECT :s, 'half' WHERE :writes"),
                {"s": stream, "writes": job.data != "reads"})
        gc.collect()
        if job.data != "writes last":
            write(job, job.data)

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    engine = pg_stream_worker.job_engine()
    add_many(db, stream, ["writes", "writes last", "reads"])
    with expect.assertNoLogs("sqlalchemy.pool", logging.ERROR):
        work_off(stream, handler, transactional=True)
    expect.assertEqual((written(stream), ["uncommitted" in error for _, error in dead(stream)]),
                       (["reads"], [True, True]))
    add(db, stream, "writes last")
    with db.transaction():
        expect.assertRaisesRegex(psycopg.Error, "uncommitted", drain, db, stream, "g", handler)


@test(way=["close", "rollback", "text", "db", "session"])
def a_refused_rollback_lets_the_handlers_error_through(stream: str, way: str) -> None:
    async def handler(job: Any) -> None:
        async with job.db.transaction(), contextlib.AsyncExitStack() as afterwards:
            afterwards.push_async_callback(write, job, "cleanup")
            if way == "session":
                handle = await afterwards.enter_async_context(sqlalchemy.ext.asyncio.AsyncSession(
                    pg_stream_worker.job_engine(is_async=True)))
            else:
                handle = job.db if way == "db" else await job.connect()
                ends = {"close": handle.close, "text": lambda: handle.execute("ROLLBACK")}
                afterwards.push_async_callback(ends.get(way, handle.rollback))
            await add_async(handle, "beside", 1)
            await beside(write, job, "beside")
            raise Undo

    async def drained() -> None:
        async with await psycopg.AsyncConnection.connect() as connection:
            await add_async(connection, stream, 2)
            await pg_stream_worker.drain_async(connection, stream, "g", handler)

    if way == "session" and not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    add(db, stream, 1)
    worker = work_off(stream, handler, transactional=True)
    expect.assertEqual(({type(error) for _, error in worker.errors}, written(stream)), ({Undo}, []))
    expect.assertRaises(Undo, asyncio.run, drained())


@test(then=["returns", "reuses the handle"], when=["idle", "busy"])
def a_collected_session_is_rolled_back_or_fails(stream: str, then: str, when: str) -> None:
    def handler(job: Any) -> None:
        engine = sqlalchemy.create_engine("postgresql+psycopg://", creator=job.connect)
        session = sqlalchemy.orm.Session(engine)
        session.execute(insert, {"s": stream, "v": "half", "writes": job.data == "writes"})
        with job.db.lock if when == "busy" else contextlib.nullcontext():
            del session
            gc.collect()
        write(job, job.data)
        if then != "returns":
            with engine.connect() as undone:
                undone.execute(insert, {"s": stream, "v": "undone", "writes": True})

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    insert = sqlalchemy.text("INSERT INTO done SELECT :s, :v WHERE :writes")
    add_many(db, stream, ["writes", "reads"])
    work_off(stream, handler, transactional=True)
    expect.assertEqual((written(stream), ["uncommitted" in error for _, error in dead(stream)]),
                       (["reads"], [True]) if when == "busy" else (["reads", "writes"], []))


@test(actor=["the same thread", "another thread"], end=["commit", "rollback"])
def a_transaction_may_send_its_first_write_in_a_block_of_db(stream: str, actor: str,
                                                            end: str) -> None:
    def handler(job: Any) -> None:
        handle = job.connect()
        first = threading.Thread(target=handle.execute,
                                 args=("INSERT INTO done VALUES (%s, 'first')", [stream]))
        with job.db.transaction():
            if actor == "another thread":
                first.start()
                first.join()
            else:
                first.run()
        getattr(handle, end)()

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    is_safe = (actor, end) == ("the same thread", "commit")
    expect.assertEqual((written(stream), ["overlapped" in error for _, error in dead(stream)]),
                       (["first"], []) if is_safe else ([], [True]))


@test(atomic=[False, True])
def a_rolled_back_block_of_db_drops_its_commit_hooks(stream: str, atomic: bool) -> None:
    def note(body: str) -> None:
        Note.objects.create(stream=stream, body=body)
        django.db.transaction.on_commit(lambda: called.append(body))

    def handler(job: Any) -> None:
        with django.db.transaction.atomic() if atomic else contextlib.nullcontext():
            note("a")
            with job.db.transaction():
                note("b")
                with contextlib.suppress(Undo), job.db.transaction():
                    with job.db.transaction():
                        note("undone")
                    raise Undo
                note("c")

    if not NEW_DJANGO:
        raise unittest.SkipTest("needs Django 4.2")
    called: list[str] = []
    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual((sorted(notes(stream)), called), (list("abc"), list("abc")))


@test(is_async=[False, True])
def a_refused_rollback_does_not_replace_a_snooze(stream: str, is_async: bool) -> None:
    def decide(job: Any) -> None:
        attempts.append(job.attempt)
        if len(attempts) == 1:
            raise pg_stream_worker.Snooze("1ms")

    def in_thread(job: Any) -> None:
        with engine.begin() as connection:
            connection.exec_driver_sql("SET LOCAL jit = off")
            beside(job.db.execute, "NOTIFY beside")
            decide(job)

    async def coroutine(job: Any) -> None:
        async with engine.begin() as connection:
            await connection.exec_driver_sql("SET LOCAL jit = off")
            await beside(job.db.execute, "NOTIFY beside")
            decide(job)

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    attempts: list[int] = []
    engine = pg_stream_worker.job_engine(is_async=is_async)
    add(db, stream, 1)
    worker = work_off(stream, coroutine if is_async else in_thread, transactional=True)
    expect.assertEqual((attempts, worker.errors), ([1, 1], []))


@test()
def a_handle_may_begin_with_a_transaction_block(stream: str) -> None:
    def handler(job: Any) -> None:
        insert = "INSERT INTO done VALUES (%s, %s)"
        with job.connect() as handle:
            with contextlib.suppress(Undo), handle.transaction():
                handle.execute(insert, [stream, "undone"])
                raise Undo
            with handle.transaction():
                handle.execute(insert, [stream, "kept"])
            handle.execute(insert, [stream, "rolled back"])
            handle.rollback()
            with job.db.transaction():      # a reader outlives the block in which it began
                handle.execute("SELECT")
            handle.execute(insert, [stream, "rolled back too"])
            handle.rollback()

    add(db, stream, 1)
    worker = work_off(stream, handler, transactional=True)
    expect.assertEqual((worker.errors, written(stream)), ([], ["kept"]))


@test()
def a_pooled_connection_of_asyncpg_adds_jobs(stream: str) -> None:
    async def produce() -> None:
        async with asyncpg.create_pool(min_size=1) as pool, pool.acquire() as conn:
            expect.assertRaisesRegex(TypeError, "await add_async", add, conn, stream, 0)
            await add_async(pool, stream, 1)
            await add_many_async(conn, stream, [2])
            with contextlib.suppress(Undo):
                async with conn.transaction():
                    await add_async(conn, stream, 3)
                    raise Undo

    asyncio.run(produce())
    expect.assertEqual(payloads(stream), [1, 2])


@test()
def a_needless_rollback_does_not_wait_for_the_connection(stream: str) -> None:
    """The garbage collector may run it in a thread that is in the middle of a statement."""
    def handler(job: Any) -> None:
        idle, abandoned = job.connect(), job.connect()
        abandoned.execute("SELECT")
        handles.append(abandoned)
        idle.lock = abandoned.lock = None
        idle.rollback()

    handles: list[Any] = []
    add(db, stream, 1)
    expect.assertEqual(work_off(stream, handler, transactional=True).errors, [])
    expect.assertRaisesRegex(psycopg.InterfaceError, "has ended", handles[0].rollback)


@test(source=["generate_series(0, 3)", "generate_series(0, 3), lo_create(0)"])
def a_server_side_reader_may_overlap_sessions_that_write(stream: str, source: str) -> None:
    def handler(job: Any) -> None:
        with sqlalchemy.orm.Session(engine) as reader:
            for number in reader.scalars(numbers):
                with contextlib.suppress(Undo), sqlalchemy.orm.Session(engine) as writer:
                    writer.execute(insert, {"stream": stream, "value": str(number)})
                    if number % 2:
                        raise Undo
                    writer.commit()

    if not NEW_SQLALCHEMY:
        raise unittest.SkipTest("needs SQLAlchemy 2")
    engine = pg_stream_worker.job_engine()
    numbers = sqlalchemy.text(f"SELECT * FROM {source}").execution_options(yield_per=1)
    insert = sqlalchemy.text("INSERT INTO done VALUES (:stream, :value)")
    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual((written(stream), ["would also undo" in error for _, error in dead(stream)]),
                       ([], [True]) if "lo_create" in source else (["0", "2"], []))


db.execute("""CREATE FUNCTION add_note() RETURNS int LANGUAGE sql
        AS $$INSERT INTO note(stream) VALUES ('outside') RETURNING 1$$;
    CREATE PROCEDURE make_note() LANGUAGE sql AS 'SELECT add_note()'""")


def copy_note(notes: Any, debug: bool) -> None:
    own, sql = django.db.connections[notes.db], "COPY note(stream) FROM STDIN"
    with unittest.mock.patch.object(own, "force_debug_cursor", debug), own.cursor() as cursor:
        if NEW_DJANGO:
            with cursor.copy(sql) as copy:
                copy.write_row(["outside"])
        else:
            cursor.copy_expert(sql, io.StringIO("outside"))


def in_atomic(notes: Any) -> None:
    with django.db.transaction.atomic(notes.db):
        with django.db.transaction.atomic(notes.db):
            notes.count()
        django.db.connections[notes.db].cursor().execute("SELECT add_note()")


WRITES = {
    "COPY": functools.partial(copy_note, debug=False),
    "COPY with DEBUG": functools.partial(copy_note, debug=True),
    "stream or copy_from": lambda notes: (
        list(django.db.connections[notes.db].cursor().stream("SELECT add_note()")) if NEW_DJANGO
        else django.db.connections[notes.db].cursor().copy_from(
            io.StringIO("outside"), "note", columns=["stream"])),
    "callproc": lambda notes: django.db.connections[notes.db].cursor().callproc("add_note"),
    "iterator": lambda notes: list(notes.extra(select={"n": "add_note()"}).iterator()),
    "atomic": in_atomic,
    "create": lambda notes: notes.create(stream="outside", body=1),
    "update": lambda notes: notes.update(body=2),
    "delete": lambda notes: notes.delete(),
    "executemany": lambda notes: django.db.connections[notes.db].cursor().executemany(
        "/* a\n b */ -- c\n insert INTO note(stream) VALUES (%s)", [["outside"]]),
    **{sql: lambda notes, sql=sql: django.db.connections[notes.db].cursor().execute(sql)
       for sql in (
        "WITH n AS (INSERT INTO note(stream) VALUES ('outside') RETURNING 1) TABLE n",
        "WITH n AS (SELECT '--') /* ' */ update note AS m SET body = '2' FROM n",
        'WITH "\'" AS MATERIALIZED(DELETE FROM note RETURNING 1) SELECT \'\'',
        "SELECT add_note()", "CALL make_note()", "TRUNCATE note", "SELECT FROM note FOR UPDATE",
        "SET LOCAL lock_timeout = 0; DELETE FROM note")},
    "add": lambda notes: add(django.db.connections[notes.db], "beside", 1),
    "add_many": lambda notes: add_many(django.db.connections[notes.db], "beside", [1], delay=1)}


@test(cause=["async def", "asyncio.run", "search_path", "time zone",
             *["psycopg 2"] * (not NEW_DJANGO)])
def django_must_not_write_outside_the_transaction(stream: str, cause: str) -> None:
    """It may read there, and write to another database.  Catching the refusal does not help."""
    def act(job: Any) -> None:
        with django.db.transaction.atomic(alias), django.db.transaction.atomic(alias):
            django.db.connections[alias].cursor().execute(
                "WITH n AS (SELECT max(id) update, '(DELETE FROM t)', $a$; DELETE FROM t$a$, "
                "E'\\'; DELETE FROM t' FROM note) SELECT FROM n, note")
        expect.assertEqual(len(list(Note.objects.using(alias).filter(stream=stream).iterator())), 1)
        django.db.connections["elsewhere"].cursor().execute(
            "CREATE TEMP TABLE IF NOT EXISTS t(); DELETE FROM t")
        django.db.connections["elsewhere"].cursor().execute("DELETE FROM t")
        if job.data in WRITES:
            with contextlib.suppress(psycopg.Error):
                WRITES[job.data](Note.objects.using(alias).filter(stream=stream))

    async def coroutine(job: Any) -> None:
        await sync_to_async(act)(job)

    alias = {"search_path": "other", "time zone": "eastern"}.get(cause, "default")
    handler = {"async def": coroutine, "asyncio.run": lambda job: asyncio.run(coroutine(job))}
    for step in django.db.connections.close_all, Note.objects.count:
        asyncio.run(sync_to_async(step)())      # that thread's connection is older than the worker
    Note.objects.create(stream=stream, body=1)
    before = count_jobs("beside")
    add_many(db, stream, [*WRITES, "reads"])
    work_off(stream, handler.get(cause, act), transactional=True, policy={"max_deliveries": 1})
    expect.assertEqual([(data, f'"{alias}" would commit outside' in error)
                        for data, error in dead(stream)], [(name, True) for name in WRITES])
    expect.assertEqual((notes(stream), notes("outside"), count_jobs("beside")), ([1], [], before))


@test(begin=["atomic", "BEGIN"])
def django_reads_outside_in_its_own_transaction_and_may_write_later(stream: str,
                                                                    begin: str) -> None:
    def read() -> None:
        django.db.connection.close()        # the guard must identify a new connection
        with django.db.connection.cursor() as cursor, contextlib.ExitStack() as block:
            if begin == "atomic":
                block.enter_context(django.db.transaction.atomic())
            else:
                cursor.execute("BEGIN")
                block.callback(cursor.execute, "COMMIT")
            cursor.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            cursor.execute("SHOW transaction_isolation")
            levels.extend(cursor.fetchone())
        Note.objects.count()

    async def handler(job: Any) -> None:
        await sync_to_async(read)()

    levels: list[str] = []
    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    asyncio.run(sync_to_async(Note.objects.create)(stream=stream, body=1))
    expect.assertEqual((levels, dead(stream), notes(stream)), (["repeatable read"], [], [1]))


print("# psycopg", psycopg.__version__, "Django", django.__version__, "SQLAlchemy",
      sqlalchemy.__version__, "Python", sys.version.split()[0])
main()
