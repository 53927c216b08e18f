"""Dashboards, in CPU time: the first read and a refresh, beside a typed table or the last release.

All entries are evicted at first.  Before each refresh the stream gains and loses a thousandth of
its entries, and the window slides.
"""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from statistics import mean
from typing import Callable, Iterator

from costs import Cost
from dashboards import START
from meters import NO_BACKGROUND_WORK
from port import cpu_ms
from release import on_last_release
from servers import Postgres, Session, connect, postgres

ENTRIES = int(os.environ.get("REFRESH_ENTRIES", 1_000_000))
LARGE = int(os.environ.get("LARGE_ENTRIES", 10_000_000))
REFRESHES, ONCE, AGAIN = 3, 1.15, 1.1
SETTINGS = (*NO_BACKGROUND_WORK, "shared_buffers=1GB", "jit=off")
COLUMNS = {"kind": "text", "place": "text", "device": "int", "amount": "numeric", "total": "bigint"}
TYPED = "at timestamptz, " + ", ".join(f"{name} {kind}" for name, kind in COLUMNS.items())

# Both have those columns: 4, 50, 20,000, 10,000 and nearly all values are distinct.
ROWS = f"""SELECT {START} + n * interval '10 ms' AS at,
        ('{{order,order,refund,visit,login}}'::text[])[1 + a % 5] AS kind,
        'P' || a / 5 % 50 AS place, b % 20000 AS device, round(c % 10000 / 10.0, 1) AS amount,
        d::bigint AS total
    FROM (SELECT n, abs(hashint4(4 * n)) a, abs(hashint4(4 * n + 1)) b, abs(hashint4(4 * n + 2)) c,
        abs(hashint4(4 * n + 3)) d FROM generate_series(FIRST, LAST) n) hashes"""
DATA = {
    "events": """pack_json(to_jsonb(r) - 'at' || CASE kind
        WHEN 'order' THEN jsonb_build_object('sku', md5(total::text), 'shipping',
            jsonb_build_object('country', place, 'express', device % 5 = 0))
        WHEN 'refund' THEN jsonb_build_object('reason', 'damaged in transit', 'approved', true)
        ELSE jsonb_build_object('path', '/items/' || device, 'agent', 'Firefox') END)""",
    "readings": """fields('kind', kind, 'place', place, 'device', device, 'amount', amount,
        'total', total, 'unit', 'C', 'ok', device % 7 > 0)""",
    "sparse": """pack_json(to_jsonb(r) - 'at' || (SELECT jsonb_object_agg(
        'tag' || (total / i + i) % 50, total % i) FROM generate_series(2, 3 + device % 4) i))""",
    "wide": """pack_json(to_jsonb(r) - 'at' || (SELECT jsonb_object_agg(
        'sensor' || i, total / i % 999) FROM generate_series(1, 95) i))"""}

WINDOW = "FROM {source} WHERE {at} >= {since}"
# The targets of a first read and of a refresh, and the query.
QUERIES: dict[str, tuple[float, float, str]] = {
    "filter": (0.5, 0.25, f"SELECT count(*) {WINDOW} AND {{amount}} BETWEEN 900 AND 950"),
    "field": (0.5, 0.25, f"SELECT {{place}}, count(*), sum({{amount}}) {WINDOW} GROUP BY 1"),
    "bucket": (0.5, 0.25, f"""SELECT date_trunc('minute', {{at}}), {{kind}}, sum({{amount}})
        {WINDOW} GROUP BY 1, 2"""),
    "product": (0.5, 0.5, f"SELECT sum({{total}} * {{device}}) {WINDOW}"),
    "or": (0.6, 0.6, f"SELECT count(*) {WINDOW} AND ({{kind}} = 'refund' OR {{amount}} > 900)"),
    "unique": (0.5, 0.5, f"SELECT {{kind}}, sum({{total}}), max({{total}}) {WINDOW} GROUP BY 1"),
    "many": (1, 1, f"""SELECT {{device}}, sum({{amount}}) {WINDOW}
        GROUP BY 1 ORDER BY 2, 1 LIMIT 10"""),
    "p95": (1, 0.95, f"""SELECT {{kind}}, percentile_disc(0.95) WITHIN GROUP (ORDER BY {{device}})
        {WINDOW} GROUP BY 1"""),
    "join": (1, 0.95, """SELECT region, sum({amount}) FROM {source} JOIN regions ON name = {place}
        WHERE {at} >= {since} GROUP BY 1""")}
