"""Searches for one value of a field: scans beside a table, and the guide's index beside its own."""

import os
import re
import time
from contextlib import nullcontext
from dataclasses import dataclass
from functools import cache
from statistics import median
from typing import Callable, Iterator

from costs import Cost
from dashboards import START
from meters import NO_BACKGROUND_WORK, checked, count_prepared, start_counting
from port import cpu_ms
from release import on_last_release
from servers import HERE, Session, connect, postgres

SIZES = [int(size) for size in os.environ.get("SEARCH_ENTRIES", "300000 3000000").split()]
FEW = 30_000                    # entries in the scans that are compared with the last release
LOOKUPS, APPENDS, ROUNDS = 200, 300, 5

# Ten fields.  A table pays for each column before the searched one, so those are in the middle.
COLUMNS = """at timestamptz, status text, quantity int, amount numeric, account int, customer text,
    order_id uuid, currency text, gift boolean, created_at timestamptz, shipping jsonb"""


def load(db: Session, entries: int) -> None:
    """Events in a table and a stream.  Each customer has four, far apart.  Also a log."""
    db.reset()
    db.run(f"""CREATE TABLE typed({COLUMNS});
        CREATE FOREIGN TABLE events({COLUMNS}) SERVER stream;
        CREATE TABLE template AS SELECT n, r.*
            FROM sample.event, jsonb_populate_record(NULL::typed, payload) r""")
    for done in range(0, entries, FEW):
        db.run(f"""WITH added AS (INSERT INTO typed
            SELECT {START} + i * interval '1 s', status, quantity, amount, c, 'customer-' || c,
                md5(c::text)::uuid, currency, gift, created_at,
                jsonb_build_object('country', 'C' || i % 20, 'zip', 'Z' || 1000000 + c)
            FROM generate_series({done}::bigint, {min(done + FEW, entries) - 1}) i
                JOIN template ON n = i % 1000 + 1, mod(i * 7919, {entries // 4}) c
            ORDER BY i RETURNING *) INSERT INTO events TABLE added""")
    db.run("CREATE FOREIGN TABLE log(line text) SERVER stream",
           f"INSERT INTO log SELECT 'seen ' || md5(i::text) FROM generate_series(1, {FEW}) i",
           "VACUUM ANALYZE typed", "CALL fold()")


# Unless the whole row is used, the planner leaves out the subquery's columns.
WHOLE = "(SELECT * FROM {} OFFSET 0) found WHERE found IS NOT NULL"

# A condition on the stream, the same on the table, and the target.
RARE = {"text": ("events WHERE customer = 'customer-4711'", "customer = 'customer-4711'", 0.8),
        "integer": ("events WHERE account = 4711", "account = 4711", 0.8),
        "uuid": ("events WHERE order_id = md5('4711')::uuid", "order_id = md5('4711')::uuid", 0.8),
        "like": (WHOLE.format("events WHERE customer LIKE '%-4711'"),
                 "customer LIKE '%-4711'", 0.8),
        "contains": ("""xrange('events') WHERE fields @> '{"account": 4711}'""",
                     "account = 4711", 0.8),
        "newest": ("""xrevrange('events') WHERE fields @> '{"customer": "customer-4711",
                   "account": 4711}'""", "customer = 'customer-4711' AND account = 4711", 0.8),
        "path": ("xrange('events') WHERE fields#>>'{shipping,zip}' = 'Z1004711'",
                 "customer = 'customer-4711'", 0.8)}

# Scans that skip little or nothing.  The stream "recent" is in memory.
RESCANS = f"""generate_series({START}, {START} + '{FEW} s', '300 s') t WHERE 0 < (
    SELECT count(*) FROM recent WHERE at >= t AND at < t + '300 s' AND {{}})"""
