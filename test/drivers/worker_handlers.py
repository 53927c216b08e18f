"""What a handler can do to its job, with threads and with asyncio."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import dataclasses
import itertools
import json
import os
import subprocess
import sys
import threading
import unittest.mock
import warnings
from concurrent.futures import Future
from datetime import timedelta
from typing import Any

import pg_stream_worker._loan
import psycopg
from pg_stream_worker import Retry, Snooze, StartupError, _group, add, add_many
from worker_harness import (PATIENCE, QUICK, Trial, administer, beside, db, dead, driven, expect,
                            main, manual_timeouts, pause, rows, test, until, until_drained,
                            work_off, working, write, written)

HANG = "SELECT FROM stream.xread('never', '0', block => '1 h')"
KINDS = "threads", "asyncio"
MODES = False, True
ENDED = "the job's attempt has ended"


@test(kind=KINDS)
def db_and_its_cursors_end_with_the_attempt(stream: str, kind: str) -> None:
    kept, refusals = [], []

    def steps(job: Any) -> Any:
        assert isinstance(job.db, psycopg.Connection if kind == "threads" else
                          psycopg.AsyncConnection)
        for old in kept:
            try:
                yield write(job, "late", old)
            except psycopg.InterfaceError as error:
                refusals.append(str(error))
        kept[:] = job.db, job.db.cursor()
        yield write(job, f"{job.group} {job.data}")
        yield job.db.close()
        if (job.data, job.attempt) == (1, 1):
            raise ValueError

    add_many(db, stream, [1, 2])
    work_off(stream, driven(kind, steps), transactional=True, batch=2)
    expect.assertEqual(written(stream), ["g 1", "g 2"])
    expect.assertEqual([ENDED in refusal for refusal in refusals], [True] * 4)
    expect.assertRaisesRegex(psycopg.InterfaceError, ENDED, kept[0].cursor)


@test()
def the_rest_of_a_failed_gather_writes_nothing(stream: str) -> None:
    retried = asyncio.Event()

    async def line(job: Any, number: int) -> None:
        if job.attempt == 1 and number == 1:
            raise ValueError
        if job.attempt == 1 and number == 2:
            await job.db.execute(HANG)
        await retried.wait()
        await write(job, number)

    async def handler(job: Any) -> None:
        if job.attempt == 2:
            retried.set()
        await asyncio.gather(*(line(job, number) for number in (2, 3, 1)))

    add(db, stream, 1)
    worker = work_off(stream, handler, transactional=True)
    expect.assertEqual((written(stream), worker.own_errors()), (["1", "2", "3"], []))


@test(kind=KINDS)
def ending_the_transaction_fails_the_job_even_if_caught(stream: str, kind: str) -> None:
    ways = ["rollback", "commit", "ROLLBACK", "commit;", "ROLLBACK AND CHAIN", "SELECT; ROLLBACK",
            "SELECT; COMMIT"]

    def steps(job: Any) -> Any:
        yield write(job, "before")
        with contextlib.suppress(psycopg.Error):
            yield getattr(job.db, job.data)() if job.data.isalpha() and job.data.islower() \
                else job.db.execute(job.data)
        with contextlib.suppress(psycopg.Error):
            yield write(job, "after")

    add_many(db, stream, ways)
    work_off(stream, driven(kind, steps), transactional=True)
    expect.assertEqual((written(stream), [way for way, _ in dead(stream)]), ([], ways))
    for _, error in dead(stream)[:5]:
        expect.assertIn("a job handler must not", error)


@test()
def a_statement_that_fails_for_a_refused_rollback_says_so(stream: str) -> None:
    def handler(job: Any) -> None:
        with contextlib.suppress(psycopg.DataError):
            job.db.execute("SELECT 1 / 0")
        job.db.rollback()
        write(job, 1)

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertIn("must not ROLLBACK", dead(stream)[0][1])


@test(kind=KINDS)
def a_nested_transaction_is_a_savepoint(stream: str, kind: str) -> None:
    def steps(job: Any) -> Any:
        for end in "COMMIT", "ROLLBACK":
            yield job.db.execute("BEGIN")
            yield write(job, f"text {end}")
            yield job.db.execute(end)
        orm = yield job.connect()
        for end in orm.commit, orm.rollback, orm.close:
            yield write(job, f"orm {end.__name__}", orm)
            yield end()
        yield write(job, "plain")
        yield orm.rollback()
        if job.attempt == 1:
            raise ValueError

    add(db, stream, 1)
    work_off(stream, driven(kind, steps), transactional=True)
    expect.assertEqual(written(stream), ["orm commit", "plain", "text COMMIT"])


@test()
def an_orm_cannot_silently_undo_what_db_has_written(stream: str) -> None:
    def handler(job: Any) -> None:
        orm = job.connect()
        write(job, 0, orm)
        beside(write, job, 1)
        with contextlib.suppress(psycopg.Error):
            orm.rollback()

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertRegex(dead(stream)[0][1], "would also undo.*transaction's own handle.*after it")


with open(f"{os.path.dirname(__file__)}/worker_isolation.json") as table:
    SCENARIOS = {scenario["name"]: scenario for scenario in json.load(table)}


@test(kind=KINDS, name=SCENARIOS)
def isolation(stream: str, kind: str, name: str) -> None:
    """worker_db.mjs explains the table.  Each handle is used as if by a task of its own."""
    def steps(job: Any) -> Any:
        handles = {"db": job.db, "a": (yield job.connect()), "b": (yield job.connect())}
        contexts = {who: contextvars.Context() for who in handles}
        for step in SCENARIOS[name]["steps"].split(", "):
            who, sql = step.split(" ", 1)
            call = (write, job, sql, handles[who]) if sql.isdigit() else (handles[who].execute, sql)
            with contextlib.suppress(psycopg.Error):
                yield beside(*call, context=contexts[who])

    add(db, stream, 1)
    worker = work_off(stream, driven(kind, steps), transactional=True, policy={"max_deliveries": 1})
    expected = [str(number) for number in SCENARIOS[name].get("python")
                or SCENARIOS[name].get("written", [])]
    refusal = SCENARIOS[name].get("error", "would also undo")
    expect.assertEqual((written(stream), [refusal in str(e) for _, e in worker.errors]),
                       (expected, [] if expected else [True]))


@test(way=["rollback", "text"])
def a_write_that_waits_for_the_connection_is_not_undone(stream: str, way: str) -> None:
    async def handler(job: Any) -> None:
        orm = await job.connect()
        with contextlib.suppress(psycopg.Error):
            beside = asyncio.create_task(write(job, 1))
            await orm.execute("SET LOCAL jit = off; SELECT FROM generate_series(1, 200000)")
            await (orm.rollback() if way == "rollback" else orm.execute("ROLLBACK"))
        await beside

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertIn((written(stream), ["would also undo" in error for _, error in dead(stream)]),
                    [(["1"], []), ([], [True])])


@test(on=["db", "orm"])
def a_block_undoes_what_a_thread_pool_has_written_in_it(stream: str, on: str) -> None:
    def handler(job: Any) -> None:
        handle = job.db if on == "db" else job.connect()
        with job.db.transaction(force_rollback=True):
            with concurrent.futures.ThreadPoolExecutor(2) as pool:
                list(pool.map(lambda number: write(job, number, handle), range(3)))
            if on == "orm":
                handle.commit()
        write(job, "kept")

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual(written(stream), ["kept"])


@test()
def a_block_undoes_what_an_older_task_has_written_in_it(stream: str) -> None:
    async def handler(job: Any) -> None:
        async def consume() -> None:
            await write(job, await queue.get())

        queue: asyncio.Queue[str] = asyncio.Queue()
        consumer = asyncio.create_task(consume())
        async with job.db.transaction(force_rollback=True):
            queue.put_nowait("undone")
            await consumer
        await write(job, "kept")

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual(written(stream), ["kept"])


@test(kind=KINDS)
def closing_a_handle_that_has_only_read_undoes_nothing(stream: str, kind: str) -> None:
    def steps(job: Any) -> Any:
        readers = [(yield job.connect()), (yield job.connect()), (yield job.connect())]
        for reader in readers:
            cursor = reader.cursor("named") if reader is readers[1] else reader
            yield cursor.execute("SELECT count(*) FROM done WHERE value IN ('delete')")
        yield write(job, 1)
        for number in 0, 2, 1:
            yield readers[number].close()

    add(db, stream, 1)
    work_off(stream, driven(kind, steps), transactional=True)
    expect.assertEqual((written(stream), dead(stream)), (["1"], []))


@test(kind=KINDS, sql=["SELECT", "INSERT INTO done VALUES ('', '')"])
def closing_a_handle_never_keeps_its_hidden_write(stream: str, kind: str, sql: str) -> None:
    def steps(job: Any) -> Any:
        yield job.db.execute(f"""CREATE FUNCTION pg_temp.f() RETURNS int LANGUAGE sql
            AS $$ INSERT INTO done VALUES ('{stream}', 'hidden') RETURNING 1 $$;
            CREATE TEMP VIEW v AS SELECT pg_temp.f()""")
        orm = yield job.connect()
        yield orm.execute("TABLE v")
        yield beside(job.db.execute, sql)
        yield orm.close()

    add(db, stream, 1)
    work_off(stream, driven(kind, steps), transactional=True, policy={"max_deliveries": 1})
    expect.assertEqual((written(stream), ["would also undo" in error for _, error in dead(stream)]),
                       ([], [] if sql == "SELECT" else [True]))


@test()
def closing_a_handle_undoes_its_setting(stream: str) -> None:
    def handler(job: Any) -> None:
        orm = job.connect()
        orm.execute("SELECT set_config('app.tenant', '7', true)")
        job.db.execute("SELECT")
        orm.close()
        write(job, job.db.execute("SELECT current_setting('app.tenant')").fetchone()[0])

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual(written(stream), [""])


@test(reader=["closes", "writes"])
def a_pipeline_is_a_write_and_the_read_before_it_is_not(stream: str, reader: str) -> None:
    def handler(job: Any) -> None:
        orm = job.connect()
        orm.execute("SELECT")
        beside(job.db.cursor().executemany, "INSERT INTO done VALUES (%s, %s)", [(stream, "1")] * 2)
        if reader == "writes":
            write(job, 2, orm)
        orm.close()

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual((written(stream), ["would also undo" in error for _, error in dead(stream)]),
                       (["1", "1"], []) if reader == "closes" else ([], [True]))


@test()
def blocks_that_do_not_nest_fail_the_attempt_even_if_caught(stream: str) -> None:
    async def handler(job: Any) -> None:
        async def block(number: int) -> None:
            async with job.db.transaction():
                await write(job, number)
                if number == 1:
                    raise ValueError

        await asyncio.gather(*map(block, range(3)), return_exceptions=True)

    add(db, stream, 1)
    work_off(stream, handler, transactional=True)
    expect.assertEqual((written(stream), ["overlapped" in error for _, error in dead(stream)]),
                       ([], [True]))


@test()
def an_unknown_psycopg_is_refused_in_transactional_mode(stream: str) -> None:
    add(db, stream, 1)
    with unittest.mock.patch.dict(pg_stream_worker._loan.PRIVATE,
                                  {psycopg.Connection: "lock _gone"}):
        worker = Trial()
        worker.handler(stream, "g", transactional=True, policy={})(id)
        expect.assertRaisesRegex(StartupError, "lacks _gone", worker.run)
        with expect.assertRaisesRegex(StartupError, "lacks _gone"), db.transaction():
            pg_stream_worker.drain(db, stream, "g", id, policy={})
        work_off(stream, id)


@test()
def the_first_line_of_an_error_has_its_causes_and_no_row(stream: str) -> None:
    def handler(job: Any) -> None:
        if job.data == "long":
            raise ValueError("€" * 600) from KeyError("root")
        try:
            job.db.execute(f"INSERT INTO {stream} VALUES (%s, -1)", [job.data])
        except psycopg.Error as error:
            raise ExceptionGroup("billing", [error]) from None

    db.execute(f"CREATE TABLE {stream}(name text, n int CONSTRAINT positive CHECK (n > 0))")
    add_many(db, stream, ["north", "south", "long"])
    work_off(stream, handler, transactional=True)
    causes, errors = zip(*rows("SELECT stream.error_cause(error), error "
                               "FROM stream.xjobs(%s, 'g', 'dead') ORDER BY id", stream))
    expect.assertEqual(causes[1:],
                       (causes[0], f"ValueError: {'€' * 69}; caused by KeyError: 'root'"))
    expect.assertRegex(errors[0],
                       r'^ExceptionGroup: .*; caused by .*"positive" \(SQLSTATE 23514\)\n'
                       r"DETAIL: .*\(north, -1\)\.\nSTACK: handler \(worker_handlers.py:\d+\)")


@test()
def a_message_of_several_lines_keeps_them_all(stream: str) -> None:
    def handler(job: Any) -> None:
        raise ValueError(job.data) from OSError(f"form\n{lines}") if lines in job.data else None

    lines = "name\n  required\nemail\n  required"
    add_many(db, stream, [f"invalid\n{lines}", '{\n  "error": "declined"\n}'])
    work_off(stream, handler)
    stored = rows("SELECT error FROM stream.xjobs(%s, 'g', 'dead') ORDER BY id", stream)
    expect.assertEqual([error.split("\nSTACK")[0] for error in stored], [
        "ValueError: invalid; caused by OSError: form\nDETAIL: name required email required",
        'ValueError: { "error": "declined" }'])


@dataclasses.dataclass(frozen=True)
class Frozen(Exception):
    text: str


class WithoutCode(Exception):
    code = property(lambda self: {}["code"])


class Proxy(Exception):
    def __getattr__(self, name: str) -> Any:
        raise KeyError(name)


class Mute(Proxy):
    def __str__(self) -> str:
        return self.text


@test(kind=KINDS, transactional=MODES)
def any_exception_fails_its_job(stream: str, kind: str, transactional: bool) -> None:
    def steps(job: Any) -> None:
        raise kinds[job.data]("declined")

    kinds = Frozen, WithoutCode, Proxy, Mute
    add_many(db, stream, range(len(kinds)))
    worker = Trial()
    worker._on_error = None     # the log formats them too
    worker.handler(stream, "g", transactional=transactional, policy=QUICK)(driven(kind, steps))
    with worker:
        until_drained(stream)
    expect.assertEqual([error for _, error in dead(stream)],
                       ["Frozen: declined", "WithoutCode: declined", "Proxy: declined", "Mute"])


@test(suspends=[False, True])
def only_a_task_that_has_returned_finishes_its_job(stream: str, suspends: bool) -> None:
    """A task that ends in its first step takes a shorter path.  Like failures share a call."""
    class Empty(Exception):
        def __len__(self) -> int:
            return 0

    async def handler(job: Any) -> None:
        if suspends:
            resumed = asyncio.Event()
            asyncio.get_running_loop().call_soon(resumed.set)
            await resumed.wait()
        if job.data == "raises":
            raise Empty
        if job.data == "cancels":
            asyncio.current_task().cancel()

    async def settle(group: Any, link: Any, ids: list[str], outcome: Any, conflict: bool) -> bool:
        failed.extend([ids] * (outcome.mode == "FAIL"))
        return await plain(group, link, ids, outcome, conflict)

    ids = add_many(db, stream, ["raises", "returns", "cancels", "raises", "returns"])
    failed, plain = [], _group.Group.settle
    with unittest.mock.patch.object(_group.Group, "settle", settle):
        work_off(stream, handler, concurrency=5)
    expect.assertEqual([data for data, _ in dead(stream)], ["raises", "cancels", "raises"])
    expect.assertEqual(failed[:2], [[ids[0], ids[3]], [ids[2]]])


@test(kind=KINDS)
def a_setting_does_not_reach_the_next_job_or_queue(stream: str, kind: str) -> None:
    seen = []

    def steps(job: Any) -> Any:
        cursor = yield job.db.execute("""SELECT pg_backend_pid(), txid_current(),
            coalesce(current_setting('app.tenant', true), '') || current_setting('work_mem')""")
        seen.append((yield cursor.fetchone()))
        yield job.db.execute("SET LOCAL app.tenant = 'a'; SET work_mem = '77MB'")

    add_many(db, stream, range(3))
    worker = Trial()
    for name in stream, f"{stream} 2":
        worker.handler(name, "g", transactional=True, batch=3, policy={})(driven(kind, steps))
    with worker:
        until_drained(stream)
        until(lambda: rows("SELECT state FROM pg_stat_activity WHERE pid = %s",
                           seen[0][0]) == ["idle"])
        add(db, f"{stream} 2", 1)
        until_drained(f"{stream} 2")
    _, transactions, settings = map(set, zip(*seen))
    expect.assertEqual((len(transactions), settings), (2, {*rows("SHOW work_mem")}))


@test(kind=KINDS, at=["statement", "commit"])
def a_serialization_failure_costs_no_attempt(stream: str, kind: str, at: str) -> None:
    attempts = []
    rival = psycopg.connect(options="-c default_transaction_isolation=serializable")

    def steps(job: Any) -> Any:
        attempts.append(job.attempt)
        yield job.db.execute(f"TABLE {stream}")
        if at == "commit":
            yield job.db.execute(f"UPDATE {stream} SET n = n + 1 WHERE id = 1")
        if len(attempts) <= 3:
            rival.execute(f"TABLE {stream}; UPDATE {stream} SET n = n + 1 WHERE id = 2")
            rival.commit()
        if at == "statement":
            yield job.db.execute(f"UPDATE {stream} SET n = n + 1")

    db.execute(f"CREATE TABLE {stream} AS SELECT id, 0 AS n FROM generate_series(1, 2) id")
    add(db, stream, 1)
    with rival:
        worker = work_off(stream, driven(kind, steps), transactional=True,
                          conninfo="options='-c default_transaction_isolation=serializable'")
    expect.assertEqual((attempts, worker.errors, dead(stream)), ([1] * 4, [], []))
    expect.assertEqual(rows(f"SELECT n FROM {stream} WHERE id = 1"), [1])


def hurry(stream: str, id: str, handler: Any, first: Any = int, **options: Any) -> Trial:
    """Calls first, works the stream off, and spares the test most of that job's delays."""
    def has_died() -> bool:
        # Near the twentieth failure, xrun could come too late and revive the job.
        rows("SELECT stream.xrun(%s, grp, %s) FROM stream.xjob(%s, %s) "
             "WHERE error ~ 'in a row: ([5-9]|1[0-7])$'", stream, id, stream, id)
        return bool(dead(stream))

    with working(stream, handler, transactional=True, **options) as worker:
        until(lambda: rows("SELECT 1 FROM stream.groups WHERE stream = %s", stream))
        first()
        until(has_died)
        until_drained(stream)
    return worker


