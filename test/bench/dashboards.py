"""Dashboard queries over a stream, beside a table with typed columns and one with jsonb."""

import os
import re
from dataclasses import dataclass
from functools import cache
from statistics import median
from typing import Any, Callable, Iterator

from costs import Budget, Cost
from meters import NO_BACKGROUND_WORK, checked, count_prepared, counting_session, start_counting
from port import cpu_ms
from servers import Session, connect, postgres

ENTRIES = 5000
HISTORY = int(os.environ.get("HISTORY", 20_000_000))
START = "timestamptz '2026-03-01 00:00+00'"
COLUMNS = """order_id text, customer text, address text, amount numeric, currency text,
    quantity int, sku text, status text, gift boolean, created_at timestamptz, shipping jsonb"""
FOREIGN = f"CREATE FOREIGN TABLE {{}}(id streamid, at timestamptz, {COLUMNS}) SERVER stream"
FILL = "SELECT count(xadd('{}', at, pack_json(fields))) FROM documents"

# For each column type: a column of INVOICE, and the target.
TYPES = {"int": ("quantity", None), "timestamptz": ("created_at", 1.7),
         "numeric": ("amount", 1.7), "varchar": ("status", 1.7),
         "uuid": ("order_id", 2.0), "date": ("due", 2.0)}
INVOICE = """order_id uuid, customer text, address text, amount numeric(10,2), currency text,
    quantity int, sku text, status varchar(20), gift boolean, created_at timestamptz, due date"""

# One order a second: an event with one more, nested member.
SETUP = (
    f"""CREATE TABLE documents AS SELECT {START} + n * interval '1 s' AS at,
        payload || jsonb_build_object('order_id', md5(n::text), 'shipping', jsonb_build_object(
            'country', 'C' || n % 20, 'express', n % 5 = 0)) AS fields
        FROM sample.events({ENTRIES}) ORDER BY n""",
    f"CREATE TABLE typed AS SELECT at, r.* FROM documents, jsonb_to_record(fields) r({COLUMNS})",
    "CREATE INDEX ON documents(at)", "CREATE INDEX ON typed(at)",
    """CREATE TABLE customers AS
        SELECT DISTINCT customer AS name, right(customer, 1) AS region FROM typed""",
    "SELECT xadd('ballast', fields('v', repeat('x', 50000))) FROM generate_series(1, 200)",
    FILL.format("evicted"), "SET stream.test_point = 'leave-all'", "CALL fold()",
    "RESET stream.test_point", FILL.format("orders"),
    FOREIGN.format("evicted"), FOREIGN.format("orders"),
    f"CREATE TABLE typed_invoices(at timestamptz, {INVOICE})",
    """INSERT INTO typed_invoices SELECT at, order_id::uuid, customer, address, amount, currency,
        quantity, sku, status, gift, created_at, at::date + quantity FROM typed""",
    "SELECT count(xadd('invoices', at, pack_json(to_jsonb(i) - 'at'))) FROM typed_invoices i",
    f"CREATE FOREIGN TABLE invoices(at timestamptz, {INVOICE}) SERVER stream",
    "VACUUM ANALYZE documents, typed, typed_invoices, customers",
    *(f"ANALYZE {name}(order_id, customer, amount, status)" for name in ("evicted", "orders")))

# Displaces the segments that the session has cached.
READ_BALLAST = "SELECT count(fields->>'none') FROM xrange('ballast')"

GRAFANA = """SELECT floor(extract(epoch from {at})/600)*600, {status}, sum({amount}) FROM {source}
    WHERE {at} BETWEEN '%s' AND '2026-03-31T00:00:00Z' GROUP BY 1, 2 ORDER BY 1, 2"""

