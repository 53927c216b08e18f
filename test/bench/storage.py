"""What checkpointed entries take on disk, and what they cost to write and to read again.

The costs are compared with the last release's.
"""

from dataclasses import replace
from functools import partial
from typing import Iterator

import costs
import queues
from costs import DISK, Budget, Cost
from meters import Bytes, Instructions
from queues import Script, stream
from release import Client, Released, Served, redis_client

ENTRIES = 30_000
TARGET = 1.2

RANDOM = """generate_series(1, {}) n, abs(hashint4(3 * n)) a, abs(hashint4(3 * n + 1)) b,
    abs(hashint4(3 * n + 2)) c"""
PAYLOADS = {
    "order": """jsonb_build_object('order_id', 4000000 + n, 'customer', 'customer-' || a % 50000,
        'amount', round(b % 50000 / 100.0, 2), 'currency', ('{EUR,USD,GBP}'::text[])[1 + c % 3],
        'quantity', 1 + c / 3 % 7, 'sku', 'SKU-' || b / 50000 % 9000, 'gift', c / 21 % 11 = 0,
        'status', ('{created,paid,shipped,returned}'::text[])[1 + c / 231 % 4],
        'country', 'C' || a % 20, 'coupon', left(md5(n::text), 10),
        'created_at', timestamptz '2026-01-01 00:00+00' + n * interval '17 s')""",
    "reading": """jsonb_build_object('sensor', 'sensor-' || a % 200, 'site', 'site-' || a % 8,
        'temperature', round(b % 400 / 10.0, 1), 'humidity', round(c % 1000 / 10.0, 1),
        'battery', b / 400 % 100, 'state', CASE WHEN c % 53 = 0 THEN 'alarm' ELSE 'ok' END)""",
    # These stay plain rows: one has too many names in a node, the other in an entry.
    "sparse": """jsonb_build_object('id', n, 'k' || a % 300, b % 1000,
        'k' || b % 300, 'v' || c % 90, 'k' || c % 300, true)""",
    "wide": """(SELECT jsonb_object_agg('f' || i, (a / i % 1000 + b % 7))
        FROM generate_series(1, 100) i)"""}
BYTES = {"order": 50, "reading": 15}


def source(name: str, entries: int) -> str:
    return f"(SELECT n, {PAYLOADS[name]} AS payload FROM {RANDOM.format(entries)} ORDER BY n) p"


def workloads(name: str, entries: int) -> dict[str, Instructions]:
    filled = stream(entries, "pack_json(payload), (n * 100 || '-0')::streamid",
                    source(name, entries))

    # Each lookup is far from the previous ones, so it fetches a row.
    step = entries // 41 * 100
    lookup = f"""SELECT id, fields
        FROM (SELECT (nextval('lookups') * {step} || '-0')::streamid) w(at), xrange('q', at, at)"""
    checkpoint = Instructions(
        ("CALL fold()", *filled), ("CALL fold()",), runs=1, warmup=0,
        progress=f"SELECT {entries} * (count(*) > 0)::int FROM stream.shelf")
    backlog = Instructions(filled, queues.consume(100, payload="unpack_text(fields)"),
                           runs=entries // 100 - 8, evicted=True)
    return {"checkpoint": checkpoint, "backlog": backlog,
            "backlog10": replace(backlog, script=queues.consume(10), runs=entries // 40),
            "lookup": Instructions((*filled, "CREATE SEQUENCE lookups"), (lookup,), runs=33,
                                   evicted=True)}


def paged(count: int, pages: int) -> Script:
    """The meter's restart evicts it."""
    return *stream(0, "pack_json(payload)", source("order", count * pages)), "CALL fold()"


def storage() -> Iterator[Cost]:
    yield from costs.storage()
    for name, allowed in BYTES.items():
        ours = Bytes(stream(0), "PERFORM xadd_json('q', message)", source(name, ENTRIES), DISK)
        yield Cost(f"disk_{name}", ours, "budget", Budget(allowed), 1)
        yield Cost(f"disk_{name}_release", ours, "release", Released(ours))
    for name, entries in ("order", 10_000), ("reading", 20_000), ("sparse", 10_000), ("wide", 2000):
        for work, ours in workloads(name, entries).items():
            if name in BYTES or work in ("checkpoint", "lookup"):
                yield Cost(f"stored_{name}_{work}", ours, "release", Released(ours), TARGET)
    for count in 1, 100:
        client = Client(redis_client, f"range{count}", partial(paged, count))
        yield Cost(f"stored_port_range{count}", Served(client, trips=False), "release",
                   Released(Served(replace(client, released=True), trips=False)), TARGET)
