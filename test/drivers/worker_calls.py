"""What handlers, schedules' data and error callbacks find when the worker calls them."""

import asyncio
import contextlib
import contextvars
import subprocess
import sys
import threading
import unittest.mock

import asgiref.local
import asgiref.sync
import django.conf
import django.urls
import psycopg
from django.core.cache import caches
from django.core.cache.backends.locmem import LocMemCache
from django.db import connection
from django.utils import timezone, translation
from pg_stream_worker import StartupError, Worker, _loan, _periodic, _worker, add, add_many
from worker_harness import (PATIENCE, QUICK, Trial, db, driven, expect, main, rows, test, until,
                            until_drained, work_off, write)

KINDS = "threads", "asyncio"
ASGIREF = [int(part) for part in asgiref.__version__.split(".")[:2]]
ONCE = {"max_deliveries": 1}


class Cache(LocMemCache):
    closed = 0

    def close(self, **_):
        self.closed += 1


django.conf.settings.configure(
    DEBUG=True, USE_TZ=True, TIME_ZONE="Asia/Tokyo", LANGUAGE_CODE="fr", FORCE_SCRIPT_NAME="/shop",
    CACHES={"default": {"BACKEND": "__main__.Cache"}, "unused": {"BACKEND": "no.such.Cache"}},
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": db.info.dbname,
                           "CONN_MAX_AGE": None, "OPTIONS": {"application_name": "django"}}})
django.setup()
tenant, local = contextvars.ContextVar("tenant"), asgiref.local.Local()


def run_until(worker, function, *arguments):
    """Runs the worker in this thread and its context, as a management command does."""
    async def run():
        async with worker:
            await asyncio.to_thread(function, *arguments)

    contextvars.copy_context().run(asyncio.run, run())


def payloads(stream):
    return rows("SELECT stream.unpack_json(fields) FROM stream.xrange(%s)", stream)


def as_callback(kind, function):
    async def coroutine(*arguments):
        await asyncio.to_thread(int)
        return function(*arguments)

    return {"plain": function, "async": coroutine, "lambda": lambda *a: coroutine(*a)}[kind]


def change_locals():
    translation.activate("de")
    timezone.activate("Europe/Oslo")
    django.urls.set_urlconf("other.urls")


@test(role=["handler", "data", "on_error"], kind=["plain", "async"])
def each_call_finds_what_a_request_would(stream, role, kind):
    def look(*_):
        seen.append((translation.get_language(), timezone.get_current_timezone_name(),
                     django.urls.get_urlconf(), caches["default"] is not ours, tenant.get()))
        change_locals()
        tenant.set("changed")

    seen, ours, function = [], caches["default"], as_callback(kind, look)
    worker = Worker(on_error=function if role == "on_error" else None)
    if role == "data":
        worker.schedule(stream, "p", every=1, data=function)
    else:
        add_many(db, stream, [1, 2])
        worker.handler(stream, "g", policy=ONCE)(function if role == "handler" else len)
    tenant.set("ours")
    change_locals()
    run_until(worker, until, lambda: len(seen) > 1)
    expect.assertEqual(set(seen), {("fr", "Asia/Tokyo", None, True, "ours")})
    expect.assertEqual((translation.get_language(), caches["default"] is ours), ("de", True))


@test(kind=KINDS, transactional=[False, True])
def jobs_that_run_at_once_share_no_cache_client(stream, kind, transactional):
    def steps(job):
        clients.append(caches["default"])
        yield asyncio.to_thread(together.wait) if kind == "asyncio" else together.wait()

    clients, together, worker = [caches["default"]], threading.Barrier(4, None, PATIENCE), Worker()
    worker.handler(stream, "g", policy=ONCE, concurrency=4, transactional=transactional)(
        driven(kind, steps))
    add_many(db, stream, range(8))
    run_until(worker, until_drained, stream)
    expect.assertEqual(len(set(clients[:5])), 5)
    expect.assertEqual([len(set(clients)), sum(each.closed for each in set(clients[1:]))],
                       [5 if kind == "threads" else 9, 8])


