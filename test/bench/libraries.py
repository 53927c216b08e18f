"""What a job costs the server through each worker library, on a queue of xqueue.

The handler is empty, and one job runs at a time.  The peer is a table with a json column, whose
worker makes the same round trips and prepares its read.
"""

from typing import Iterator

import queues
from costs import Budget, Cost
from queues import Script
from release import Client, Served, node, python
from servers import RUN, Session

TARGETS = {"job": 220_000, "transactional": 300_000}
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


def libraries() -> Iterator[Cost]:
    for language, run in ("node", node), ("py", python):
        for suffix, mode in ("job", "job"), ("txn", "transactional"):
            name = f"library_{language}_{suffix}"
            ours = Served(Client(run, mode, queue), trips=False)
            peer = Served(Client(table_worker, mode, table), trips=False)
            yield Cost(name, ours, "budget", Budget(TARGETS[mode]), 1.0)
            yield Cost(f"{name}_table", ours, "table", peer)