@test(kind=KINDS)
def a_job_that_never_serializes_lets_others_pass(stream: str, kind: str) -> None:
    attempts = []

    def steps(job: Any) -> Any:
        if job.data == 1:
            attempts.append(job.attempt)
            yield job.db.execute("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$")
        yield write(job, job.data)

    first, *_ = add_many(db, stream, [1, 2, 3])
    worker = hurry(stream, first, driven(kind, steps), batch=2)
    expect.assertEqual((attempts, {id for id, _ in worker.errors}, written(stream)),
                       ([1] * 20 + [2] * 20, {first}, ["2", "3"]))
    expect.assertEqual([(data, "40001" in error) for data, error in dead(stream)], [(1, True)])
    expect.assertEqual(rows("SELECT sum(failed) FROM stream.throughput WHERE stream = %s", stream),
                       [2])


@test()
def other_failures_count_between_serialization_failures(stream: str) -> None:
    """The second run conflicts too, but then times out."""
    attempts, hangs = [], threading.Event()

    def handler(job: Any) -> None:
        attempts.append(job.attempt)
        with contextlib.suppress(psycopg.errors.SerializationFailure):
            job.db.execute("DO $$ BEGIN RAISE SQLSTATE '40001'; END $$")
        if len(attempts) == 2:
            hangs.set()
            job.cancelled.wait()

    with manual_timeouts() as fire:
        hurry(stream, add(db, stream, 1), handler, lambda: until(hangs.is_set) or fire(),
              timeout="1h")
    expect.assertEqual(attempts, [1, 1] + [2] * 20)


