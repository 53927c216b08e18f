"""The Python worker of test/t/rewind_workers.pl."""

from pg_stream_worker import Job, Worker

worker = Worker()


@worker.handler("bookings", "python", transactional=True, concurrency=2)
def project(job: Job) -> None:
    job.db.execute("SELECT project(%s, %s)", [job.group, job.data["n"]])


worker.run()
