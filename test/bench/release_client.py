"""Adds or handles jobs one at a time, for release.py.

Usage: release_client.py add|job|transactional JOBS PAYLOAD
"""

import itertools
import json
import sys

import psycopg
from pg_stream_worker import Worker, add


def main(mode: str, jobs: int, payload: object) -> None:
    if mode == "add":
        with psycopg.connect(autocommit=True) as connection:
            for _ in range(jobs):
                add(connection, "q", payload)
        return
    worker, handled = Worker(), itertools.count(1)

    @worker.handler("q", "g", policy={"retry": "1 minute"}, concurrency=1,
                    transactional=mode == "transactional")
    def handle(_job: object) -> None:
        if next(handled) == jobs:
            worker.stop()

    worker.run()


main(sys.argv[1], int(sys.argv[2]), json.loads(sys.argv[3]))