@test(kind=KINDS, transactional=MODES)
def a_handler_that_hangs_times_out(stream: str, kind: str, transactional: bool) -> None:
    """One hangs in a statement, and one ignores its signal and then writes."""
    over, hanging, late, signalled = threading.Event(), [], [], []

    def steps(job: Any) -> Any:
        if transactional:
            yield write(job, job.data)
        if job.data == 1 and transactional:
            yield job.db.execute(HANG)
        if job.data in (1, 2):
            hanging.append(job.data)
            with contextlib.suppress(asyncio.CancelledError):
                yield pause(kind, over)
            yield pause(kind, over)
            signalled.append(job.cancelled.is_set())
            try:
                yield write(job, "late")
            except (psycopg.InterfaceError, AttributeError):
                late.append(job.data)

    add_many(db, stream, range(1, 7))
    with manual_timeouts() as fire, working(
            stream, driven(kind, steps), concurrency=2, timeout="1h", policy={"max_deliveries": 1},
            transactional=transactional) as worker:
        until(lambda: len(hanging + rows("""SELECT 1 FROM pg_stat_activity
            WHERE query = %s AND state = 'active' AND datname = current_database()""", HANG)) == 2)
        fire()
        until_drained(stream)
        over.set()
        until(lambda: 2 in late)
    expect.assertEqual(dead(stream), [(n, "timed out after 3600 s") for n in (1, 2)])
    expect.assertEqual(written(stream), list("3456" * transactional))
    expect.assertEqual([(type(error).__base__, bool(id)) for id, error in worker.errors],
                       [(TimeoutError, True)] * 2)
    expect.assertEqual(set(signalled), {True})


