"""Batch handlers and drain with split_on_error."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
import types
from typing import Any, Callable, Iterator
from unittest.mock import patch

import psycopg
from pg_stream_worker import (Fatal, Retry, Snooze, _batch, _external, _group, _worker, add_many,
                              drain)
from pg_stream_worker._split import Splitter
from worker_harness import (HOUR, PATIENCE, Trial, db, dead, driven, expect, main, manual_timeouts,
                            pause, rows, test, until, until_drained, write, written)

KINDS = "threads", "asyncio"
POLICY = {"max_deliveries": 9, "backoff": ["1h"], "retry": "3h"}
SEARCH = json.loads(pathlib.Path(__file__).with_suffix(".json").read_text())    # see the .mjs file

Jobs = list[Any]


def numbers(jobs: Jobs) -> list[Any]:
    return [job.data for job in jobs]


def unfinished(stream: str) -> list[tuple[int, int]]:
    """The data of each unfinished job, with the attempts that it has used."""
    return rows("""SELECT stream.unpack_json(fields), deliveries
        FROM stream.xjobs(%s, 'g', count => 10000) ORDER BY id""", stream)


class Parts(Trial):
    """Eight jobs fail together, and steps gets the parts.  calls has the data of each call."""

    def __init__(self, stream: str, kind: str, steps: Callable[[Jobs], Any],
                 stop_timeout: float = PATIENCE, **options: Any) -> None:
        def noting(jobs: Jobs) -> Any:
            self.calls.append("".join(map(str, numbers(jobs))))
            assert len(self.calls) > 1
            return steps(jobs)

        super().__init__(stop_timeout=stop_timeout)
        self.calls: list[str] = []
        self.ids = add_many(db, stream, range(8))
        self.batch_handler(stream, "g", split_on_error=True, policy=POLICY, **options)(
            driven(kind, noting))


def run(stream: str, kind: str, steps: Callable[[Jobs], None], **options: Any) -> list[list[int]]:
    """Works until nothing is ready, and returns the data of each call."""
    calls, worker = [], Trial()
    worker.batch_handler(stream, "g", split_on_error=True, **options)(
        driven(kind, lambda jobs: calls.append(numbers(jobs)) or steps(jobs)))
    worker.run(until_empty=True)
    expect.assertEqual(worker.own_errors(), [])
    return calls


def backlog(stream: str) -> None:
    rows("""SELECT stream.xqueue(%s, 'g', '{"backoff": ["1h"]}')""", stream)
    add_many(db, stream, range(5000))


@test(kind=KINDS)
def each_healthy_job_finishes_in_its_first_attempt(stream: str, kind: str) -> None:
    def steps(jobs: Jobs) -> None:
        assert not any(job.data in bad for job in jobs)
        done.extend([job.data for job in jobs if job.attempt == 1])

    bad, done = range(33, 5000, 100), []
    backlog(stream)
    run(stream, kind, steps, size=500, concurrency=2)
    expect.assertTrue(sorted(done) == [n for n in range(5000) if n not in bad])
    expect.assertEqual(unfinished(stream), [(n, 1) for n in bad])


@test()
def an_outage_opens_the_circuit_breaker_within_100_calls(stream: str) -> None:
    backlog(stream)
    expect.assertLessEqual(len(run(stream, "asyncio", lambda jobs: expect.fail(), size=500)), 100)
    expect.assertIn("circuit breaker",
                    rows("SELECT reason FROM stream.stalled WHERE stream::text = %s", stream))
    expect.assertEqual(len(unfinished(stream)), 5000)


@test(kind=KINDS)
def after_16_lone_failures_only_the_last_job_is_repeated(stream: str, kind: str) -> None:
    add_many(db, stream, range(24))
    calls = run(stream, kind, lambda jobs: expect.assertFalse({*range(17), 20} & {*numbers(jobs)}),
                size=4, policy=POLICY)
    expect.assertEqual(calls[20:],
                       [[16, 17, 18, 19], [19], [20, 21, 22, 23], [20], [21], [22], [23]])
    expect.assertEqual(unfinished(stream), [(n, 1) for n in [*range(19), 20]])


@test()
def retries_are_separated_from_new_jobs_and_are_no_sign_of_an_outage(stream: str) -> None:
    splitter = Splitter()
    a, b, retry = (_group.Entry(str(n), attempt, "0") for n, attempt in enumerate([1, 1, 2]))
    for _ in range(20):
        splitter.split([retry])
    expect.assertEqual(splitter.split([a, retry, b]), ([], [[retry], [a, b]]))


@test(kind=KINDS)
def parts_keep_their_slot_and_fatal_kills_only_the_bad_job(stream: str, kind: str) -> None:
    def steps(jobs: Jobs) -> None:
        calls.append("".join(str(job.data.pop()) for job in jobs))
        jobs.clear()
        if "2" in calls[-1]:
            raise Fatal("bad")

    calls = []
    add_many(db, stream, [[n] for n in range(10)])
    run(stream, kind, steps, size=8, policy=POLICY)
    expect.assertEqual(calls, ["01234567", "01", "23", "2", "3", "45", "67", "89"])
    expect.assertEqual([data for data, _ in dead(stream)], [[2]])


@test(kind=KINDS)
def each_part_has_its_own_timeout_and_signal(stream: str, kind: str) -> None:
    def steps(jobs: Jobs) -> Any:
        signals.append(jobs[0].cancelled)
        if numbers(jobs) == [0, 1]:
            yield pause(kind, signals[0])

    signals = []
    with manual_timeouts() as fire, Parts(stream, kind, steps, timeout="1h") as worker:
        until(lambda: signals)
        fire()
        until_drained(stream)
    expect.assertEqual(worker.calls[1:], ["01", "0", "1", "23", "45", "67"])
    expect.assertEqual([each.is_set() for each in signals], [True] + [False] * 5)


def search(stream: str, kind: str, cause: str, call: str) -> None:
    """Searches eight jobs for the bad first one, and is interrupted in that call."""
    def interrupt(jobs: Jobs) -> Any:
        rows("""SELECT stream.xgroup_declare(%s, 'g', '{"paused": true}')""", stream)
        if cause in ("a Snooze", "a pause"):
            raise Snooze("1h", pause=cause == "a pause")
        if cause == "a kill":
            os.kill(os.getpid(), signal.SIGKILL)
        if cause == "a lost job":
            rows("SELECT stream.xclaim(%s, 'g', 'rival', '0', %s)", stream, ids[7])
            clock.monotonic = lambda: time.monotonic() + 3 * HOUR
            return
        threading.Thread(target=fire if cause == "a timeout" else worker.stop).start()
        yield pause(kind, draining if cause == "a stop" else jobs[0].cancelled)

    def steps(jobs: Jobs) -> Any:
        if "".join(map(str, numbers(jobs))) == call:
            yield from interrupt(jobs)
        assert jobs[0].data > 0

    ids, clock = add_many(db, stream, range(8)), types.SimpleNamespace(monotonic=time.monotonic)
    worker = Trial(stop_timeout=0 if "cuts off" in cause else PATIENCE)
    worker.batch_handler(stream, "g", split_on_error=True, policy=POLICY, timeout="1h")(
        driven(kind, steps))
    with manual_timeouts() as fire, patient_stops() as draining, \
            patch.object(_batch, "time", clock):
        worker.run(until_empty=True)


@contextlib.contextmanager
def patient_stops() -> Iterator[threading.Event]:
    """Yields an event that is set when a worker has begun to stop."""
    draining, plain = threading.Event(), _batch.BatchRunner.drain
    with patch.object(_worker, "RELEASE_TIMEOUT", PATIENCE), patch.object(_worker, "log"), \
            patch.object(_batch.BatchRunner, "drain", lambda self: plain(self) or draining.set()):
        yield draining


@test(cause=SEARCH["traces"], call=SEARCH["calls"])
def an_interrupted_search_makes_progress(stream: str, cause: str, call: str) -> None:
    step = SEARCH["calls"].index(call)
    arguments = stream, KINDS[step % 2], cause, call
    if cause == "a kill":
        subprocess.call([sys.executable, __file__, "die", *arguments])
    else:
        search(*arguments)
    attempts = dict(unfinished(stream))
    expect.assertEqual("".join(str(attempts.get(n, "-")) for n in range(8)),
                       SEARCH["traces"][cause][step])


@test()
def a_stop_between_a_call_and_its_first_part_uses_an_attempt(stream: str) -> None:
    def returned(runner: Any, *arguments: Any) -> None:
        plain(runner, *arguments)
        runner.drain()
        runner.abandon()

    plain = _batch.BatchRunner.returned
    with patch.object(_batch.BatchRunner, "returned", returned):
        Parts(stream, "asyncio", expect.fail).run()
    expect.assertEqual(unfinished(stream), [(n, int(n < 2)) for n in range(8)])


@test(attempts=[1, 2, 9])
def with_a_throttling_provider_only_the_bad_job_dies(stream: str, attempts: int) -> None:
    def send(jobs: Jobs) -> None:
        calls.append(len(jobs))
        if len(calls) % 3 == 0:
            raise Snooze("1ms", pause=True)
        assert 3 not in numbers(jobs)
        sent.extend(numbers(jobs))

    calls, sent, worker = [], [], Trial()
    add_many(db, stream, range(100))
    worker.batch_handler(stream, "g", split_on_error=True,
                         policy={"max_deliveries": attempts, "backoff": None})(send)
    with worker:
        until(lambda: len(sent) >= 99 or len(calls) > 500)
        expect.assertEqual(sorted(sent), [n for n in range(100) if n != 3])
        until_drained(stream)
    expect.assertEqual([data for data, _ in dead(stream)], [3])


@test(kind=KINDS, cuts_off=[False, True])
def a_stop_returns_the_waiting_parts(stream: str, kind: str, cuts_off: bool) -> None:
    def steps(jobs: Jobs) -> Any:
        if jobs[0].data == 2:
            worker.stop()
            yield pause(kind, jobs[0].cancelled if cuts_off else draining)

    worker = Parts(stream, kind, steps, stop_timeout=0 if cuts_off else PATIENCE)
    with patient_stops() as draining:
        worker.run()
    expect.assertEqual((len(worker.calls), unfinished(stream)),
                       (3, [(n, 0) for n in range(2 if cuts_off else 4, 8)]))


@test(kind=KINDS, pauses=[False, True])
def a_snooze_postpones_the_waiting_parts_too(stream: str, kind: str, pauses: bool) -> None:
    def steps(jobs: Jobs) -> None:
        if jobs[0].data == 2:
            raise Snooze("1h", pause=pauses)

    (worker := Parts(stream, kind, steps)).run(until_empty=True)
    expect.assertEqual((len(worker.calls), len(worker.errors), unfinished(stream)),
                       (3, 1, [(n, 0) for n in range(2, 8)]))


@test(kind=KINDS)
def after_a_lost_connection_a_part_waits_for_the_acknowledgement(stream: str, kind: str) -> None:
    async def settle(group: Any, link: Any, *arguments: Any, **options: Any) -> bool:
        if not worker.own_errors():
            await link.open()
            rows("SELECT pg_terminate_backend(%s, 60000)", link.connection.info.backend_pid)
        return await plain(group, link, *arguments, **options)

    left, plain = [], _group.Group.settle
    worker = Parts(stream, kind, lambda jobs: left.append(len(unfinished(stream))))
    with patch.object(_group.Group, "settle", settle):
        worker.run(until_empty=True)
    expect.assertEqual((worker.calls[1:], left, len(worker.own_errors()), unfinished(stream)),
                       (["01", "23", "45", "67"], [8, 6, 4, 2], 1, []))


@test(kind=KINDS, noticed=["by a heartbeat", "after a standstill"])
def a_waiting_job_that_is_lost_does_not_run(stream: str, kind: str, noticed: str) -> None:
    def steps(jobs: Jobs) -> Any:
        if not seen:
            rows("SELECT stream.xclaim(%s, 'g', 'rival', '0', %s)", stream, worker.ids[2])
            if beats:
                yield pause(kind, lost)
        seen.extend((job.data, job.attempt, job.cancelled.is_set()) for job in jobs)

    def cancel(runner: Any, lease: Any) -> None:
        plain(runner, lease)
        lost.set()

    seen, lost, beats = [], threading.Event(), noticed == "by a heartbeat"
    worker, plain = Parts(stream, kind, steps), _batch.SplittingRunner.cancel
    clock = types.SimpleNamespace(
        monotonic=lambda: time.monotonic() + (3 * HOUR if seen and not beats else 0))
    with patch.object(_external, "MAX_HEARTBEAT_SECONDS", 0.05 if beats else HOUR), \
            patch.object(_batch, "time", clock), \
            patch.object(_batch.SplittingRunner, "cancel", cancel):
        worker.run(until_empty=True)
    expect.assertEqual(seen, [(n, 1, False) for n in range(8) if n != 2])
    expect.assertEqual(rows("SELECT consumer FROM stream.xpending(%s, 'g')", stream), ["rival"])


@test(way=[*KINDS, "drain", "drain with limits"], splits=[False, True])
def retry_fails_a_whole_call_with_its_delay(stream: str, way: str, splits: bool) -> None:
    def steps(jobs: Jobs) -> None:
        calls.append(numbers(jobs))
        if splits and len(jobs) == 8:
            raise ValueError
        if 2 in numbers(jobs):
            raise Retry("2 days")

    calls: list[list[int]] = []
    add_many(db, stream, range(8))
    if way in KINDS:
        worker = Trial()
        worker.batch_handler(stream, "g", size=8, split_on_error=splits, policy=POLICY)(
            driven(way, steps))
        worker.run(until_empty=True)
    else:
        policy = {**POLICY, "max_active": 1} if "limits" in way else POLICY
        with db.transaction(), expect.assertRaises(Retry):
            drain(db, stream, "g", steps, policy, size=8, split_on_error=splits)
    failed = [2, 3] if splits else range(8)
    expect.assertEqual(calls[1:], [[0, 1], [2, 3], [4, 5], [6, 7]] if splits else [])
    expect.assertEqual(unfinished(stream), [(n, 1) for n in failed])
    expect.assertEqual(
        rows("SELECT DISTINCT due > now() + '47h' FROM stream.xjobs(%s, 'g')", stream), [True])


@test(error=[KeyError(), Snooze(1)])
def drain_keeps_the_parts_that_succeed_and_raises(stream: str, error: Exception) -> None:
    def handler(jobs: Jobs) -> None:
        for job in jobs:
            write(job, job.data)
        if 2 in numbers(jobs):
            raise ValueError if len(jobs) == 8 else error

    failed = range(2, 8 if isinstance(error, Snooze) else 3)
    with psycopg.connect() as connection, expect.assertRaises(type(error)):
        add_many(connection, stream, range(8))
        drain(connection, stream, "g", handler, POLICY, size=8, split_on_error=True)
    expect.assertEqual((written(stream), unfinished(stream)),
                       ([str(n) for n in range(8) if n not in failed], [(n, 1) for n in failed]))
    expect.assertRaisesRegex(ValueError, "needs size", drain, db, stream, "g", handler,
                             split_on_error=True)


if sys.argv[1:2] == ["die"]:
    search(*sys.argv[2:])
else:
    main()