OTHER = {"common_text": "recent WHERE status = 'paid'",
         "common_int": "recent WHERE quantity = 3",
         "common_path": "xrange('recent') WHERE fields#>>'{shipping,country}' = 'C7'",
         "common_evicted": "events WHERE quantity = 3",
         "common_contains": """xrange('events') WHERE fields @> '{"quantity": 3}'""",
         "common_nested": "xrange('events') WHERE fields#>>'{shipping,country}' = 'C7'",
         "common_rows": WHOLE.format("events WHERE status LIKE 'p%'"),
         "contains_rows": WHOLE.format("""xrange('events') WHERE fields @> '{"quantity": 3}'"""),
         "distinct_like": WHOLE.format("log WHERE line LIKE '%abcd%'"),
         "no_field": "events WHERE random() < 0",
         "whole_rows": WHOLE.format("events"),
         "memory_like": "recent WHERE customer LIKE '%-4711'",
         "memory_text": "recent WHERE customer = 'customer-4711'",
         "inequality": "recent WHERE quantity > 3",
         "rescans": RESCANS.format("quantity = 3"),
         "long_list": RESCANS.format(f"account IN {tuple(range(0, 30_000, 3))}")}
# These rebuild the nodes of blocks, which costs more than decompressing a plain row.
REBUILDING = "common_rows", "contains_rows", "distinct_like", "no_field", "whole_rows"

# A source, a common condition and a rare one.  Their order must not matter.
TEXTS = "fields->>'status' = 'paid'", "fields->>'customer' = 'customer-4711'"
PAIRS = {"order_text": ("xrange('recent')", *TEXTS),
         "order_evicted": ("xrange('events')", *TEXTS),
         "order_columns": ("recent", "status = 'paid'", "customer = 'customer-4711'"),
         "order_numbers": ("recent", "quantity = 3", "account = 4711")}

QUERIES = {"guide": "SELECT * FROM events_of($1)",
           "btree": "SELECT * FROM typed WHERE customer = $1 ORDER BY at"}


def count_scan(db: Session, label: str, source: str, released: bool = False) -> tuple[int, int]:
    """The number of rows, and the instructions of the second execution, but not from the cache."""
    if released:
        db.run("SET stream.test_point = 'no-columns'")      # its second execution would fill that
    checked(db.pgconn.prepare(b"query", f"SELECT count(*) FROM {source}".encode()))
    [(rows,)] = db.execute("EXECUTE query")
    db.run("SELECT xdeclare('empty')", "CALL compact('empty')")     # empties the column cache
    return rows, count_prepared(db, label)


def evicted_session(entries: int) -> Session:
    """The restart under Callgrind evicts the stream."""
    postgres.use(*NO_BACKGROUND_WORK)
    with connect() as db:
        load(db, entries)
    return start_counting()


@cache
def rare_scans(released: bool) -> dict[str, float]:
    figures = {}
    with on_last_release() if released else nullcontext(), evicted_session(SIZES[0]) as db:
        for name, (ours, theirs, _) in RARE.items():
            sides = (name, ours), (f"{name}.table", f"typed WHERE {theirs}")
            for label, source in sides[:1] if released else sides:
                rows, instructions = count_scan(db, f"search_{label}{'.peer' * released}", source,
                                                released)
                if rows != 4:
                    raise SystemExit(f"search_{label}: {rows} rows instead of 4")
                figures[label] = instructions / SIZES[0]
    return figures


def copy_to_memory(db: Session) -> None:
    db.run(f"CREATE FOREIGN TABLE recent({COLUMNS}) SERVER stream",
           "SELECT count(xadd('recent', id, fields)) FROM xrange('events')")


@cache
def paired_scans() -> dict[str, float]:
    figures = {}
    with evicted_session(FEW) as db:
        copy_to_memory(db)
        for name, (source, common, rare) in PAIRS.items():
            for label, first, second in (name, common, rare), (f"{name}.swapped", rare, common):
                query = f"{source} WHERE {first} AND {second}"
                figures[label] = count_scan(db, f"search_{label}", query)[1] / FEW
    return figures


@cache
def other_scans(released: bool) -> dict[str, float]:
    with on_last_release() if released else nullcontext(), evicted_session(FEW) as db:
        copy_to_memory(db)
        return {name: count_scan(db, f"search_{name}{'.peer' * released}", source,
                                 released)[1] / FEW
                for name, source in OTHER.items()}


