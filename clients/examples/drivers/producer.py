"""Inserts an order and adds its job in one transaction: python producer.py CONNECTION_STRING"""
import sys
from decimal import Decimal
from typing import Any

import psycopg
from psycopg.types.json import Jsonb


def take_order(conn: psycopg.Connection[Any], customer: str, amount: Decimal) -> None:
    with conn.transaction():
        conn.execute("INSERT INTO orders(customer, amount) VALUES (%s, %s)", (customer, amount))
        order = {'customer': customer, 'payment': {'paid': False, 'coupon': None}}
        # The amount is a parameter of its own, because a JSON float could round it.
        conn.execute("""SELECT stream.xadd_json('orders',
            %s || jsonb_build_object('amount', %s::numeric))""", (Jsonb(order), amount))


take_order(psycopg.connect(sys.argv[1], autocommit=True), 'Ada', Decimal('12.5'))