# The highest acceptable ratios to the typed table and to the jsonb table.
Targets = tuple[float | None, float | None]
BUCKETS, FIELDS, NONE = (0.9, 0.9), (1.7, 0.85), (None, None)
QUERIES: dict[str, tuple[Targets, str]] = {
    "grafana": ((0.55, 0.45), GRAFANA % "2026-03-01T00:00:00Z"),
    "bin": (BUCKETS, """SELECT date_bin('1 min', {at}, '2001-01-01'), count(*) FROM {source}
        GROUP BY 1 ORDER BY 1"""),
    "trunc": (BUCKETS, """SELECT date_trunc('minute', {at}), sum({amount}), avg({amount})
        FROM {source} GROUP BY 1 ORDER BY 1"""),
    "p95": (BUCKETS, """SELECT date_trunc('hour', {at}),
        percentile_cont(0.95) WITHIN GROUP (ORDER BY {amount}) FROM {source}
        GROUP BY 1 ORDER BY 1"""),
    "gapless": ((1.2, 1), f"""SELECT t, coalesce(sum({{amount}}), 0)
        FROM generate_series({START} + '60 min', {START} + '79 min', '1 min') t
        LEFT JOIN {{source}} ON {{at}} >= t AND {{at}} < t + '1 min' GROUP BY 1 ORDER BY 1"""),
    "group": (FIELDS, "SELECT {status}, sum({amount}), avg({quantity}) FROM {source} GROUP BY 1"),
    "filter": ((0.8, 0.85), "SELECT count(*), true FROM {source} WHERE {amount} > 450"),
    "latest": (FIELDS, """SELECT DISTINCT ON (1) {customer}, {status} FROM {source}
        ORDER BY 1, {at} DESC"""),
    "join": (FIELDS, """SELECT region, sum({amount})
        FROM {source} JOIN customers ON name = {customer} GROUP BY 1"""),
    "find": (FIELDS, "SELECT {at}, {amount} FROM {source} WHERE {order_id} = md5('4711')"),
    "nested": (NONE, "SELECT {country}, count(*) FROM {source} GROUP BY 1"),
    "arrow": (NONE, "SELECT {shipping}->>'country', count(*) FROM {source} GROUP BY 1"),
    "ends": (NONE, "SELECT count(*), min({at}), max({at}) FROM {source}")}
FOREIGN_TARGETS = {"dash_filter_f": 0.65, "dash_nested_f": 1.5, "dash_ends_f": 0.05}
TEXTS = {query: text for query, (_, text) in QUERIES.items()} | {
    kind: f"SELECT count({column}) FROM {{source}}" for kind, (column, _) in TYPES.items()}


def spell(query: str, source: str) -> str:
    """The query for one source, which has either typed columns or a column named fields."""
    types = dict(column.split() for column in COLUMNS.split(","))
    words = {name: name for name in ("at", *types)} | {"country": "shipping->>'country'"}
    if source == "documents" or source.startswith("xrange"):
        words |= {name: f"(fields->>'{name}')::{kind}" for name, kind in types.items()}
        words["country"] = "fields#>>'{shipping,country}'"
        words["shipping"] = "fields->'shipping'"
    if source.startswith("xrange"):
        words["at"] = "id::timestamptz"
    return query.format(source=source, **words)


@cache
def result(query: str, source: str) -> list[Any]:
    return sorted(counting_session(SETUP).execute(spell(TEXTS[query], source)))


@cache
def instructions(query: str, source: str) -> float:
    """Per entry of the stream.  The result must be that of the typed table."""
    db, text = counting_session(SETUP), TEXTS[query]
    if result(query, source) != result(query, "typed_invoices" if query in TYPES else "typed"):
        raise SystemExit(f"{query}: {source} gives another result than the table")
    checked(db.pgconn.prepare(b"query", spell(text, source).encode()))
    checked(db.pgconn.exec_prepared(b"query", []))
    if "evicted" in source:
        db.run(READ_BALLAST)
    return count_prepared(db, "_".join(("dash", query, *re.findall(r"\w+", source)))) / ENTRIES


@dataclass(frozen=True)
class Panel:
    query: str
    source: str
    minus: str = ""     # another source, whose cost is subtracted

    def measure(self, label: str) -> float:
        cost = instructions(self.query, self.source)
        return cost - instructions(self.query, self.minus) if self.minus else cost


# Evicted web requests of nine fields, far more than a session caches.
COUNTED_REQUESTS = int(os.environ.get("WEB_ENTRIES", 300_000))      # a multiple of 50,000
TIMED_REQUESTS, ROUNDS = 1_000_000, 3
REQUEST = """at timestamptz, method text, path text, status int, duration numeric, bytes int,
    user_id int, ip text, country text, agent text"""
