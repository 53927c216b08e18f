"""The ledger test's client sessions.  They run what the tables client and action describe.

Each line on stdin names a stage to stop, or is "slow" or "fast" to lighten or restore the load.
The output has these lines:

    started
    covered             every action has succeeded at least once
    stopped STAGE
    fault TEXT          an error that the action does not allow
    count N NAME        at the end
"""

import argparse
import collections
import random
import select
import socket
import sys
import threading
import time
import uuid

import psycopg2
import psycopg2.extras
import redis

from library_workers import LibraryWorkers
from redis_clients import RedisClient

ISOLATION_LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]
SERIALIZATION_FAILURE = "40001"
NOT_SUPPORTED = "0A000"
LOCK_NOT_AVAILABLE = "55P03"
TERMINATED = "57P01"
CONNECTION_BAD = 1
STUCK_SECONDS = 60
SLOW_PAUSE_MS = 500


class Report:
    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.counts: collections.Counter[str] = collections.Counter()
        self.untried: set[str] = set()

    def say(self, line: str) -> None:
        with self.lock:
            print(" ".join(line.split()), flush=True)

    def count(self, name: str) -> None:
        with self.lock:
            self.counts[name] += 1

    def committed(self, statement: str) -> None:
        with self.lock:
            self.count("commits")
            if self.untried == {statement}:
                self.say("covered")
            self.untried.discard(statement)


class Session(threading.Thread):
    """One connection, kept until the server ends it."""

    def __init__(self, options: argparse.Namespace, report: Report, database: str,
                 client: dict, number: int) -> None:
        super().__init__(name=f"{database}/{client['name']}/{number}", daemon=True)
        self.options = options
        self.report = report
        self.database = database
        self.client = {**client, "pause_ms": client["pause_ms"] + options.extra_pause}
        self.random = random.Random(f"{options.seed} {self.name}")
        self.stopping = threading.Event()
        self.connection = None
        self.redis_client = RedisClient(self, self.execute, STUCK_SECONDS)
        self.library_workers = LibraryWorkers(self)
        self.in_doubt = False       # may have left a prepared transaction

    def connect(self) -> None:
        server = "prefer-standby" if self.client["prefers_standby"] else "primary"
        self.connection = psycopg2.connect(dbname=self.database, application_name=self.name,
                                           target_session_attrs=server,
                                           options=f"-c statement_timeout={STUCK_SECONDS}s")
        self.connection.autocommit = True
        self.execute(f"SELECT setseed({self.random.random()})")
        if self.in_doubt:
            with self.connection.cursor() as cursor:
                cursor.execute("SELECT FROM pg_prepared_xacts WHERE gid = %s", [self.name])
                if cursor.rowcount > 0:
                    self.end_prepared(self.random.random() < 0.5)
                    self.report.count("recovered prepared transactions")
            self.in_doubt = False

    def execute(self, sql: str) -> None:
        with self.connection.cursor() as cursor:
            cursor.execute(sql)

    def end_prepared(self, commit: bool) -> None:
        self.execute(f"{'COMMIT' if commit else 'ROLLBACK'} PREPARED '{self.name}'")

    def end_in_two_phases(self, commit: bool) -> bool:
        """Returns whether it committed.  Administration cannot be prepared, and rolls back."""
        self.in_doubt = True
        try:
            self.execute(f"PREPARE TRANSACTION '{self.name}'")
        except psycopg2.Error as error:
            # PREPARE waits ten seconds for the task that features/standby.sql gives work to.
            if error.pgcode not in (NOT_SUPPORTED, LOCK_NOT_AVAILABLE):
                raise
            commit = False
        else:
            if self.random.random() < 0.2:
                self.stopping.wait(0.05)    # stay in doubt during checkpoints and kills
            self.end_prepared(commit)
            self.report.count("prepared transactions")
        self.in_doubt = False
        return commit

    def transaction(self, statement: str, level: str) -> bool:
        """Returns whether it committed."""
        if self.random.random() < 0.05:
            statement = f"SAVEPOINT s; {statement}; ROLLBACK TO s; {statement}"
        self.execute(f"BEGIN ISOLATION LEVEL {level}; {statement}")
        if self.random.random() < 0.02:
            self.stopping.wait(0.05)        # let other transactions overtake this one
        commit = self.random.random() >= 0.05
        if self.random.random() < 0.2:
            return self.end_in_two_phases(commit)
        self.execute("COMMIT" if commit else "ROLLBACK")
        return commit

    def await_notification(self) -> None:
        self.connection.notifies.clear()
        while not self.connection.notifies:
            if not select.select([self.connection], [], [], STUCK_SECONDS)[0]:
                self.report.say(f"fault {self.name}: no notification arrived")
                return
            self.connection.poll()

    def abandon(self, statement: str) -> None:
        """Runs the statement as a worker that is stopped as soon as it waits for entries."""
        name = f"{self.name}/{uuid.uuid4().hex}"
        info = self.connection.info
        worker = psycopg2.connect(dbname=self.database, host=info.host, port=info.port,
                                  application_name=name, async_=True)
        waiting = False
        try:
            psycopg2.extras.wait_select(worker)
            cursor = worker.cursor()
            cursor.execute(statement)
            while not waiting and worker.poll() != psycopg2.extensions.POLL_OK:
                select.select([worker], [], [], 0.01)
                with self.connection.cursor() as activity:
                    activity.execute("SELECT FROM activity WHERE pid = %s AND state = 'waiting'",
                                     [worker.get_backend_pid()])
                    waiting = activity.rowcount > 0
            # Closing is not enough while a child of another thread has a copy of the descriptor.
            with socket.fromfd(worker.fileno(), socket.AF_UNIX, socket.SOCK_STREAM) as copy:
                copy.shutdown(socket.SHUT_RDWR)
        except psycopg2.Error as error:
            # psycopg2 does not set "closed" for a connection that is lost during its startup.
            lost = worker.info.status == CONNECTION_BAD or error.pgcode == TERMINATED
            if not (self.options.kills and lost):
                raise
        finally:
            worker.close()
        if waiting:
            self.execute(f"CALL after_abandoning('{name}')")
            self.report.count("stopped workers")

    def act(self, action: dict) -> None:
        statement, level = action["statement"], ISOLATION_LEVELS[0]
        try:
            if action["mode"] == "transaction":
                level = self.random.choice(ISOLATION_LEVELS)
                if not self.transaction(statement, level):
                    self.report.count("rollbacks")
                    return
            elif action["mode"] == "abandoned":
                self.abandon(statement)
            elif action["mode"] == "library":
                getattr(self.library_workers, statement)()
            elif action["mode"] == "redis":
                getattr(self.redis_client, statement)()
            else:
                self.execute(statement)
            if action["mode"] == "notified":
                self.await_notification()
            self.report.committed(statement)
        except redis.RedisError as error:
            if not (self.options.kills and isinstance(error, redis.ConnectionError)):
                self.report.say(f"fault {error!r} [{self.name}: {statement}]")
            self.stopping.wait(0.2)
        except psycopg2.Error as error:
            # This raises in turn if the connection is lost.
            self.execute("SELECT" if self.is_idle() else "ROLLBACK")
            lost_parallel_worker = self.options.kills and error.pgcode == TERMINATED
            if error.pgcode in action["allowed_errors"] or lost_parallel_worker or (
                    error.pgcode == SERIALIZATION_FAILURE and level != ISOLATION_LEVELS[0]):
                self.report.count(f"errors {error.pgcode}")
            else:
                self.report.say(f"fault {error.pgcode} {error} [{self.name}, {level}: {statement}]")

    def is_idle(self) -> bool:
        status = self.connection.info.transaction_status
        return status == psycopg2.extensions.TRANSACTION_STATUS_IDLE

    def last_outcome(self) -> int:
        with self.connection.cursor() as cursor:
            cursor.execute("SELECT currval('outcome_seq_seq')")
            return cursor.fetchone()[0]

    def drain(self, action: dict) -> None:
        """Repeats the action while it settles jobs.  Most others find their queues empty."""
        self.execute("SELECT nextval('outcome_seq_seq')")
        settled = None
        while settled != (settled := self.last_outcome()) and not self.stopping.is_set():
            self.act(action)

    def pause(self) -> float:
        mean_ms = self.client["pause_ms"] + (SLOW_PAUSE_MS if self.options.slow else 0)
        return self.random.uniform(0, 2) * mean_ms / 1000

    def run(self) -> None:
        actions = self.client["actions"]
        weights = [action["weight"] for action in actions]
        while not self.stopping.wait(self.pause()) or (self.in_doubt and self.connection is None):
            try:
                if self.connection is None:
                    self.connect()
                if not self.stopping.is_set():
                    step = self.drain if self.options.draining else self.act
                    step(self.random.choices(actions, weights)[0])
            except psycopg2.Error as error:
                if not self.options.kills:
                    self.report.say(f"fault {self.name} lost its connection: {error}")
                self.connection = None
                self.in_doubt = True        # a failover can also lose a COMMIT PREPARED
                time.sleep(0.2)
        self.library_workers.stop()
        if self.connection is not None:
            self.connection.close()


