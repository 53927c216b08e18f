"""The steady-state test's workers in Python, in transactional mode."""
import psycopg
from pg_stream_worker import Snooze, Worker


def report(error, id):
    if not isinstance(error, psycopg.errors.RaiseException):
        print(id, repr(error), flush=True)


worker = Worker(on_error=report)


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


worker.run()