@test(kind=KINDS)
def the_timer_of_an_earlier_job_spares_a_later_one(stream: str, kind: str) -> None:
    """Jobs share one timer, which must then be set again."""
    over, hanging = threading.Event(), []

    def steps(job: Any) -> Any:
        if job.data == "hangs":
            hanging.append(job.cancelled)
            yield pause(kind, over)

    add_many(db, stream, ["quick", "hangs"])
    with manual_timeouts() as fire, working(stream, driven(kind, steps), timeout="1h",
                                            policy={"max_deliveries": 1}):
        try:
            until(lambda: hanging)
            fire(0)
            expect.assertFalse(hanging[0].is_set())
            fire()
            expect.assertTrue(hanging[0].is_set())
        finally:
            over.set()
        until_drained(stream)
    expect.assertEqual(dead(stream), [("hangs", "timed out after 3600 s")])


@test()
def too_many_overdue_handlers_stop_the_worker(stream: str) -> None:
    over = threading.Event()
    add_many(db, stream, range(10))
    with expect.assertRaisesRegex(RuntimeError, "10 handlers still run after their timeout"):
        with working(stream, lambda job: over.wait(), concurrency=5, timeout=0.05,
                     policy={"max_deliveries": 1}) as worker:
            until(lambda: not worker.thread.is_alive())
    over.set()


