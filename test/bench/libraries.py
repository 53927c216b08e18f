"""What a job costs the server through each worker library, on a queue of xqueue.

The handler is empty, and one job runs at a time.  The peer is a table with a json column, whose
worker makes the same round trips and prepares its read.  In library_node_job50_table, 50 jobs run
at once, and the peer is the bare table of workers.js.

A transactional handler has a timeout, as in the README.  The rows library_*_add_* add jobs, beside
unprepared statements on a table that has an index for each option.

The rows library_cpu_* are the Python worker's own CPU time, beside the last release's library.
"""

import re
import statistics
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from typing import Callable, Iterator

import everyday
import port
import queues
from costs import Budget, Cost
from meters import NO_BACKGROUND_WORK, Meter
from queues import Script
from release import ROOT, TARGET, Client, Released, Served, node, python, totals
from servers import HERE, LAST_COMMIT, RESULTS, RUN, Session, connect, output, postgres

TARGETS = {"job": 220_000, "transactional": 250_000}
TABLE_TARGETS = {"node_job": 1.0, "py_job": 1.0, "node_txn": 1.0, "py_txn": 1.05, "job50": 0.8}
ADD_TARGETS = {"delay": 0.7, "key": 0.75, "many": 0.45, "first": 1.0, "both": 0.75}
BATCHED_JOBS = 500, 2500
CPU_ROUNDS = 7
CPU_JOBS = {1: 1000, 100: 10_000}       # by concurrency
QUEUE = "SELECT xqueue('q', 'g')"

LEASE_COLUMNS = ", visible_at timestamptz NOT NULL DEFAULT now(), attempts int NOT NULL DEFAULT 0"

# Acknowledges the previous job, and hides the next one for a visibility timeout.
LEASE = """WITH done AS (DELETE FROM q WHERE id = %s)
    UPDATE q SET visible_at = now() + '1 minute', attempts = attempts + 1
    WHERE ctid = (SELECT ctid FROM q WHERE visible_at <= now()
                  ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
    RETURNING id, attempts, payload"""


def queue(jobs: int) -> Script:
    return QUEUE, f"SELECT count(xadd_json('q', payload::text)) FROM sample.events({jobs})"


def keyed_queue(jobs: int) -> Script:
    return """SELECT xqueue('q', 'g', '{"order_key": "sku"}')""", *queue(jobs)[1:]


def table(jobs: int, columns: str = LEASE_COLUMNS) -> Script:
    """The meter needs a stream too."""
    script = queues.table(jobs, column=f"json{columns}")
    return QUEUE, *script, "GRANT USAGE ON SCHEMA public TO bench", "GRANT ALL ON q TO bench"


