"""Supervises the workers of features/workers.sql for one session of clients.py."""

import asyncio
import contextlib
import glob
import json
import os
import re
import subprocess
import sys
import tempfile
import threading

HANDLE = "CALL library_handle(%s, %s, %s, %s, %s)"
SOCKET = ".s.PGSQL.5432"
PLANNED = "P0001"
PLANNED_CONFLICT = "serialization_failure"
LOST_CONNECTION = re.compile(r"None|E[A-Z]+|08...|57P0.|25006")
RESTART_PROBABILITY = 0.01
NEW_JOBS = "SELECT unpack_json(f) FROM new_jobs('library', batch('library', 4, 50)) f"

# When a worker first sees it, one job in this many snoozes, asks for a retry, is returned as work
# that has not run, or hangs until its timeout.
SNOOZES = 7
RETRIES = 13
RETURNS = 23
HANGS = 31
HANG_SECONDS = 1


class LibraryWorkers:
    def __init__(self, session) -> None:
        self.session = session
        self.directory = None
        self.node = None
        self.python = None
        self.threads = {}

    def supervise(self) -> None:
        """Starts the workers that are not running, and now and then ends one."""
        with self.session.connection.cursor() as cursor:
            cursor.execute("SELECT grp FROM subscription WHERE queue = 'library'")
            groups = [group for group, in cursor]
        self.route_to_primary()
        for name, start in ("node", self.start_node), ("python", self.start_python):
            if name not in self.threads or not self.threads[name].is_alive():
                self.threads[name] = threading.Thread(target=start(groups), daemon=True)
                self.threads[name].start()
        if self.session.random.random() < RESTART_PROBABILITY:
            self.session.random.choice([self.node.kill, self.node.stdin.close, self.python.stop])()
            self.session.report.count("restarted library workers")
        self.session.stopping.wait(0.3)

    def produce(self) -> None:
        """Adds jobs through the Python library, in the transaction that enters them."""
        find_library()
        from pg_stream_worker import add, add_many

        connection = self.session.connection
        with connection, connection.cursor() as cursor:
            cursor.execute(NEW_JOBS)
            jobs = [job for job, in cursor]
            for job in jobs[:1] * 3:
                add(connection, "library", job, key=f"job {job['job']}",
                    delay=self.session.random.choice([None, 0, 0.05]))
            add_many(connection, "library", jobs[1:])
            with contextlib.suppress(LookupError):
                add(connection, "misspelt library", 1)

    def stop(self) -> None:
        if self.threads:
            self.node.stdin.close()
            self.python.stop()
            for thread in self.threads.values():
                thread.join()
            self.directory.cleanup()

    def route_to_primary(self) -> None:
        """node-postgres takes one address, so a link follows the failovers.  libpq has a list."""
        self.directory = self.directory or tempfile.TemporaryDirectory()
        info = self.session.connection.info
        os.symlink(f"{info.host}/.s.PGSQL.{info.port}", f"{self.directory.name}/new")
        os.replace(f"{self.directory.name}/new", f"{self.directory.name}/{SOCKET}")

    def report(self, worker: str, sqlstate, message: str) -> None:
        if sqlstate == PLANNED or "has lost job" in message or "instead of running" in message:
            return
        # A worker reports a planned conflict if a kill keeps it from releasing that job.
        killed = LOST_CONNECTION.fullmatch(str(sqlstate)) or (
            sqlstate == "40001" and PLANNED_CONFLICT in message)
        if not (self.session.options.kills and killed):
            self.session.report.say(f"fault {sqlstate} {message} [{self.session.name}: {worker}]")

    def start_node(self, groups: list[str]):
        """Returns a function that runs until the worker has ended, like start_python."""
        process = self.node = subprocess.Popen(
            ["node", f"{os.path.dirname(__file__)}/library_worker.js", *groups], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env={**os.environ, "PGHOST": self.directory.name, "PGPORT": "5432",
                 "PGDATABASE": self.session.database, "PGAPPNAME": f"{self.session.name}/node"})

        def run() -> None:
            with process:
                for line in process.stdout:
                    self.report("node", *json.loads(line))

        return run

    def start_python(self, groups: list[str]):
        find_library()
        import psycopg
        from pg_stream_worker import Retry, Snooze, StartupError, Worker

        conninfo = (f"dbname={self.session.database} application_name={self.session.name}/python "
                    "target_session_attrs=primary")

        def on_error(error, id=None) -> None:
            if isinstance(error, psycopg.Error):
                self.report("python", error.sqlstate, str(error))
            elif isinstance(error, TimeoutError):
                self.session.report.count("library jobs that timed out")
            elif not isinstance(error, (Retry, asyncio.CancelledError)):    # or a lost job
                self.report("python", type(error).__name__, str(error))

        seen, earlier = set(), []

        def is_first(job, period: int) -> bool:
            mark = job.group, job.id, period
            return int(job.data["job"]) % period == 0 and not (mark in seen or seen.add(mark))

        def snooze(job) -> None:
            """After the writes, which count twice unless they are rolled back."""
            if is_first(job, SNOOZES):
                self.session.report.count("library jobs that snoozed")
                raise Snooze(0.01, pause=int(job.data["job"]) % SNOOZES**2 == 0)
            if is_first(job, RETRIES):
                self.session.report.count("library jobs that asked for a retry")
                raise Retry(0.01)

        def in_thread(job) -> None:
            if hasattr(job, "db"):
                for db, values in earlier:      # a late write would count twice
                    with contextlib.suppress(psycopg.InterfaceError):
                        db.execute(HANDLE, values)
                earlier[:] = [(job.db, arguments("transactional", "threads", job))]
                job.db.execute(HANDLE, earlier[0][1])
                snooze(job)
            else:
                # A connection's own block would roll back, and log it if a kill prevents that.
                with contextlib.closing(psycopg.connect(conninfo)) as db:
                    db.execute(HANDLE, arguments(job.group, "threads", job))
                    db.commit()

        async def in_loop(job) -> None:
            if hasattr(job, "db"):
                await job.db.execute(HANDLE, arguments("transactional", "asyncio", job))
                snooze(job)
            else:
                snooze(job)
                if is_first(job, HANGS):
                    await asyncio.Event().wait()
                # The timeout can cancel the statement, after which psycopg cannot roll back.
                db = await psycopg.AsyncConnection.connect(conninfo, autocommit=True)
                try:
                    await db.execute(HANDLE, arguments(job.group, "asyncio", job))
                finally:
                    await db.close()

        def many_in_thread(jobs) -> None:
            for job in jobs:
                in_thread(job)

        async def many_in_loop(jobs) -> None:
            for job in jobs:
                await in_loop(job)

        async def wrapper(job) -> object:
            """The ledger misses a job that is acknowledged for its generator."""
            return (in_loop(job) for _ in [1]) if is_first(job, RETURNS) else await in_loop(job)

        worker = self.python = Worker(conninfo, on_error=on_error)
        for group in groups:
            if group == "batches":
                worker.batch_handler("library", group, size=4, timeout=600)(many_in_thread)
                worker.batch_handler("library", group, size=6, timeout=HANG_SECONDS,
                                     split_on_error=True)(many_in_loop)
                continue
            mode = {"transactional": True, "batch": 3} if group == "transactional" else {}
            for handler in in_thread, wrapper:
                hangs = handler is wrapper and not mode
                worker.handler("library", group, timeout=HANG_SECONDS if hangs else 600,
                               **mode)(handler)

        def run() -> None:
            try:
                worker.run()
            except StartupError as error:
                on_error(error.__cause__ or error)

        return run


def find_library() -> None:
    sys.path.extend(set(glob.glob(f"{os.environ['STREAM_CLIENTS']}/python/*.whl")) - set(sys.path))


def arguments(group: str, worker: str, job) -> tuple:
    return group, worker, job.id, job.text, job.attempt