def load_clients(database: str, stages: list[str]) -> list[dict]:
    connection = psycopg2.connect(dbname=database, cursor_factory=psycopg2.extras.RealDictCursor)
    with connection.cursor() as cursor:
        cursor.execute("""
            SELECT c.*, json_agg(a ORDER BY statement) AS actions
            FROM client c JOIN action a ON client = name
            WHERE stage = ANY (%s) GROUP BY name""", [stages])
        clients = cursor.fetchall()
    connection.close()
    return clients


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", required=True)
    parser.add_argument("--stages", default="wait,produce,consume")
    parser.add_argument("--kills", action="store_true", help="expect to lose connections")
    parser.add_argument("--extra-pause", type=int, default=0, help="ms, added between actions")
    parser.add_argument("--redis-port", type=int, required=True)
    parser.add_argument("--redis-databases", required=True, help="as stream.redis_database")
    parser.add_argument("databases", nargs="+")
    parser.set_defaults(slow=False, draining=False)
    options = parser.parse_args()

    report = Report()
    sessions = [Session(options, report, database, client, number)
                for database in options.databases
                for client in load_clients(database, options.stages.split(","))
                for number in range(client["sessions"])]
    report.untried = {action["statement"] for s in sessions for action in s.client["actions"]}
    for session in sessions:
        session.start()
    report.say("started")

    for stage in map(str.strip, sys.stdin):
        if stage in ("slow", "fast"):
            options.slow = stage == "slow"
            continue
        stopping = [session for session in sessions if session.client["stage"] == stage]
        for session in stopping:
            session.stopping.set()
        for session in stopping:
            session.join()
        if stage == "produce":
            options.draining = True
            for session in sessions:
                session.client["pause_ms"] = 5
        report.say(f"stopped {stage}")
        if stage == "consume":      # no EOF comes if a restarted server has inherited the pipe
            break
    for name, n in report.counts.items():
        report.say(f"count {n} {name}")


if __name__ == "__main__":
    main()