def table_worker(client: Client, jobs: int, _event: str) -> None:
    """Without sequential scans, it gets the plans of a large table."""
    with Session.connect(f"host={RUN} dbname=postgres user=bench", autocommit=True,
                         options="-c enable_seqscan=off") as db:
        if client.mode == "job50":
            for _ in range(jobs // 50):
                db.execute("BEGIN", prepare=False)
                db.execute(queues.table_take(50)[0].replace("id, payload", "payload"), prepare=True)
                db.execute("COMMIT", prepare=False)
            return
        db.run(f"PREPARE take AS {queues.table_take(1)[0]}")
        previous = 0
        for _ in range(jobs):
            if client.mode == "job":
                [(previous, _, _)] = db.execute(LEASE, [previous], prepare=True)
                continue
            cursor = db.execute("BEGIN; EXECUTE take; SAVEPOINT job", prepare=False)
            if not cursor.nextset() or cursor.rowcount != 1:
                raise SystemExit("the table has run out of jobs")
            db.execute("COMMIT", prepare=False)


def table_producer(client: Client, jobs: int, event: str) -> None:
    """Does what release_client.mjs or release_client.py does in the same mode."""
    due, unless_taken = "clock_timestamp() + %(delay)s", everyday.UNLESS_TAKEN
    columns, source = {
        "key": ("job_key", f"VALUES (%(event)s, %(key)s) {unless_taken}"),
        "both": ("run_at, job_key", f"VALUES (%(event)s, {due}, %(key)s) {unless_taken}"),
        "many": ("run_at", f"SELECT e, {due} FROM jsonb_array_elements(%(list)s) e"),
    }.get(client.mode, ("run_at", f"VALUES (%(event)s, {due})"))
    values = {"event": event, "list": f"[{','.join([event] * 50)}]", "delay": "1 hour"}
    for statements in {"first": (1, jobs), "many": (jobs // 50,)}.get(client.mode, (jobs,)):
        with Session.connect(f"host={RUN} dbname=postgres user=bench", autocommit=True) as db:
            for n in range(statements):
                db.execute(f"INSERT INTO q(payload, {columns}) {source} RETURNING id",
                           {**values, "key": f"job-{n}"}, prepare=False)


def indexed_table(mode: str, _jobs: int) -> Script:
    indexes = {"key": everyday.JOB_KEY, "both": (*everyday.RUN_AT, *everyday.JOB_KEY)}
    return (QUEUE, *queues.table(0), *indexes.get(mode, everyday.RUN_AT),
            "GRANT USAGE ON SCHEMA public TO bench", "GRANT ALL ON q TO bench")


def baseline_library() -> Path:
    """Python imports from a zip archive."""
    archive = RESULTS / f"python-{LAST_COMMIT}.zip"
    output("git", "-C", ROOT, "archive", "--output", archive, f"{LAST_COMMIT}:clients/python")
    return archive


@cache
def cpu_times(kind: str, concurrency: int) -> list[float]:
    """The medians of this tree's library and the baseline's, which take turns on one server."""
    def run(library: Path) -> float:
        with connect() as db:
            db.reset()
            db.run(port.ROLE, *queue(jobs), "SELECT xowner('q', 'bench')")
        return float(output(
            "env", f"PGHOST={RUN}", "PGDATABASE=postgres", "PGUSER=bench", f"PYTHONPATH={library}",
            "/usr/bin/python3", "-B", HERE / "client_cpu.py", kind, concurrency, jobs))

    jobs, sides = CPU_JOBS[concurrency], (ROOT / "clients/python", baseline_library())
    postgres.use(*NO_BACKGROUND_WORK)
    rounds = [[run(side) for side in sides] for _ in range(CPU_ROUNDS)]
    return [statistics.median(times) for times in zip(*rounds)]


@dataclass(frozen=True)
class ClientCpu:
    """Nanoseconds per job, in all threads and in the kernel."""

    kind: str
    concurrency: int
    baseline: bool = False

    def measure(self, label: str) -> float:
        return cpu_times(self.kind, self.concurrency)[self.baseline]


@dataclass(frozen=True)
class InBatches:
    """Like Served, with enough batches to get past the first plans and the noise of logins."""

    client: Client

    def busiest(self, jobs: int, label: str) -> int:
        """The worker may also open a connection to wait on, which costs as much as 400 jobs."""
        totals(self.client, jobs, label)
        return max(int(total) for profile in RESULTS.glob(f"{label}.[0-9]*.callgrind")
                   for total in re.findall(r"^totals: (\d+)", profile.read_text(), re.MULTILINE))

    def measure(self, label: str) -> float:
        few, many = (self.busiest(jobs, label) for jobs in BATCHED_JOBS)
        return (many - few) / (BATCHED_JOBS[1] - BATCHED_JOBS[0])


@dataclass(frozen=True)
class FirstAdd:
    """What a new connection pays for one add, beyond connecting."""

    client: Client

    def measure(self, label: str) -> float:
        none, one = (totals(self.client, jobs, label)[0] for jobs in (0, 1))
        return one - none


def adding() -> Iterator[Cost]:
    meters: dict[str, Callable[[Client], Meter]] = {"first": FirstAdd, "many": InBatches}
    for mode, target in ADD_TARGETS.items():
        language, run = ("py", python) if mode == "both" else ("node", node)
        meter = meters.get(mode, partial(Served, trips=False))
        client = Client(run, mode, lambda _jobs: (QUEUE,))
        ours = meter(client)
        theirs = meter(Client(table_producer, mode, partial(indexed_table, mode)))
        yield Cost(f"library_{language}_add_{mode}", ours, "table", theirs, target)
        if mode == "many":
            yield Cost(f"library_{language}_add_many_last", ours, "release",
                       Released(meter(replace(client, released=True))), target)


def libraries() -> Iterator[Cost]:
    for language, run in ("node", node), ("py", python):
        for suffix, mode in ("job", "job"), ("txn", "transactional"):
            name = f"library_{language}_{suffix}"
            ours = Served(Client(run, mode, queue), trips=False)
            peer = Served(Client(table_worker, mode, table), trips=False)
            yield Cost(name, ours, "budget", Budget(TARGETS[mode]), 1.0)
            yield Cost(f"{name}_table", ours, "table", peer, TABLE_TARGETS[f"{language}_{suffix}"])
    yield Cost("library_node_job50_table", InBatches(Client(node, "job50", queue)), "table",
               InBatches(Client(table_worker, "job50", partial(table, columns=""))),
               TABLE_TARGETS["job50"])
    yield from adding()
    yield Cost("library_py_drain_keyed", Served(Client(python, "drain", keyed_queue), trips=False),
               "no key", Served(Client(python, "drain", queue), trips=False), None)
    for kind in "threads", "asyncio":
        for concurrency in CPU_JOBS:
            yield Cost(f"library_cpu_{kind}{concurrency}", ClientCpu(kind, concurrency), "release",
                       ClientCpu(kind, concurrency, baseline=True), TARGET)
