"""The Python workers of test/t/guarantees_workers.pl.  Each mode has a group of its own."""

import asyncio
import threading

import psycopg
from pg_stream_worker import Job, Worker

RUN = "SELECT run_job(%s, %s, %s, %s)"

local = threading.local()


def arguments(job: Job) -> list[object]:
    return [job.stream, job.group, job.data["n"], job.attempt]


def threads(job: Job) -> None:
    if not hasattr(local, "db") or local.db.closed:
        local.db = psycopg.connect(autocommit=True)
    local.db.execute(RUN, arguments(job))


def threads_tx(job: Job) -> None:
    job.db.execute(RUN, arguments(job))


def threads_batch(jobs: list[Job]) -> None:
    for job in jobs:
        threads(job)


async def tasks(job: Job) -> None:
    await asyncio.to_thread(threads, job)


async def tasks_tx(job: Job) -> None:
    await job.db.execute(RUN, arguments(job))


worker = Worker()
for stream in ("plain", "keyed"):
    for handler in (threads, tasks):
        worker.handler(stream, handler.__name__, concurrency=2)(handler)
    for handler in (threads_tx, tasks_tx):
        worker.handler(stream, handler.__name__, concurrency=2, transactional=True)(handler)
    worker.batch_handler(stream, "threads_batch", concurrency=2)(threads_batch)
worker.run()
