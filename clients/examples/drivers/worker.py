"""Bills each order exactly once: python worker.py CONNECTION_STRING"""
import json
import sys
from decimal import Decimal
from typing import Any

import psycopg
from psycopg.types.json import set_json_loads

set_json_loads(lambda text: json.loads(text, parse_float=Decimal))    # keeps amounts exact


def make_bills(conn: psycopg.Connection[Any], me: str) -> None:
    while True:
        with conn.transaction():    # its commit acknowledges the jobs that xnack has not released
            orders = conn.execute("""SELECT id, stream.unpack_json(fields)
                FROM stream.xconsume('orders', 'billing', %s, count => 10, block => '5s')""",
                                  (me,)).fetchall()
            for id, order in orders:
                try:
                    with conn.transaction():
                        conn.execute("INSERT INTO bill VALUES (%s, %s, %s, %s)",
                                     (id, order['customer'], order['amount'], me))
                except Exception as e:
                    conn.execute(
                        "SELECT stream.xnack('orders', 'billing', 'FAIL', %s, reason => %s)",
                        (id, str(e)))


make_bills(psycopg.connect(sys.argv[1], autocommit=True), 'psycopg 3')
