"""The five workers of test/t/workers_logins.pl, as in worker_fleet.mjs."""

import asyncio
import sys

from pg_stream_worker import AsyncJob, Worker

prepared: set[tuple[str, int]] = set()


async def handle(job: AsyncJob) -> None:
    insert = f"INSERT INTO done VALUES ('{job.stream}', {{}})"
    if sys.argv[1] == "tenant":
        await job.db.execute(f"SET app.tenant = {job.stream}; {insert.format(repr(job.id))}")
        return
    if (session := (job.stream, job.db.info.backend_pid)) not in prepared:
        await job.db.execute(f"PREPARE finish AS {insert.format('$1')}")
        prepared.add(session)
    await job.db.execute(f"EXECUTE finish('{job.id}')")


async def main() -> None:
    workers = [Worker(on_error=lambda error, id: id and print(error, flush=True)) for _ in range(5)]
    for worker in workers:
        for n in range(1, 26):
            worker.handler(f"q{n}", "g", transactional=True, concurrency=4)(handle)
    await asyncio.gather(*(worker.serve() for worker in workers))


asyncio.run(main())