@test()
def a_thread_keeps_the_programs_own_variables_but_no_query_log(stream):
    def handler(job):
        seen.append((len(connection.queries), getattr(local, "name", None),
                     django.urls.get_script_prefix()))
        connection.cursor().execute("SELECT")

    seen, local.name, worker = [], "ours", Worker()
    worker.handler(stream, "g", policy=ONCE)(handler)
    add_many(db, stream, [1, 2])
    run_until(worker, until_drained, stream)
    # Other versions keep a Local's values by thread.
    inherits = hasattr(asgiref.local, "contextvars") and ASGIREF < [3, 12]
    expect.assertEqual(seen, [(0, "ours" if inherits else None, "/shop/")] * 2)


@test()
def async_to_sync_brings_nothing_of_the_workers_thread_back(stream):
    """That is how Django runs an async task."""
    async def look():
        seen.append((translation.get_language(), timezone.get_current_timezone_name(),
                     django.urls.get_urlconf(), caches["default"] is ours))

    seen, ours, worker = [], caches["default"], Worker()
    worker.handler(stream, "g", policy=ONCE)(lambda job: asgiref.sync.async_to_sync(look)())
    add(db, stream, 1)
    change_locals()
    run_until(worker, until_drained, stream)
    expect.assertEqual(seen, [("fr", "Asia/Tokyo", None, False)])


@test(kind=KINDS)
def asgiref_may_keep_anything_in_its_context_variable(stream, kind):
    def run():
        contextvars.ContextVar("asgiref.local").set(object())       # as from 3.12 on
        run_until(worker, until_drained, stream)

    seen, worker = [], Worker()
    worker.handler(stream, "g", policy=ONCE)(driven(kind, lambda job: seen.append(job.data)))
    add_many(db, stream, [1, 2, 3])
    contextvars.copy_context().run(run)
    expect.assertEqual(seen, [1, 2, 3])


@test(package=["asgiref", "Django", "psycopg"])
def a_package_with_which_jobs_are_unsafe_is_refused_at_startup(stream, package):
    """The changes: a Local that contexts share, caches with another storage, and no lock."""
    def without_lock(self, *arguments):
        plain(self, *arguments)
        del self.lock

    kind, plain = psycopg.AsyncConnection, psycopg.AsyncConnection.__init__
    module, *change = {"asgiref": (asgiref, caches, "_connections", type("Local", (), {})()),
                       "Django": (django, django.core.cache, "caches", {"default": None}),
                       "psycopg": (psycopg, kind, "__init__", without_lock)}[package]
    worker = Worker()
    worker.handler(stream, "g", policy=ONCE)(id)
    with unittest.mock.patch.object(*change):
        expect.assertRaisesRegex(StartupError, f"not work with {package} {module.__version__}",
                                 run_until, worker, int)


@test()
def a_method_of_psycopg_with_other_arguments_counts_as_missing(stream):
    with unittest.mock.patch.object(psycopg.Connection, "_start_query", lambda self, new: None):
        expect.assertRaisesRegex(StartupError, "lacks _start_query;", _loan.check_psycopg, db)


@test()
def a_psycopg_whose_constructor_is_wrapped_is_accepted(stream):
    program = f"""if True:
        import psycopg
        plain = psycopg.Connection.__init__
        psycopg.Connection.__init__ = lambda *arguments: plain(*arguments)
        from pg_stream_worker import Worker
        worker = Worker()
        worker.handler("{stream}", "g", policy={{}}, transactional=True)(lambda job: worker.stop())
        worker.run()"""
    add(db, stream, 1)
    subprocess.run([sys.executable, "-c", program], cwd=sys.path[0], check=True, timeout=PATIENCE)
    expect.assertEqual(rows("SELECT acked FROM stream.groups WHERE stream = %s", stream), [1])


@test()
def jobs_go_on_with_one_warning_if_psycopg_names_its_statements_otherwise(stream):
    async def connect(**options):
        connection = await plain(**options)
        del connection._prepared._prepared_idx
        return connection

    seen, plain = [], psycopg.AsyncConnection.connect
    with unittest.mock.patch.object(psycopg.AsyncConnection, "connect", connect), \
            expect.assertLogs("pg_stream_worker") as logged:
        for _ in range(2):
            add_many(db, stream, range(4))
            expect.assertEqual(work_off(stream, lambda job: seen.append(job.attempt)).errors, [])
    expect.assertEqual((seen, len(logged.output)), ([1] * 8, 1))
    expect.assertIn(f"psycopg {psycopg.__version__}", logged.output[0])


