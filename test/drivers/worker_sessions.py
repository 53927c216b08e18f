"""Which connections a worker keeps, and what its queues find in them."""

import contextlib
import json
import os
import pathlib
from typing import Any, Callable, Iterator
from unittest.mock import patch

from pg_stream_worker import _connections, _transactional, add
from worker_harness import (Trial, administer, db, declared, driven, expect, main, rows, test,
                            until, until_drained)

KINDS = "threads", "asyncio"
SQL = json.loads(pathlib.Path(__file__).with_suffix(".json").read_text())
STATE = "SELECT " + ", ".join(f"({each})::text" for each in SQL["state"])


class Queues(Trial):
    """A worker with transactional queues.  found has what each attempt has found in its session."""

    def __init__(self, stream: str, kind: str, count: int, conninfo: str) -> None:
        super().__init__(conninfo)
        self.names = [f"{stream} {number}" for number in range(count)]
        self.found: list[tuple[Any, ...]] = []
        self.pids: list[int] = []
        self.ended = 0
        self.action: Callable[[Any], Any] | None = None
        for name in self.names:
            self.handler(declared(name), "g", transactional=True, policy={"max_deliveries": 1})(
                driven(kind, self.steps))

    def steps(self, job: Any) -> Any:
        self.pids.append(job.db.info.backend_pid)
        self.found.append((yield (yield job.db.execute(STATE)).fetchone()))
        action, self.action = self.action, None
        if action:
            yield action(job.db)

    def run_job(self, queue: int, action: Callable[[Any], Any] | None = None) -> None:
        """Returns when the job's slot is free again."""
        self.action = action
        add(db, self.names[queue], 0)
        until_drained(self.names[queue])
        until(lambda: self.ended == len(self.pids))


@contextlib.contextmanager
def queues(stream: str, kind: str, count: int = 2, conninfo: str = "") -> Iterator[Queues]:
    def vacate(*arguments: Any) -> None:
        plain(*arguments)
        worker.ended = len(worker.pids)

    worker, plain = Queues(stream, kind, count, conninfo), _transactional.TransactionalRunner.vacate
    with patch.object(_transactional.TransactionalRunner, "vacate", vacate), worker:
        yield worker


def change(connection: Any) -> Any:
    return connection.execute(";".join(each for each in SQL["change"] if "PREPARE" not in each))


@test()
def queues_whose_jobs_run_one_by_one_need_one_session(stream: str) -> None:
    with queues(stream, "asyncio", 25) as worker:
        for queue in range(25):
            worker.run_job(queue)
    expect.assertEqual((worker.pids, worker.errors), (worker.pids[:1] * 25, []))


@test(kind=KINDS, pooled=[False, True])
def a_queue_finds_nothing_of_another_in_its_session(stream: str, kind: str, pooled: bool) -> None:
    """The reads are sent as text, then prepared, and then executed."""
    with queues(stream, kind, conninfo=f"host={os.environ['SESSION_POOLER']}" * pooled) as worker:
        for queue in [0, 1] * 3:
            worker.run_job(queue, change)
    expect.assertEqual((worker.found, worker.errors), (worker.found[:1] * 6, []))
    expect.assertTrue(pooled or len(set(worker.pids)) == 1)


@test(kind=KINDS)
def a_commit_that_fails_does_not_undo_the_reset(stream: str, kind: str) -> None:
    rows("""CREATE OR REPLACE FUNCTION conflict() RETURNS int LANGUAGE plpgsql
        AS 'BEGIN RAISE serialization_failure; END'""")
    with queues(stream, kind) as worker:
        worker.run_job(0, change)
        worker.run_job(1, lambda db: db.execute("DECLARE c CURSOR WITH HOLD FOR SELECT conflict()"))
    expect.assertEqual((worker.found, len(set(worker.pids))), (worker.found[:1] * 3, 1))


def until_closed(pid: int) -> None:
    until(lambda: not rows("SELECT 1 FROM pg_stat_activity WHERE pid = %s", pid))


@test(kind=KINDS)
def a_session_that_cannot_be_reset_is_closed(stream: str, kind: str) -> None:
    with queues(stream, kind) as worker:
        worker.run_job(0, change)
        administer("REVOKE EXECUTE ON FUNCTION pg_advisory_unlock_all FROM PUBLIC")
        worker.run_job(1)
        administer("GRANT EXECUTE ON FUNCTION pg_advisory_unlock_all TO PUBLIC")
        expect.assertEqual((worker.found, len(set(worker.pids))), (worker.found[:1] * 2, 2))
        until_closed(worker.pids[0])
    expect.assertEqual(len(worker.errors), 1)


@test(kind=KINDS, how=["PREPARE", "psycopg"], pooled=[False, True])
def only_its_own_queue_finds_a_prepared_statement(stream: str, kind: str, how: str,
                                                  pooled: bool) -> None:
    def execute(connection: Any) -> Any:
        if how == "psycopg":
            connection.prepare_threshold = 0
            return connection.execute("SELECT 1")
        once = "PREPARE mine AS SELECT; " * (worker.pids[-1] not in prepared)
        prepared.add(worker.pids[-1])
        return connection.execute(f"{once}EXECUTE mine")

    prepared: set[int] = set()
    with queues(stream, kind, conninfo=f"host={os.environ['SESSION_POOLER']}" * pooled) as worker:
        for _ in range(4):
            worker.run_job(0, execute)
            worker.run_job(1)
    expect.assertEqual((worker.found[1::2], worker.errors), (worker.found[:1] * 4, []))
    expect.assertEqual(worker.pids[-2:], worker.pids[-4:-2])    # neither keeps logging in


@test(kind=KINDS)
def a_rare_job_finds_nothing_of_its_last_run(stream: str, kind: str) -> None:
    with patch.object(_connections, "IDLE_SECONDS", 0), queues(stream, kind) as worker:
        worker.run_job(0, change)
        until_closed(worker.pids[0])
        worker.run_job(0)
    expect.assertEqual((worker.found, worker.errors), (worker.found[:1] * 2, []))


main()