@test(transactional=MODES)
def calls_that_hang_in_to_thread_count_as_overdue(stream: str, transactional: bool) -> None:
    async def handler(job: Any) -> None:
        await asyncio.to_thread(over.wait)

    over = threading.Event()
    add_many(db, stream, range(10))
    with expect.assertRaisesRegex(RuntimeError, "10 handlers still run after their timeout"), \
            contextlib.ExitStack() as afterwards:
        worker = afterwards.enter_context(working(
            stream, handler, concurrency=5, timeout=0.5, transactional=transactional,
            policy={"max_deliveries": 1}))
        afterwards.callback(over.set)
        until(lambda: not worker.thread.is_alive())


HANGING = """
import asyncio, sys, threading
from pg_stream_worker import Worker
worker = Worker(stop_timeout=0)
@worker.handler(sys.argv[1], "g", policy={})
async def hang(job):
    await asyncio.to_thread(lambda: worker.stop() or threading.Event().wait())
worker.run()
"""


@test()
def the_process_ends_although_to_thread_hangs(stream: str) -> None:
    add(db, stream, 1)
    subprocess.run([sys.executable, "-c", HANGING, stream], cwd=sys.path[0], check=True,
                   capture_output=True, timeout=PATIENCE)


@test(kind=KINDS, mode=["default", "transactional", "batch"])
def returned_work_does_not_finish_a_job(stream: str, kind: str, mode: str) -> None:
    def result(job: Any) -> Any:
        (done := Future()).set_result(1)
        (failed := Future()).set_exception(TypeError("the handler returned a failure"))
        return {"a coroutine": asyncio.Event().wait,
                "coroutines": lambda: [1, asyncio.Event().wait()],
                "a generator": lambda: (n for n in [1]), "a map": lambda: map(id, [1]),
                "a future": Future, "futures": lambda: (done, failed),
                "results": lambda: [1, done, None]}[(job[0] if mode == "batch" else job).data]()

    async def coroutine(job: Any) -> Any:
        return result(job)

    unfinished = ["a coroutine", "coroutines", "a generator", "a map", "a future", "futures"]
    add_many(db, stream, [*unfinished, "results"])
    worker, policy = Trial(), {"max_deliveries": 1}
    register = (worker.batch_handler(stream, "g", size=1, policy=policy) if mode == "batch" else
                worker.handler(stream, "g", transactional=mode == "transactional", policy=policy))
    register(coroutine if kind == "asyncio" else result)
    with warnings.catch_warnings(action="ignore"), worker:
        until_drained(stream)
    expect.assertEqual([(data, "the handler returned a" in error) for data, error in dead(stream)],
                       [(data, True) for data in unfinished])


