"""Adds or handles jobs one at a time, for release.py and libraries.py.

Usage: release_client.py add|both|drain|job|transactional JOBS PAYLOAD
"""

import itertools
import json
import sys

import psycopg
from pg_stream_worker import Worker, add, drain


def main(mode: str, jobs: int, payload: object) -> None:
    if mode == "add":
        with psycopg.connect(autocommit=True) as connection:
            for _ in range(jobs):
                add(connection, "q", payload)
        return
    if mode == "both":
        with psycopg.connect(autocommit=True, prepare_threshold=None) as connection:
            for n in range(jobs):
                add(connection, "q", payload, delay="1 hour", key=f"job-{n}")
        return
    if mode == "drain":
        with psycopg.connect() as connection:
            if drain(connection, "q", "g", id) != jobs:
                raise SystemExit("drain has left jobs")
        return
    worker, handled = Worker(), itertools.count(1)

    @worker.handler("q", "g", policy={"retry": "1 minute"}, concurrency=1,
                    transactional=mode == "transactional",
                    timeout=30 if mode == "transactional" else None)
    def handle(_job: object) -> None:
        if next(handled) == jobs:
            worker.stop()

    worker.run()


main(sys.argv[1], int(sys.argv[2]), json.loads(sys.argv[3]))
