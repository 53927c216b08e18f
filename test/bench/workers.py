"""One round of workers.sh for a Python worker, measured as in workers.js."""

import asyncio
import contextlib
import json
import os
import queue
import random
import re
import sys
import threading
import time
from pathlib import Path

import psycopg
from pg_stream_worker import Worker, add

NAME = sys.argv[1]
SECONDS = float(os.environ["SECONDS_EACH"])
BACKLOG = int(os.environ["BACKLOG"])
EVENT = json.loads(os.environ["EVENT"])
AT_ONCE = 100
SQL = {name: re.sub(r"\$(\d)", r"%(\1)s", text).replace(":batch", str(AT_ONCE))
       for name, text in re.findall(r"(?m)^-- (\w+):.*\n(?:--.*\n)*((?:.+\n)+)",
                                    Path(__file__).with_suffix(".sql").read_text())}


def awaiting(record):
    """The asyncio handler of both sides.  It suspends once, as one that does any I/O would."""
    async def handler(job):
        await asyncio.sleep(0)
        record(time.perf_counter())

    return handler


class Stream:
    """threads and asyncio keep finished jobs.  The others delete them, as the tables do."""

    def __init__(self, db):
        self.db = db
        self.declare()

    def declare(self):
        options = {"delete_acked": True} if "-" in NAME else {}
        self.db.execute("SELECT stream.xqueue('jobs', 'g', %s)", [json.dumps(options)])

    def fill(self):
        self.db.execute("""SELECT count(stream.xadd_json('jobs', %s::text))
            FROM generate_series(1, %s::int)""", [json.dumps(EVENT), BACKLOG])

    def clear(self):
        self.db.execute("SELECT stream.xdrop('jobs')")
        self.declare()

    def add(self):
        add(self.db, "jobs", EVENT)

    def worker(self, record):
        """Returns a function that works, and one that stops it."""
        def in_thread(job):
            record(time.perf_counter())

        async def many(jobs):
            await asyncio.gather(*map(in_loop, jobs))

        worker, in_loop = Worker(), awaiting(record)
        if NAME == "asyncio-batch":
            worker.batch_handler("jobs", "g", size=AT_ONCE, timeout="1 minute")(many)
        else:
            worker.handler("jobs", "g", concurrency=AT_ONCE, timeout="1 minute")(
                in_thread if NAME == "threads" else in_loop)
        return worker.run, worker.stop


class Table:
    """One psycopg loop with asyncio on the bare or the fair table, like those of workers.js."""

    def __init__(self, db):
        self.db, self.is_fair, self.done = db, NAME == "fair-asyncio", []
        db.execute(SQL["fair" if self.is_fair else "bare"])

    def fill(self):
        self.db.execute("""INSERT INTO job(payload) SELECT %s::json
            FROM generate_series(1, %s::int)""", [json.dumps(EVENT), BACKLOG])
        self.db.execute("VACUUM ANALYZE")

    def clear(self):
        self.db.execute("TRUNCATE job")

    def add(self):
        self.db.execute("INSERT INTO job(payload) VALUES (%s) RETURNING pg_notify('job', '')",
                        [json.dumps(EVENT)])

    async def bare_step(self, db, handler):
        await db.execute("BEGIN")
        rows = await (await db.execute(SQL["take"], prepare=True)).fetchall()
        await asyncio.gather(*(handler(payload) for payload, in rows))
        await db.execute("COMMIT")
        return len(rows) == AT_ONCE

    async def fair_step(self, db, handler):
        async def attempt(id, attempts, payload):
            try:
                await handler(payload)
                self.done.append(str(id))
            except Exception as error:
                await db.execute(SQL["fail"], {"1": id, "2": attempts, "3": str(error)})

        done, self.done = "{" + ",".join(self.done) + "}", []
        cursor = await db.execute(SQL["finish_and_lease"], {"1": done}, prepare=True)
        rows = await cursor.fetchall()
        await asyncio.gather(*(attempt(*row) for row in rows))
        return bool(rows)

    def worker(self, record):
        async def listen(db, notified):
            async for _ in db.notifies():
                notified.set()

        async def loop():
            db, listener = [await psycopg.AsyncConnection.connect(autocommit=True) for _ in (1, 2)]
            await listener.execute("LISTEN job")
            listening = asyncio.create_task(listen(listener, notified := asyncio.Event()))
            step = self.fair_step if self.is_fair else self.bare_step
            while not stopping.is_set():
                notified.clear()
                if not await step(db, handler):
                    await notified.wait()
            listening.cancel()

        def stop():
            stopping.set()
            self.db.execute("NOTIFY job")

        stopping, handler = threading.Event(), awaiting(record)
        return lambda: asyncio.run(loop()), stop


@contextlib.contextmanager
def working(peer, record):
    """Runs a worker that passes the time of each job to record."""
    run, stop = peer.worker(record)
    thread = threading.Thread(target=run)
    thread.start()
    yield
    stop()
    thread.join()


def rate(peer):
    """Jobs per second, and this process's microseconds of CPU for each, after a warm-up."""
    def mark():
        return len(times) - 1, time.process_time()

    peer.fill()
    times = []
    with working(peer, times.append):
        while not times:
            time.sleep(0.002)
        start = mark()
        time.sleep(SECONDS / 4)
        if (warm := mark())[0] < BACKLOG - 1:
            start = warm
        while len(times) < BACKLOG and times[-1] - times[start[0]] <= SECONDS:
            time.sleep(0.02)
        (first, cpu_before), (last, cpu) = start, mark()
    return (last - first) / (times[last] - times[first]), 1e6 * (cpu - cpu_before) / (last - first)


def latencies(peer):
    arrivals, times = queue.SimpleQueue(), []
    with working(peer, arrivals.put):
        end = time.perf_counter() + SECONDS / 2
        while len(times) < 2 or time.perf_counter() < end:
            time.sleep(random.uniform(0.005, 0.015))
            start = time.perf_counter()
            peer.add()
            times.append(1000 * (arrivals.get() - start))
    return sorted(times[1:])


def main():
    with psycopg.connect(autocommit=True) as db:
        peer = (Table if NAME.endswith("-asyncio") else Stream)(db)
        jobs, cpu = rate(peer)
        peer.clear()
        ms = latencies(peer)
    print(jobs, ms[len(ms) // 2], cpu)


main()