@test(kind=KINDS, count=[3, 50_000])
def a_handler_may_leave_a_stream_of_rows_early(stream: str, kind: str, count: int) -> None:
    def in_thread(job: Any) -> None:
        write(job, job.data)
        for _ in job.db.cursor().stream(numbers):
            break

    async def in_loop(job: Any) -> None:
        await write(job, job.data)
        async for _ in job.db.cursor().stream(numbers):
            break

    numbers = f"SELECT generate_series(1, {count})"
    add_many(db, stream, [1, 2])
    worker = work_off(stream, in_loop if kind == "asyncio" else in_thread, transactional=True)
    expect.assertEqual((written(stream), worker.errors), (["1", "2"], []))


@test()
def an_error_with_a_million_blanks_is_stored(stream: str) -> None:
    """In quadratic time, that would take the better part of an hour."""
    def handler(job: Any) -> None:
        raise ValueError(f"bad{' ' * 10**6}row")

    add(db, stream, 1)
    work_off(stream, handler, policy={"max_deliveries": 1})
    expect.assertRegex(dead(stream)[0][1], "^ValueError: bad ")


@test()
def the_server_limits_a_transaction_that_has_a_timeout(stream: str) -> None:
    def handler(job: Any) -> None:
        write(job, job.db.execute("SHOW idle_in_transaction_session_timeout").fetchone()[0])

    add(db, stream, 1)
    work_off(stream, handler, transactional=True, timeout=timedelta(seconds=100))
    expect.assertEqual(written(stream), ["105s"])