@test(role=["data", "on_error"])
def a_callback_that_uses_django_outlives_its_connection(stream, role):
    def count(*_):
        with connection.cursor() as cursor:
            cursor.execute("SELECT pg_backend_pid()")
            pids.append(cursor.fetchone()[0])
        if len(pids) == 1:
            rows("SELECT pg_terminate_backend(%s, 60000)", pids[0])

    pids, worker = [], Worker(on_error=count if role == "on_error" else None)
    worker.schedule(stream, "p", every=1, data=count if role == "data" else lambda slot: 1 / 0)
    with unittest.mock.patch.object(_periodic, "MAX_PAUSE_SECONDS", 1):
        run_until(worker, until, lambda: len(set(pids)) > 1)


@test(kind=["plain", "async", "lambda"], fails=[False, True])
def every_error_reaches_the_callback_or_the_log(stream, kind, fails):
    def on_error(error, id):
        seen.append(id)
        if fails:
            raise OSError

    seen, ids = [], add_many(db, stream, [1, 2, 3])
    worker = Worker(on_error=as_callback(kind, on_error))
    worker.handler(stream, "g", policy=ONCE)(len)
    with (expect.assertLogs if fails else expect.assertNoLogs)("pg_stream_worker") as logged:
        run_until(worker, until_drained, stream)
    expect.assertCountEqual(seen, ids)
    if fails:
        expect.assertEqual([each.exc_info[0] for each in logged.records], [TypeError, OSError] * 3)


@test()
def a_plain_callback_can_still_start_a_task(stream):
    async def alert(id):
        seen.append(id)

    seen, worker = [], Worker(on_error=lambda error, id: [asyncio.create_task(alert(id))])
    worker.handler(stream, "g", policy=ONCE)(len)
    id = add(db, stream, 1)
    run_until(worker, until_drained, stream)
    expect.assertEqual(seen, [id])


@test(hangs=[False, True])
def a_worker_that_stops_waits_briefly_for_its_callback(stream, hangs):
    async def on_error(error, id):
        worker.stop()
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.Future(), None if hangs else 0.3)
        seen.append(id)

    seen, worker, id = [], Worker(on_error=on_error), add(db, stream, 1)
    worker.handler(stream, "g", policy=ONCE)(len)
    limit = _worker.REPORT_TIMEOUT if hangs else PATIENCE
    with (expect.assertLogs if hangs else expect.assertNoLogs)("pg_stream_worker") as logged, \
            unittest.mock.patch.object(_worker, "REPORT_TIMEOUT", limit):
        worker.run()
    expect.assertEqual([logged.records[0].exc_info[0]] if hangs else seen,
                       [TypeError if hangs else id])


@test(kind=["async", "lambda"])
def data_may_be_awaited(stream, kind):
    worker = Worker()
    worker.schedule(stream, "p", every=1, data=as_callback(kind, lambda slot: "payload"))
    run_until(worker, until, lambda: payloads(stream))
    expect.assertEqual(payloads(stream)[0], "payload")


@test(kind=KINDS)
def a_schedule_goes_on_if_its_data_hangs(stream, kind):
    def steps(slot):
        calls.append(slot)
        if len(calls) == 1:
            yield asyncio.Future() if kind == "asyncio" else threading.Event().wait()

    calls, worker = [], Trial()
    worker.schedule(stream, "p", every=1, data=driven(kind, steps))
    with unittest.mock.patch.object(_periodic, "IDLE_SECONDS", 1), worker:
        until(lambda: payloads(stream))
    expect.assertIn("data has not returned in 1 s", worker.own_errors())


@test(kind=KINDS)
def statements_on_db_use_the_cursors_of_an_instrumented_connection(stream, kind):
    """OpenTelemetry wraps connect(), and gives each connection a subclass of the cursor."""
    class Traced(psycopg.AsyncCursor if kind == "asyncio" else psycopg.Cursor):
        def execute(self, sql, *arguments, **options):
            traced.append(sql)
            return super().execute(sql, *arguments, **options)

    def steps(job):
        yield write(job, 1)
        yield write(job, 2, (yield job.connect()))

    traced, driver = [], psycopg.AsyncConnection if kind == "asyncio" else psycopg.Connection
    connect = driver.connect
    add(db, stream, 1)
    with unittest.mock.patch.object(driver, "connect",
                                    lambda **options: connect(**options, cursor_factory=Traced)):
        work_off(stream, driven(kind, steps), transactional=True, policy=QUICK)
    expect.assertEqual(sum("INSERT INTO done" in sql for sql in traced), 2)


main()
