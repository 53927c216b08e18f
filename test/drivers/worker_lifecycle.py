"""Starting a worker in an application's event loop, its error callback, and its schedules."""

import asyncio
import contextlib
import enum
import importlib.util
import json
import os
import unittest.mock
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any

import psycopg
from pg_stream_worker import StartupError, Worker, _connections, _periodic, _slots, add, add_many
from worker_harness import (QUICK, Trial, administer, db, declared, expect, main, rows, test, until,
                            until_drained)

DAY = 86_400_000
# No slot of it falls into a test.
RARELY = {"every": timedelta(days=10_000)}
PERIOD = 10_000 * DAY


def within(worker: Worker, function: Any = lambda: None, *arguments: Any) -> None:
    """Calls the function while the worker runs, in a new event loop."""
    async def run() -> None:
        async with worker:
            await asyncio.to_thread(function, *arguments)

    asyncio.run(run())


def payloads(stream: str) -> list[Any]:
    return rows("SELECT stream.unpack_json(fields) FROM stream.xrange(%s)", stream)


def require(module: str) -> Any:
    if not importlib.util.find_spec(module):
        raise unittest.SkipTest(f"needs {module}")
    return importlib.import_module(module)


@test(transactional=[False, True])
def a_worker_starts_again_after_a_failure_and_a_stop(stream: str, transactional: bool) -> None:
    def use(number: int) -> None:
        expect.assertEqual(rows("SELECT consumers > 0 FROM stream.xinfo_groups(%s)", stream),
                           [True])
        expect.assertRaisesRegex(RuntimeError, "already running", within, worker)
        add(db, stream, number)
        until_drained(stream)

    worker, seen = Worker(), list[int]()
    worker.handler(stream, "g", transactional=transactional)(lambda job: seen.append(job.data))
    expect.assertRaisesRegex(StartupError, "does not exist", within, worker)
    rows("""SELECT stream.xgroup_declare(%s, 'g', '{"retry": "1min"}')""", stream)
    for number in range(2):
        within(worker, use, number)
        worker.stop()
    expect.assertEqual(seen, [0, 1])


@test()
def a_worker_starts_again_in_the_same_event_loop(stream: str) -> None:
    async def run() -> None:
        for number in range(3):
            add(db, stream, number)
            await worker.serve()

    worker, seen = Worker(), list[int]()
    worker.handler(stream, "g", policy=QUICK)(lambda job: (seen.append(job.data), worker.stop()))
    asyncio.run(run())
    expect.assertEqual(seen, [0, 1, 2])


@test()
def a_worker_that_gives_up_says_so_before_its_block_ends(stream: str) -> None:
    worker = Trial()
    worker.handler(stream, "g", policy=QUICK)(id)
    with unittest.mock.patch.object(_connections.Connections, "tidy", side_effect=OSError("no")):
        expect.assertRaises(OSError, within, worker, until, worker.own_errors)
    expect.assertEqual(worker.own_errors(), ["no"])
    within(worker)


@test(transactional=[False, True], kind=["three", "two", "a default", "any number"])
def the_error_callback_gets_the_job_if_it_requires_it(stream: str, transactional: bool,
                                                      kind: str) -> None:
    def handler(job: Any) -> None:
        raise ValueError(job.data.pop("n"))

    seen: list[Any] = []
    worker = Worker(on_error={
        "three": lambda error, id, job: seen.append((id, job.id, job.group, job.data, job.attempt)),
        "two": lambda error, id: seen.append((id,)),
        "a default": lambda error, id, into=seen: into.append((id,)),
        "any number": lambda *arguments: seen.append(arguments[1:])}[kind])
    worker.handler(stream, "g", policy=QUICK, transactional=transactional)(handler)
    id = add(db, stream, {"n": 1})
    within(worker, until_drained, stream)
    expect.assertEqual(seen, [(id, id, "g", {"n": 1}, n) if kind == "three" else (id,)
                              for n in (1, 2)])


