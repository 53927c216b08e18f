"""One round of workers.sh for the Python library, measured as in workers.js."""

import contextlib
import json
import os
import queue
import random
import sys
import threading
import time

import psycopg
from pg_stream_worker import Worker, add

SECONDS = float(os.environ["SECONDS_EACH"])
BACKLOG = int(os.environ["BACKLOG"])
EVENT = json.loads(os.environ["EVENT"])
DECLARE = "SELECT stream.xqueue('jobs', 'g')"


@contextlib.contextmanager
def working(record):
    """Runs a worker that passes the time of each job to record."""
    def in_thread(job):
        record(time.perf_counter())

    async def in_loop(job):
        record(time.perf_counter())

    worker = Worker()
    worker.handler("jobs", "g", concurrency=100, timeout="1 minute")(
        in_loop if sys.argv[1] == "asyncio" else in_thread)
    thread = threading.Thread(target=worker.run)
    thread.start()
    yield
    worker.stop()
    thread.join()


def rate(db):
    db.execute(DECLARE)
    db.execute("""SELECT count(stream.xadd_json('jobs', %s::text))
        FROM generate_series(1, %s::int)""", [json.dumps(EVENT), BACKLOG])
    times = []
    with working(times.append):
        while len(times) < BACKLOG and not (times and time.perf_counter() - times[0] > SECONDS):
            time.sleep(0.02)
    db.execute("SELECT stream.xdrop('jobs')")
    return len(times) / (times[-1] - times[0])


def latencies(db):
    db.execute(DECLARE)
    arrivals, times = queue.SimpleQueue(), []
    with working(arrivals.put):
        end = time.perf_counter() + SECONDS / 2
        while len(times) < 2 or time.perf_counter() < end:
            time.sleep(random.uniform(0.005, 0.015))
            start = time.perf_counter()
            add(db, "jobs", EVENT)
            times.append(1000 * (arrivals.get() - start))
    return sorted(times[1:])


with psycopg.connect(autocommit=True) as connection:
    jobs, ms = rate(connection), latencies(connection)
print(jobs, ms[len(ms) // 2])
