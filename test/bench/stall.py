"""How long a stream checkpoint blocks an append while a group has many pending entries,
and what it writes when ten of them have changed."""

import os
import time
from statistics import median

from cluster import WAL
from queues import read, stream
from rates import ROUNDS, spread
from servers import Session, connect, postgres

PENDING = int(os.environ.get("PENDING", 2_000_000))
STEP = 100_000                  # entries in a transaction
ADD = "SELECT xadd('q', fields('n', 0))"


def checkpoint(producer: Session, admin: Session, pending: int) -> tuple[float, float, float]:
    """The longest append and the checkpoint in ms, and the WAL in MB."""
    producer.run(ADD, f"""SELECT xack('q', 'g', array_agg(id)) FROM (
        SELECT id, row_number() OVER () - 1 AS n FROM stream.pending) p
        WHERE n % {pending // 10} = 0""")
    wal, longest = producer.value(WAL), 0.0
    start = time.monotonic()
    admin.pgconn.send_query(b"CALL fold()")
    while admin.pgconn.is_busy():
        sent = time.monotonic()
        producer.run(ADD)
        longest = max(longest, time.monotonic() - sent)
        time.sleep(0.001)
        admin.pgconn.consume_input()
    duration = time.monotonic() - start
    while result := admin.pgconn.get_result():
        if result.error_message:
            raise SystemExit(result.error_message.decode())
    return 1000 * longest, 1000 * duration, float(producer.value(WAL) - wal) / 2**20


def stall() -> None:
    postgres.use("autovacuum=off", "stream.fold_size=0")
    with connect() as producer, connect() as admin:
        admin.reset()
        admin.run(*stream(0))
        for pending in PENDING // 10, PENDING:
            while missing := pending - admin.value("SELECT pending FROM stream.groups"):
                admin.run(f"""SELECT count(xadd('q', fields('n', n)))
                              FROM generate_series(1, {min(missing, STEP)}) n""",
                          f"SELECT count(*) FROM {read(min(missing, STEP))}", "CALL fold()")
            rounds = [checkpoint(producer, admin, pending) for _ in range(ROUNDS)]
            print(f"\nstream checkpoint with {pending:,} pending entries, without fsync, "
                  f"median of {ROUNDS}")
            for name, values in zip(("longest append, ms", "checkpoint, ms", "WAL, MB"),
                                    zip(*rounds)):
                print(f"  {name:24}{median(values):10.2f}   {spread(values, '.2f')}")