@test(kind=KINDS, transactional=MODES)
def retry_has_its_own_delay_and_uses_an_attempt(stream: str, kind: str,
                                                transactional: bool) -> None:
    def steps(job: Any) -> Any:
        calls.append((job.data, job.attempt))
        if transactional:
            yield write(job, job.data)
        if job.data == "later":
            raise ExceptionGroup("tasks", [Retry("2 days"), KeyError(), Retry(0)])
        raise Retry(0, "HTTP 429")

    calls: list[Any] = []
    add_many(db, stream, ["later", "soon"])
    with working(stream, driven(kind, steps), transactional=transactional,
                 policy={"backoff": ["1h"], "max_deliveries": 3}) as worker:
        until(lambda: len(calls) >= 4 and dead(stream))
    expect.assertEqual(calls, [("later", 1), ("soon", 1), ("soon", 2), ("soon", 3)])
    expect.assertRegex(dead(stream)[0][1], "Retry: HTTP 429$")
    expect.assertEqual(rows("""SELECT deliveries, due > now() + '47h'
        FROM stream.xjobs(%s, 'g', 'retrying')""", stream), [(1, True)])
    expect.assertEqual((written(stream), len(worker.errors)), ([], 4))
    expect.assertRaisesRegex(ValueError, "duration of Retry", Retry, "soon")


@test(kind=KINDS, transactional=MODES)
def snoozing_costs_no_attempt(stream: str, kind: str, transactional: bool) -> None:
    calls = []

    def steps(job: Any) -> Any:
        calls.append((job.data, job.attempt))
        if transactional:
            yield write(job, job.data)
        if job.data == "later":
            raise Snooze("36500 days")
        if len(calls) <= 11:
            raise Snooze(0.005)

    add_many(db, stream, ["later", "soon"])
    with working(stream, driven(kind, steps), transactional=transactional) as worker:
        until(lambda: rows("SELECT acked FROM stream.groups WHERE stream = %s", stream) == [1])
    expect.assertEqual((calls, worker.errors), ([("later", 1)] + [("soon", 1)] * 11, []))
    expect.assertEqual(written(stream), ["soon"] * transactional)


@test(kind=KINDS, transactional=MODES)
def a_pause_holds_the_group_and_keeps_the_order(stream: str, kind: str,
                                                transactional: bool) -> None:
    calls = []

    def steps(job: Any) -> None:
        calls.append((job.data, job.attempt))
        if len(calls) == 2:
            raise Snooze("1 hour", pause=True)

    add_many(db, stream, range(4))
    with working(stream, driven(kind, steps), transactional=transactional,
                 batch=4 if transactional else 1) as worker:
        until(lambda: rows("SELECT paused FROM stream.queues WHERE stream = %s", stream) == [True])
        expect.assertEqual(len(calls), 2)
        db.execute("SELECT stream.xgroup_declare(%s, 'g', '{\"paused\": false}')", [stream])
        until_drained(stream)
    expect.assertEqual((calls, worker.errors), ([(n, 1) for n in (0, 1, 1, 2, 3)], []))