FOREIGN_ONLY = "p95", "join"
PANELS = [text for _, _, text in QUERIES.values()] + [
    f"SELECT count(*) {WINDOW} AND {{kind}} = 'refund'",
    f"SELECT date_bin('5 min', {{at}}, '2001-01-01'), count(*) {WINDOW} GROUP BY 1",
    f"SELECT {{kind}}, {{place}}, avg({{amount}}) {WINDOW} GROUP BY 1, 2"]


def spell(query: str, source: str, first: int) -> str:
    words = {name: name for name in ("at", *COLUMNS)}
    if source.startswith("xrange"):
        words = {name: f"((fields->>'{name}')::{kind})" for name, kind in COLUMNS.items()}
        words["at"] = "id::timestamptz"
    return query.format(source=source, since=f"{START} + interval '{10 * first} ms'", **words)


def append(db: Session, data: str, first: int, count: int) -> None:
    rows = ROWS.replace("FIRST", str(first)).replace("LAST", str(first + count - 1))
    db.run(f"""WITH r AS (INSERT INTO typed {rows} RETURNING *)
        SELECT count(xadd('panel', at, {DATA[data]})) FROM r""")


loaded: dict[str, tuple[str, int, bool]] = {}       # by the cluster's directory


def load(board: "Dashboard") -> None:
    """Replaces the cluster's contents, so all rows of one data set should be measured in turn."""
    data, entries = board.data, board.entries
    if loaded.get(postgres.directory) == (data, entries, board.holes):
        return
    loaded[postgres.directory] = data, entries, board.holes
    postgres.use(*SETTINGS)
    with connect() as db:
        db.reset()
        db.run(f"CREATE TABLE typed({TYPED})", f"CREATE FOREIGN TABLE panel({TYPED}) SERVER stream",
               """CREATE TABLE regions AS
                   SELECT 'P' || n AS name, n % 5 AS region FROM generate_series(0, 49) n""",
               f"""SELECT xdeclare('panel', '{{"maxlen": {entries}}}')""")
        for first in range(0, entries, 50_000):
            if first % 1_000_000 == 0:      # ten million do not fit in memory
                db.run("CALL fold()")
            append(db, data, first, min(50_000, entries - first))
        db.run("VACUUM ANALYZE typed, regions", f"ANALYZE panel({', '.join(COLUMNS)})",
               "CALL fold()")
        if board.holes:
            db.run("DELETE FROM typed WHERE device % 100 = 0",
                   """SELECT count(xdel('panel', id)) FROM xrange('panel')
                       WHERE (fields->>'device')::int % 100 = 0""",
                   "VACUUM typed", "CALL fold()")


@dataclass(frozen=True)
class Dashboard:
    data: str
    queries: tuple[str, ...]
    source: str = "panel"
    size: str = "64MB"
    entries: int = ENTRIES
    holes: bool = False     # tombstones for 1 % of the entries
    workers: int = 0


class Viewer:
    """A session that draws a dashboard, on the same core as all other viewers."""

    def __init__(self, db: Session, board: Dashboard, source: str) -> None:
        self.db, self.board, self.source = db, board, source
        self.step = board.entries // 1000
        seconds = db.value(f"SELECT extract(epoch FROM max(at) - {START}) FROM typed")
        self.end = 1 + int(100 * seconds)
        self.results: list[list[tuple[object, ...]]] = []
        # Validates the entries and fills the buffers.  A volatile condition avoids the cache.
        db.run(f"SELECT count(*) FROM {source} WHERE random() < 0")
        os.sched_setaffinity(db.info.backend_pid, {max(os.sched_getaffinity(0))})

    def draw(self) -> float:
        """Nanoseconds per entry."""
        first = self.end - self.board.entries + self.step
        start = cpu_ms(self.db.info.backend_pid)
        self.results = [sorted(self.db.execute(spell(query, self.source, first)))
                        for query in self.board.queries]
        return (cpu_ms(self.db.info.backend_pid) - start) * 1e6 / self.board.entries

    def refresh(self) -> float:
        append(self.db, self.board.data, self.end, self.step)
        self.end += self.step
        return self.draw()


def together(ours: Callable[[], float], theirs: Callable[[], float]) -> tuple[float, float]:
    """Repeats their work for as long as ours runs.

    A virtual machine's speed can change by half from one second to the next.  Two processes that
    share a core take turns every few milliseconds, so such a change affects them alike.
    """
    with ThreadPoolExecutor(1) as pool:
        mine = pool.submit(ours)
        others = [theirs()]
        while not mine.done():
            others.append(theirs())
        return mine.result(), mean(others)


