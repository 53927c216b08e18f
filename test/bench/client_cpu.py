"""Prints the nanoseconds of CPU that a Python worker spends on an empty job, for libraries.py.

Usage: client_cpu.py threads|asyncio CONCURRENCY JOBS
"""

import itertools
import sys
import time

from pg_stream_worker import Worker


def main(kind: str, concurrency: int, jobs: int) -> None:
    def in_thread(_job: object) -> None:
        if (number := next(handled)) in (warm_up, jobs):
            times.append(time.process_time_ns())
        if number == jobs:
            worker.stop()

    async def in_loop(job: object) -> None:
        in_thread(job)

    times: list[int] = []
    worker, handled, warm_up = Worker(), itertools.count(1), jobs // 10
    worker.handler("q", "g", concurrency=concurrency)(in_loop if kind == "asyncio" else in_thread)
    worker.run()
    print((times[1] - times[0]) / (jobs - warm_up))


main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
