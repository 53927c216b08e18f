"""The steady-state test's batch workers in SQL."""
import threading

import psycopg


def work(queue):
    db = psycopg.connect(autocommit=True)
    while True:
        db.execute("CALL stream.xwaitgroup(%s, 'g', '1h')", [queue])
        db.execute("CALL work_batch(%s)", [queue])


for name in "sql-xnack", "sql-exit":
    threading.Thread(target=work, args=[name]).start()