@contextmanager
def peer_viewer(board: Dashboard, peer: str) -> Iterator[Viewer]:
    """Restarts our server, which empties the cache and evicts all entries."""
    last = Postgres("released/data")
    if peer == "release":
        with on_last_release():
            load(board)
            last.bindir = postgres.bindir
    load(board)
    postgres.stop()
    postgres.use(*SETTINGS, f"stream.column_cache={board.size}")
    try:
        if peer == "release":
            last.use(*SETTINGS, "port=5433")
        with connect(port=5433) if last.process else connect() as db:
            yield Viewer(db, board, board.source if last.process else "typed")
    finally:
        last.stop()


def ended_ms() -> float:
    """The CPU time of the server's processes that have ended, in steps of 10 ms."""
    assert postgres.process
    fields = Path(f"/proc/{postgres.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[13]) + int(fields[14])) * 1000 / os.sysconf("SC_CLK_TCK")


def with_workers(viewer: Viewer) -> float:
    """The workers of two queries cannot be told apart, so no other may run."""
    viewer.db.run(f"SET max_parallel_workers_per_gather = {viewer.board.workers}")
    start = ended_ms()
    leader = viewer.draw()
    if ended_ms() == start:
        raise SystemExit(f"no parallel worker has read {viewer.source}")
    return leader + (ended_ms() - start) * 1e6 / viewer.board.entries


@cache
def times(board: Dashboard, peer: str) -> dict[str, tuple[float, float]]:
    with peer_viewer(board, peer) as other, connect() as db:
        viewer = Viewer(db, board, board.source)
        if peer == "release":
            # Its second read would fill the cache, so nothing can be repeated.
            with ThreadPoolExecutor(2) as pool:
                def both(work: Callable[[Viewer], float]) -> tuple[float, float]:
                    ours, theirs = pool.map(work, (viewer, other))
                    return ours, theirs

                figures = {"first": both(Viewer.draw), "second": both(Viewer.draw)}
                figures["again"] = both(lambda v: mean(v.refresh() for _ in range(5 * REFRESHES)))
        elif board.workers:
            before = with_workers(other)
            figures = {"first": (with_workers(viewer), mean((before, with_workers(other))))}
        else:
            figures = {"first": together(viewer.draw, other.draw)}
            figures["again"] = together(lambda: mean(viewer.refresh() for _ in range(REFRESHES)),
                                        other.draw)
        table = Viewer(db, board, "typed")
        table.draw()
    if viewer.results != table.results:
        raise SystemExit(f"the stream gives another result than the table: {board}")
    return figures


@dataclass(frozen=True)
class Drawing:
    board: Dashboard
    peer: str
    figure: str
    side: int       # 0 is ours

    def measure(self, label: str) -> float:
        return times(self.board, self.peer)[self.figure][self.side]


def refreshes() -> Iterator[Cost]:
    """A name has x for xrange or f for the foreign table."""
    def row(name: str, board: Dashboard, figure: str, peer: str, target: float | None) -> Cost:
        return Cost(f"refresh_{board.data}_{name}", Drawing(board, peer, figure, 0), peer,
                    Drawing(board, peer, figure, 1), target)

    def rows(name: str, board: Dashboard, first: float | None, again: float | None) -> list[Cost]:
        return [row(f"{name}_first", board, "first", "typed", first),
                row(name, board, "again", "typed", again),
                row(f"{name}_once", board, "first", "release", ONCE),
                row(f"{name}_last", board, "again", "release", AGAIN)]

    field, bucket = QUERIES["field"][2], QUERIES["bucket"][2]
    for data in "events", "readings":
        for query, (first, again, text) in QUERIES.items():
            for route, source in ("f", "panel"), ("x", "xrange('panel')"):
                if route == "f" or query not in FOREIGN_ONLY:
                    board = Dashboard(data, (text,), source)
                    yield from rows(f"{query}_{route}", board, first, again)
        board = Dashboard(data, tuple(PANELS))
        yield from rows("ten", board, 1, None)
        yield row("ten_small", replace(board, size=f"{max(1, ENTRIES * 16 >> 20)}MB"), "again",
                  "release", ONCE)
    yield from rows("holes", Dashboard("events", (field,), holes=True), 0.5, None)
    yield from rows("field", Dashboard("sparse", (field,)), 0.5, 0.25)
    # These stay plain rows, and the table has only five of their fields.
    yield from rows("field", Dashboard("wide", (field,), entries=ENTRIES // 5), None, 0.25)
    for rate in 3, 100:
        hour = Dashboard("events", (bucket,), "xrange('panel')", entries=3600 * rate)
        yield row(f"hour{rate}_last", hour, "again", "release", AGAIN)
    large = Dashboard("readings", (field,), entries=LARGE)
    yield from rows("large", large, 0.5, 0.5)
    yield row("large_workers", replace(large, workers=2), "first", "typed", 0.5)