ADD_REQUESTS = f"""WITH added AS (INSERT INTO typed
    SELECT {START} + n * interval '10 ms', ('{{GET,GET,GET,POST,PUT}}'::text[])[1 + a % 5],
        '/api/' || ('{{orders,users,items,search}}'::text[])[1 + a / 5 % 4] || '/' || a / 20 % 5000,
        CASE b % 20 WHEN 0 THEN 500 WHEN 1 THEN 404 ELSE 200 END, round(b / 20 % 10000 / 10.0, 1),
        c % 50000, d % 10000, format('10.0.%s.%s', d % 10000 / 250, d % 250), 'C' || d % 20,
        ('{{Chrome,Firefox,Safari,curl}}'::text[])[1 + c / 50000 % 4]
    FROM generate_series(FIRST, FIRST + 49999) n, abs(hashint4(4 * n)) a,
        abs(hashint4(4 * n + 1)) b, abs(hashint4(4 * n + 2)) c, abs(hashint4(4 * n + 3)) d
    ORDER BY n RETURNING *) INSERT INTO requests TABLE added"""

# The query on the table, that on the stream if it differs by more than the source, and the target
# for a first read.
COUNT = "SELECT count(*) FROM typed WHERE "
COUNT_XRANGE = "SELECT count(*) FROM xrange('requests') WHERE "
WEB = {"range_f": (COUNT + "duration BETWEEN 900 AND 950", "", 0.5),        # 5 % of the entries
       "range_x": (COUNT + "duration BETWEEN 900 AND 950",
                   COUNT_XRANGE + "(fields->>'duration')::numeric BETWEEN 900 AND 950", 0.5),
       "two": (COUNT + "status >= 400 AND duration > 700", "", 0.5),        # 3 %
       "or": (COUNT + "status >= 500 OR duration > 950", "", 0.6),
       "match": (COUNT + "status = 500", COUNT_XRANGE + """fields @> '{"status": 500}'""", 0.5),
       "sums": ("SELECT country, sum(bytes), sum(duration) FROM typed GROUP BY 1", "", 0.5),
       "product": ("SELECT sum(bytes::bigint * status) FROM typed", "", 0.5),
       "bucket": ("SELECT date_trunc('minute', at), avg(duration) FROM typed GROUP BY 1", "", 0.5)}


def web_queries(name: str) -> dict[str, str]:
    typed, ours, _ = WEB[name]
    return {name: ours or typed.replace("typed", "requests"), f"{name}.table": typed}


@cache
def load_requests(entries: int) -> None:
    """Replaces the database's contents, so all rows of one size must be measured in turn."""
    postgres.use(*NO_BACKGROUND_WORK)
    with connect() as db:
        db.reset()
        db.run(f"CREATE TABLE typed({REQUEST})",
               f"CREATE FOREIGN TABLE requests({REQUEST}) SERVER stream",
               *(ADD_REQUESTS.replace("FIRST", str(first)) for first in range(0, entries, 50_000)),
               "VACUUM ANALYZE typed", "ANALYZE requests(status, duration, country)", "CALL fold()")


def scan_twice(db: Session, name: str, measure: Callable[[str], float]) -> dict[str, float]:
    """The costs of both sides' first and second scans.  `measure` runs the statement "query"."""
    figures = {}
    db.run("SELECT xlen('requests')")   # loads the database, as the background worker would have
    for side, query in web_queries(name).items():
        db.run(f"EXPLAIN {query}")      # fills the catalog caches
        for label in f"{side}.first", side:
            checked(db.pgconn.prepare(b"query", query.encode()))
            figures[label] = measure(label)
    return figures


@cache
def web_instructions(name: str) -> dict[str, float]:
    """Per entry.  A restart evicts the stream, and forgets which rows were validated."""
    load_requests(COUNTED_REQUESTS)
    postgres.stop()
    with start_counting() as db:
        figures = scan_twice(db, name, lambda label: count_prepared(db, f"dash_web_{label}")
                             / COUNTED_REQUESTS)
        ours, theirs = (sorted(db.execute(query)) for query in web_queries(name).values())
        db.run("DROP FUNCTION counter_start, counter_stop")
    if ours != theirs:
        raise SystemExit(f"dash_web_{name}: the stream gives another result than the table")
    return figures


