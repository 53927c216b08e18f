"""For workers.sh: prints how many seconds a new worker needs for the jobs of one that was killed.

The arguments are node, threads or asyncio, and default or transactional.  NODE_PATH and PYTHONPATH
select the library.
"""

import asyncio
import os
import subprocess
import sys
import time

import psycopg
from pg_stream_worker import Worker, add

JOBS = 12
JOB_SECONDS = 3
KIND, MODE = sys.argv[1:3]

NODE_WORKER = f"""
const {{ work }} = require('pg-stream-worker');
work(new (require('pg').Pool)(), 'recovery', 'g',
    {{ concurrency: {JOBS}, transactional: {str(MODE == "transactional").lower()} }},
    ({{ attempt }}) => {{
        console.log('started');
        return new Promise((done) => setTimeout(done, attempt > 1 ? {JOB_SECONDS}e3 : 3600e3));
    }});"""


def duration(job) -> float:
    os.write(1, b"started\n")
    return JOB_SECONDS if job.attempt > 1 else 3600


async def in_loop(job) -> None:
    await asyncio.sleep(duration(job))


def work() -> None:
    worker = Worker()
    worker.handler("recovery", "g", concurrency=JOBS, transactional=MODE == "transactional")(
        in_loop if KIND == "asyncio" else lambda job: time.sleep(duration(job)))
    worker.run()


def start() -> subprocess.Popen:
    command = ["node", "-e", NODE_WORKER] if KIND == "node" else [sys.executable, *sys.argv, "work"]
    return subprocess.Popen(command, stdout=subprocess.PIPE)


def measure(db) -> float:
    db.execute("SELECT stream.xdrop('recovery')")
    db.execute("""SELECT stream.xgroup_declare('recovery', 'g',
        '{"retry": "2s", "backoff": ["1s"], "max_deliveries": 5}')""")
    for number in range(JOBS):
        add(db, "recovery", number)
    with start() as first:
        for _ in range(JOBS):
            first.stdout.readline()
        first.kill()
    killed = time.monotonic()
    with start() as second:
        while db.execute("SELECT acked FROM stream.xinfo_groups('recovery')").fetchone()[0] < JOBS:
            assert second.poll() is None, "the worker has ended"
            time.sleep(0.05)
        second.kill()
    return time.monotonic() - killed


if sys.argv[3:]:
    work()
else:
    with psycopg.connect(autocommit=True) as connection:
        print(measure(connection))
