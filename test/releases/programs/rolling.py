"""The load of rolling.pl.  Each job has a row in "sent", and its handler writes one in "done".

Usage: rolling.py produce|work
"""
import sys
import time

import psycopg
from pg_stream_worker import Worker, add


def produce():
    with psycopg.connect() as conn:
        while True:
            n, = conn.execute("INSERT INTO sent VALUES ('python') RETURNING n").fetchone()
            add(conn, "python", {"n": n})
            conn.execute("SELECT pg_sleep(0.005)")
            conn.commit()


def handle(job):
    job.db.execute("INSERT INTO done VALUES ('python', %s)", [job.data["n"]])


if sys.argv[1] == "work":
    worker = Worker()
    worker.handler("python", "g", transactional=True, concurrency=2)(handle)
    worker.run()
else:
    while True:
        try:
            produce()
        except psycopg.OperationalError as error:      # the server restarts
            print(error.sqlstate, error, flush=True)
            time.sleep(0.05)