def scan_times(name: str) -> dict[str, float]:
    def nanoseconds(label: str) -> float:
        start = cpu_ms(db.info.backend_pid)
        db.run("EXECUTE query", "DEALLOCATE query")
        return (cpu_ms(db.info.backend_pid) - start) * 1e6 / TIMED_REQUESTS

    postgres.stop()
    # The server would not keep a table that takes over a quarter of its buffers.
    postgres.use(*NO_BACKGROUND_WORK, "shared_buffers=1GB")
    with connect() as db:
        return scan_twice(db, name, nanoseconds)


@cache
def web_times(name: str) -> dict[str, float]:
    """Nanoseconds of the backend's CPU time per entry."""
    load_requests(TIMED_REQUESTS)
    rounds = [scan_times(name) for _ in range(ROUNDS)]
    return {label: median(figures[label] for figures in rounds) for label in rounds[0]}


@dataclass(frozen=True)
class WebPanel:
    figures: Callable[[str], dict[str, float]]
    query: str
    suffix: str

    def measure(self, label: str) -> float:
        return self.figures(self.query)[self.query + self.suffix]


def web_panels() -> Iterator[Cost]:
    """A name ends in "first" for the first scan after a restart.  The second meets the cache."""
    for prefix, figures in ("dash_web", web_instructions), ("dash_cpu", web_times):
        for name, (_, _, target) in WEB.items():
            for scan in "", ".first":
                yield Cost(f"{prefix}_{name}{scan}".replace(".", "_"),
                           WebPanel(figures, name, scan),
                           "typed", WebPanel(figures, name, f".table{scan}"),
                           target if prefix == "dash_web" else None)


def dashboards() -> Iterator[Cost]:
    """A name ends in x for xrange or f for the foreign table, and then in what is compared."""
    for query, ((typed, jsonb), _) in QUERIES.items():
        for route, source in ("x", "xrange('{}')"), ("f", "{}"):
            name, ours = f"dash_{query}_{route}", Panel(query, source.format("orders"))
            yield Cost(f"{name}_typed", ours, "typed", Panel(query, "typed"),
                       FOREIGN_TARGETS.get(name, typed))
            yield Cost(f"{name}_jsonb", ours, "jsonb", Panel(query, "documents"), jsonb)
            yield Cost(f"{name}_evicted", Panel(query, source.format("evicted"), ours.source),
                       "budget", Budget(1700), 1)
    for kind, (_, target) in TYPES.items():
        yield Cost(f"dash_type_{kind}", Panel(kind, "invoices"),
                   "typed", Panel(kind, "typed_invoices"), target)
    yield from web_panels()     # last, since they end the session of the others


def entries_read(plan: dict[str, Any]) -> float:
    if "Plans" in plan:
        return sum(map(entries_read, plan["Plans"]))
    rows = plan["Actual Rows"] + plan.get("Rows Removed by Filter", 0)
    return float(rows * plan["Actual Loops"])


def history() -> None:
    """Grafana's query over a month of orders and over its last hour, with default settings."""
    postgres.use("shared_buffers=128MB", "jit=on")
    with connect() as db:
        db.reset()
        db.run(FOREIGN.format("orders"))
        for done in range(0, HISTORY, 50_000):
            db.run(f"""SELECT count(xadd('orders',
                {START} + ({done} + n) / {HISTORY}::float8 * interval '720 h', fields))
                FROM sample.events({min(50_000, HISTORY - done)})""")
        print(f"\n{HISTORY:<11,} entries {'in period':>21}{'read':>12}  temporary MB   seconds")
        missed = False
        for period, since in ("last hour", "2026-03-30T23:00:00Z"), ("all", "2026-03-01T00:00:00Z"):
            entries = db.value(f"SELECT xcount('orders', '{since}')")
            for route, source in ("xrange", "xrange('orders')"), ("foreign table", "orders"):
                [run] = db.value("EXPLAIN (ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON) "
                                 + spell(GRAFANA % since, source))
                read, blocks = entries_read(run["Plan"]), run["Plan"]["Temp Written Blocks"]
                met = abs(read - entries) <= 1 and blocks == 0      # EXPLAIN rounds per worker
                missed |= not met
                print(f"  {period:11}{route:16}{entries:12,}{read:12,.0f}{blocks / 128:14.0f}"
                      f"{run['Execution Time'] / 1000:10.2f}", "met" if met else "MISSED")
    if missed and os.environ.get("CHECK"):
        raise SystemExit(1)
