"""What a job costs the server through each worker library, on a queue of xqueue.

The handler is empty, and one job runs at a time.  The peer is a table with a json column, whose
worker makes the same round trips and prepares its read.

The rows library_cpu_* are the Python worker's own CPU time, beside the library of BASELINE.
"""

import statistics
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Iterator

import port
import queues
from costs import Budget, Cost
from meters import NO_BACKGROUND_WORK
from queues import Script
from release import ROOT, Client, Served, node, python
from servers import HERE, RESULTS, RUN, Session, connect, output, postgres

TARGETS = {"job": 220_000, "transactional": 250_000}
BASELINE = "0.8.0"
CPU_TARGET = 0.8
CPU_ROUNDS = 7
CPU_JOBS = {1: 1000, 100: 10_000}       # by concurrency
QUEUE = "SELECT xqueue('q', 'g')"

# Acknowledges the previous job, and hides the next one for a visibility timeout.
LEASE = """WITH done AS (DELETE FROM q WHERE id = %s)
    UPDATE q SET visible_at = now() + '1 minute', attempts = attempts + 1
    WHERE ctid = (SELECT ctid FROM q WHERE visible_at <= now()
                  ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
    RETURNING id, attempts, payload"""


def queue(jobs: int) -> Script:
    return QUEUE, f"SELECT count(xadd_json('q', payload::text)) FROM sample.events({jobs})"


def table(jobs: int) -> Script:
    """The meter needs a stream too."""
    script = queues.table(jobs, column="""json,
        visible_at timestamptz NOT NULL DEFAULT now(), attempts int NOT NULL DEFAULT 0""")
    return QUEUE, *script, "GRANT USAGE ON SCHEMA public TO bench", "GRANT ALL ON q TO bench"


def table_worker(client: Client, jobs: int, _event: str) -> None:
    """Without sequential scans, it gets the plans of a large table."""
    with Session.connect(f"host={RUN} dbname=postgres user=bench", autocommit=True,
                         options="-c enable_seqscan=off") as db:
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


def baseline_library() -> Path:
    """Python imports from a zip archive."""
    releases = (ROOT / "test/releases/list").read_text().splitlines()
    commit, = (line.split()[1] for line in releases if line.startswith(f"{BASELINE} "))
    archive = RESULTS / f"python-{BASELINE}.zip"
    output("git", "-C", ROOT, "archive", "--output", archive, f"{commit}:clients/python")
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


def libraries() -> Iterator[Cost]:
    for language, run in ("node", node), ("py", python):
        for suffix, mode in ("job", "job"), ("txn", "transactional"):
            name = f"library_{language}_{suffix}"
            ours = Served(Client(run, mode, queue), trips=False)
            peer = Served(Client(table_worker, mode, table), trips=False)
            yield Cost(name, ours, "budget", Budget(TARGETS[mode]), 1.0)
            yield Cost(f"{name}_table", ours, "table", peer, 1.0 if mode == "job" else None)
    for kind in "threads", "asyncio":
        for concurrency in CPU_JOBS:
            yield Cost(f"library_cpu_{kind}{concurrency}", ClientCpu(kind, concurrency), BASELINE,
                       ClientCpu(kind, concurrency, baseline=True), CPU_TARGET)