@test()
def enums_are_payloads(stream: str) -> None:
    add_many(db, stream, enum.Enum("Kind", {"A": "a", "B": Decimal("1.5")}))
    expect.assertEqual(payloads(stream), ["a", 1.5])


@test()
def models_of_pydantic_are_payloads(stream: str) -> None:
    pydantic = require("pydantic")
    if not hasattr(pydantic, "computed_field"):
        raise unittest.SkipTest("needs Pydantic 2")

    class Order(pydantic.BaseModel, extra="forbid"):
        amount: Decimal = pydantic.Field(alias="Amount")
        tags: set[str]
        wait: timedelta

        @pydantic.computed_field
        def count(self) -> int:
            return len(self.tags)

    order = Order(Amount="12345678901234567890.10", tags=["a"], wait=5)
    add(db, stream, order)
    add_many(db, stream, [{"nested": order}])
    expect.assertRaisesRegex(TypeError, "needs a list", add_many, db, stream, order)
    plain, outer = payloads(stream)
    expect.assertEqual([Order.model_validate(each) for each in (plain, outer["nested"])],
                       [order] * 2)


def scheduling(stream: str, **options: Any) -> Trial:
    worker = Trial()
    worker.schedule(stream, "p", **options)
    return worker


def set_state(stream: str, definition: str, last: int) -> None:
    add(db, declared(f"{stream}:periodic:p"), {"definition": definition, "since": 0, "last": last})


@test()
def a_schedule_reports_a_missing_queue_until_it_is_declared(stream: str) -> None:
    rows("SELECT stream.xdrop(%s)", stream)
    with scheduling(stream, every=1) as worker:
        until(lambda: len(worker.errors) > 1 or rows("SELECT stream.xexists(%s)", stream)[0])
        expect.assertEqual(rows("SELECT stream.xexists(%s)", stream), [False])
        expect.assertRegex(worker.own_errors()[1], f'queue "{stream}" does not exist.*xqueue')
        declared(stream)
        until(lambda: rows("SELECT stream.xlen(%s)", stream)[0])


def now() -> int:
    return _slots.to_milliseconds(rows("SELECT clock_timestamp()")[0])


@test()
def workers_add_one_job_for_each_slot_across_lost_connections(stream: str) -> None:
    def disturb() -> None:
        until(lambda: len(payloads(stream)) >= 2)
        rows("""SELECT pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE datname = current_database() AND usename = user AND pid <> pg_backend_pid()""")
        count = len(payloads(stream))
        until(lambda: len(payloads(stream)) >= count + 2)

    start = now() / 1000
    first, second, third = (scheduling(stream, every=1, data=datetime.timestamp) for _ in range(3))
    within(first, within, second, within, third, disturb)
    slots = payloads(stream)
    expect.assertEqual(slots, sorted({int(each) for each in slots if start < each <= now() / 1000}))
    expect.assertEqual(rows("SELECT stream.xlen(%s)", f"{stream}:periodic:p"), [1])


