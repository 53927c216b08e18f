"""The Python workers of fleet.js, each in its own process.  They report as in fleet_workers.js."""

import asyncio
import os
import threading
import time

from pg_stream_worker import AsyncJob, Worker

TRANSACTIONAL = os.environ["PEER"].endswith("txn")
WORKERS, QUEUES, SLOTS = (int(os.environ[name]) for name in ("WORKERS", "QUEUES", "SLOTS"))


async def handle(job: AsyncJob) -> None:
    start = time.monotonic()
    await asyncio.sleep(job.data["ms"] / 1000)
    if TRANSACTIONAL:
        await job.db.execute("INSERT INTO bill VALUES (%s, %s)",
                             [job.data["customer"], job.data["amount"]])
    os.write(1, f"{job.data['n']} {start * 1000}\n".encode())


def main() -> None:
    for _ in range(WORKERS - 1):
        if os.fork() == 0:
            break
    worker = Worker()
    for n in range(QUEUES):
        worker.handler(f"q{n}", "g", concurrency=SLOTS, transactional=TRANSACTIONAL,
                       timeout="1 minute")(handle)
    threading.Thread(target=worker.run, daemon=True).start()
    os.write(1, b"ready\n")
    os.read(0, 1)
    os._exit(0)


main()
