"""The steady-state test's workers in Python."""
import itertools
import json

import psycopg
from pg_stream_worker import Job, Snooze, Worker


def report(error, id):
    if not isinstance(error, psycopg.errors.RaiseException):
        print(id, repr(error), flush=True)


worker, db = Worker(on_error=report), psycopg.connect(autocommit=True)
throttles = itertools.cycle([False, True])


@worker.handler("python", "g", transactional=True, timeout="1 minute")
def handle(job):
    job.db.execute("SELECT perform(%s::jsonb)", [job.text])


# After a serialization failure, the library hands the rest of the batch back.
@worker.handler("python-batch", "g", transactional=True, batch=20, concurrency=1)
def handle_in_batch(job):
    try:
        handle(job)
    except psycopg.errors.SerializationFailure:
        raise Snooze(0.02) from None


@worker.batch_handler("python-split", "g", size=20, timeout="1 minute", split_on_error=True)
@worker.batch_handler("python-many", "g", size=20, timeout="1 minute")
def handle_many(jobs):
    db.execute("CALL perform_many(%s)", [json.dumps([job.data for job in jobs])])


@worker.batch_handler("python-throttled", "g", size=20, timeout="1 minute", split_on_error=True)
def handle_throttled(jobs: list[Job]) -> None:
    if next(throttles):
        raise Snooze("5ms", pause=True)
    handle_many(jobs)


worker.run()