def wait_for_indexer(db: Session) -> None:
    while db.value("SELECT sum(lag + pending + in_flight) FROM stream.groups"):
        if error := db.value("SELECT error FROM stream.handlers"):
            raise SystemExit(f"the guide's handler fails: {error}")
        time.sleep(0.2)


def lookup_us(db: Session, query: str, customers: range, prepare: bool) -> float:
    """No customer is asked for twice, so the session has not cached its entries."""
    start = cpu_ms(db.info.backend_pid)
    for customer in customers:
        name = f"'customer-{customer}'"
        statement = f"EXECUTE {query}({name})" if prepare else QUERIES[query].replace("$1", name)
        if len(db.execute(statement).fetchall()) != 4:
            raise SystemExit(f"{statement}: not 4 rows")
    return (cpu_ms(db.info.backend_pid) - start) * 1000 / len(customers)


def append_us(db: Session) -> float:
    """CPU time of the whole server, with a pause in which the handler gets each entry alone."""
    assert postgres.process
    start = cpu_ms(postgres.process.pid)
    for _ in range(APPENDS):
        db.run("SELECT xadd('events', fields('customer', 'Ada'))")
        time.sleep(0.01)
    return (cpu_ms(postgres.process.pid) - start) * 1000 / APPENDS


@cache
def indexed(entries: int) -> dict[str, float]:
    """Adds the guide's index to a full stream, and lets its handler catch up."""
    guide = (HERE.parent.parent / "docs/patterns.md").read_text()
    guide = guide.split("## An index on a field")[1]
    postgres.use("autovacuum=off")
    with connect() as db:
        load(db, entries)
        db.run("CREATE INDEX by_customer ON typed(customer)", "CHECKPOINT")
        figures = {"append.plain": append_us(db)}
        db.run(*re.findall(r"```sql\n(.*?)```", guide, re.DOTALL)[:2])
        wait_for_indexer(db)
        if db.value("SELECT count(*) FROM event_block") != (entries + APPENDS) // 100:
            raise SystemExit("the guide's handler has not caught up")
        db.run("ANALYZE event_block", *(f"PREPARE {name} AS {q}" for name, q in QUERIES.items()))
        figures["append"] = append_us(db)
        figures["bytes"] = db.value("SELECT pg_total_relation_size('event_block')") / entries
        figures["bytes.table"] = db.value("SELECT pg_relation_size('by_customer')") / entries
        for first, (name, prepare) in enumerate((("lookup", False), ("prepared", True))):
            turns = [[lookup_us(db, query, range(first + 2 * turn, entries // 4,
                                                 entries // 4 // LOOKUPS), prepare)
                      for query in QUERIES] for turn in range(ROUNDS)]
            figures[name], figures[f"{name}.table"] = map(median, zip(*turns))
    return figures


@dataclass(frozen=True)
class Figure:
    """One result of a function that measures several."""

    function: Callable[..., dict[str, float]]
    arguments: tuple[int, ...]
    name: str

    def measure(self, label: str) -> float:
        return self.function(*self.arguments)[self.name]


def search() -> Iterator[Cost]:
    for name, (_, _, target) in RARE.items():
        ours = Figure(rare_scans, (False,), name)
        yield Cost(f"search_{name}", ours, "table", Figure(rare_scans, (False,), f"{name}.table"),
                   target)
        yield Cost(f"search_{name}_last", ours, "release", Figure(rare_scans, (True,), name), 1)
    for name in OTHER:
        yield Cost(f"search_{name}", Figure(other_scans, (False,), name),
                   "release", Figure(other_scans, (True,), name),
                   1.15 if name in REBUILDING else 1.03)
    for name in PAIRS:
        yield Cost(f"search_{name}", Figure(paired_scans, (), name),
                   "swapped", Figure(paired_scans, (), f"{name}.swapped"), 1.05)
    for size in SIZES:
        for name, peer, limit in (("lookup", "table", 6), ("prepared", "table", None),
                                  ("bytes", "table", None), ("append", "plain", None)):
            yield Cost(f"search_{name}_{size // 1000}k", Figure(indexed, (size,), name),
                       peer, Figure(indexed, (size,), f"{name}.{peer}"), limit)