@test(transactional=MODES)
def jobs_only_lengthen_a_pause_even_at_the_same_moment(stream: str, transactional: bool) -> None:
    together = threading.Barrier(6, lambda: started.set())
    started = threading.Event()

    def handler(job: Any) -> None:
        together.wait()
        raise Snooze(f"{job.data}h", pause=True)

    add_many(db, stream, [1, 1, 1, 9, 1, 1])
    with working(stream, handler, transactional=transactional, concurrency=6):
        until(started.is_set)
    expect.assertEqual(rows("""SELECT (options ->> 'paused_until')::timestamptz > now() + '8h'
        FROM stream.options WHERE stream = %s AND grp = 'g'""", stream), [True])


@test()
def an_initial_policy_leaves_the_changes_of_an_operator(stream: str) -> None:
    initial = {"start": "$", "rate": 5, "max_deliveries": 3, "in_order": False}
    limits = """SELECT options -> 'rate', options -> 'max_deliveries', options -> 'in_order'
        FROM stream.options WHERE stream = %s AND grp = 'g'"""
    handled: list[Any] = []
    add(db, stream, "before the start")
    work_off(stream, handled.append, policy=None, initial_policy=initial)
    expect.assertEqual(rows(limits, stream), [(5, 3, False)])
    rows("SELECT stream.xgroup_declare(%s, 'g', %s)", stream, '{"rate": 1, "in_order": true}')
    work_off(stream, handled.append, policy={"max_deliveries": 4}, initial_policy=initial)
    expect.assertEqual((rows(limits, stream), handled), ([(1, 4, None)], []))


@test(transactional=MODES)
def a_refused_pause_is_reported_and_snoozes(stream: str, transactional: bool) -> None:
    calls = itertools.count()

    def handler(job: Any) -> None:
        if next(calls) == 0:
            raise Snooze(0.01, pause=True)

    role = f"{db.info.dbname}_{stream}"
    administer(f"CREATE ROLE {role} LOGIN")
    db.execute(f"""SELECT stream.xgroup_declare('{stream}', 'g', '{{"retry": "1h"}}'),
        stream.xgrant('{stream}', '{"UPDATE" if transactional else "SELECT, UPDATE"}', '{role}')""")
    administer("REVOKE EXECUTE ON FUNCTION stream.xgroup_declare FROM PUBLIC")
    add(db, stream, 1)
    worker = work_off(stream, handler, conninfo=f"user={role}", policy=None,
                      transactional=transactional)
    administer("GRANT EXECUTE ON FUNCTION stream.xgroup_declare TO PUBLIC")
    expect.assertEqual((next(calls), [type(error) for _, error in worker.errors]),
                       (2, [PermissionError]))


@test()
def bad_durations_are_refused(stream: str) -> None:
    for bad in "30", "soon", "1 fortnight", "", -1, float("nan"), 1e12, timedelta(-1), None, True:
        expect.assertRaises((ValueError, TypeError), Snooze, bad)
    expect.assertEqual(Snooze("1h 30min").seconds, 5400)
    expect.assertRaises(ValueError, Trial().handler, stream, "g", timeout=0)


@test(kind=KINDS, transactional=MODES)
def odd_names_are_quoted(stream: str, kind: str, transactional: bool) -> None:
    name, jobs = stream + " it's \\ \"%s\" {} $1 €", []
    worker = Trial()
    worker.handler(name, name, transactional=transactional, policy=QUICK)(
        driven(kind, lambda job: jobs.append((job.stream, job.group)) or 1 / (job.attempt - 1) * 0))
    with worker:
        until_drained(name)
        add(db, name, 1)
        until_drained(name)
    expect.assertEqual((jobs, worker.own_errors()), ([(name, name)] * 2, []))


@test(transactional=[False, True], other=[Snooze, ValueError])
def a_task_group_snoozes_unless_a_task_fails(stream: str, transactional: bool, other: type) -> None:
    async def throw(error: Exception) -> None:
        raise error

    async def handler(job: Any) -> None:
        attempts.append(job.attempt)
        if len(attempts) == 1:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(throw(Snooze("1ms")))
                tasks.create_task(throw(ExceptionGroup("inner", [other("2ms")])))

    attempts: list[int] = []
    add(db, stream, 1)
    worker = work_off(stream, handler, transactional=transactional)
    expect.assertEqual((attempts, len(worker.errors)),
                       ([1, 1], 0) if other is Snooze else ([1, 2], 1))


main()
