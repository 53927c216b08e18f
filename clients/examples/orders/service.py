"""Bills each order exactly once, and mails a receipt. The queues are in schema.sql."""
from typing import Any

import psycopg
from pg_stream_worker import Job, Worker, add
from mail import send_receipt    # your own module

worker = Worker()

def take_order(conn: psycopg.Connection[Any], customer: str, cents: int) -> None:
    with conn.transaction():    # the order and its job commit together
        (id,), = conn.execute('INSERT INTO purchase(customer, cents) VALUES (%s, %s) RETURNING id',
                              (customer, cents))
        add(conn, 'purchases', {'id': id, 'customer': customer, 'cents': cents})

@worker.handler('purchases', 'billing', timeout='60s', transactional=True, concurrency=4)
def bill(job: Job) -> None:
    job.db.execute('INSERT INTO invoice VALUES (%(id)s, %(cents)s)', job.data)

@worker.handler('purchases', 'receipts', timeout='60s', concurrency=8)
def receipt(job: Job) -> None:
    send_receipt(job.data)

if __name__ == '__main__':
    worker.run()    # until SIGTERM
