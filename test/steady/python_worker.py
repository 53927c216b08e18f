"""The steady-state test's worker in Python, in transactional mode."""
import psycopg
from pg_stream_worker import Worker


def report(error, id):
    if not isinstance(error, psycopg.errors.RaiseException):
        print(id, repr(error), flush=True)


worker = Worker(on_error=report)


@worker.handler("python", "g", transactional=True, timeout="1 minute")
def handle(job):
    job.db.execute("SELECT perform(%s::jsonb)", [job.text])


worker.run()