@test()
def workers_that_start_after_an_outage_add_one_job(stream: str) -> None:
    """A lock on the schedule makes their first ticks overlap."""
    set_state(stream, f"every {PERIOD}", 0)
    with contextlib.ExitStack() as stack, psycopg.connect() as holder:
        holder.execute("SELECT pg_advisory_xact_lock(hashtextextended(%s, 0))",
                       [f"{stream}:periodic:p"])
        for _ in range(3):
            stack.enter_context(scheduling(stream, **RARELY))
        until(lambda: rows("""SELECT count(*) FROM pg_stat_activity
            WHERE datname = current_database() AND wait_event = 'advisory'""") == [3])
    slot = _slots.to_datetime(now() // PERIOD * PERIOD)
    expect.assertEqual(payloads(stream), [{"name": "p", "slot": f"{slot:%F}T00:00:00.000Z"}])


@test(state=["new", "changed", "ahead of the clock"])
def a_schedule_does_not_catch_up_otherwise(stream: str, state: str) -> None:
    if state == "changed":
        set_state(stream, "every 1000", 0)
    elif state != "new":
        set_state(stream, f"every {PERIOD}", now() + DAY)
    worker = scheduling(stream, **RARELY)
    for _ in range(2):
        within(worker)
    expect.assertEqual((payloads(stream), ["gone back" in each for each in worker.own_errors()]),
                       ([], [True] * 2 * ("clock" in state)))


@test()
def dropping_the_state_repeats_no_slot(stream: str) -> None:
    """The clock passes one slot between the first two ticks, and then stands still."""
    def drop() -> None:
        until(lambda: payloads(stream))
        rows("SELECT stream.xdrop(%s)", state := f"{stream}:periodic:p")
        until(lambda: payloads(state))

    db.execute("CREATE SEQUENCE tick")
    read = _periodic.READ.replace("clock_timestamp()",
                                  "to_timestamp(least(nextval('tick'), 2) + 0.95)")
    with unittest.mock.patch.object(_periodic, "READ", read):
        within(scheduling(stream, every=1, data=datetime.timestamp), drop)
    expect.assertEqual(payloads(stream), [2])


@test()
def a_failed_tick_is_reported_and_retried(stream: str) -> None:
    data, errors = unittest.mock.Mock(side_effect=[KeyError, *[None] * 999]), list[Any]()
    worker = Worker(on_error=lambda error, id, job: errors.append((type(error), id, job)))
    worker.schedule(stream, "p", every="1s", data=lambda slot: data())
    within(worker, until, lambda: payloads(stream))
    expect.assertEqual((errors, payloads(stream)[0]), ([(KeyError, None, None)], None))


@test()
def a_schedule_without_the_privilege_fails_at_startup(stream: str) -> None:
    administer(f"SELECT stream.xdrop('{stream}'); SELECT stream.xdeclare('{stream}')")
    expect.assertRaisesRegex(StartupError, 'schedule "p".*permission denied', within,
                             scheduling(stream, **RARELY))


@test()
def bad_schedules_are_refused_at_once(stream: str) -> None:
    for options in ({}, {"every": 1, "cron": "* * * * *"}, {"every": 0.5}, {"every": "5"},
                    {"cron": 5}, {"every": 1, "time_zone": "UTC"}, {"every": 1, "data": {1}},
                    {"cron": "* * * * *", "time_zone": "Mars"}):
        expect.assertRaises((TypeError, ValueError), scheduling, stream, **options)
    for name in "p", "", "a:b", None:
        expect.assertRaises(ValueError, scheduling(stream, every=1).schedule, stream, name, every=2)


@test()
def cron_has_the_slots_that_node_has(stream: str) -> None:
    require("croniter")
    table = {"slots": [], "refused": []}
    for name in "slots", "syntax":
        with open(f"{os.environ['STREAM_TREE']}/test/drivers/periodic_{name}.json") as file:
            for kind, cases in json.load(file).items():
                table[kind] += cases
    march = {"cron": "0 0 */5 * *", "zone": "UTC", "after": "2027-02-27T00:00Z",
             "next": ["2027-03-01T00:00Z", "2027-03-06T00:00Z"]}
    for row in march, *table["slots"]:
        slots = _slots.slots_of(None, row["cron"], row["zone"])
        times = [_slots.to_milliseconds(datetime.fromisoformat(each))
                 for each in (row["after"], *row["next"])]
        expect.assertEqual([slots.next(each) for each in times[:-1]], times[1:], row)
        expect.assertEqual(slots.latest(times[0] - 999 * DAY, times[-1] + 1), times[-1], row)
    for cron in table["refused"]:
        with expect.assertRaises(ValueError, msg=cron):
            scheduling(stream, cron=cron)


main()
