"""Dashboards that are refreshed, in CPU time: the column cache beside a typed table.

All entries are evicted at first.  Before each refresh the stream gains and loses a thousandth of
its entries, and the window slides.  The last release has no cache, so its figure is for any read.
"""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cache
from statistics import mean
from typing import Callable, Iterator

from costs import Cost
from dashboards import START
from meters import NO_BACKGROUND_WORK
from port import cpu_ms
from release import on_last_release
from servers import Postgres, Session, connect, postgres

ENTRIES = int(os.environ.get("REFRESH_ENTRIES", 1_000_000))
STEP, REFRESHES, ONCE = ENTRIES // 1000, 3, 1.15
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
        'total', total, 'unit', 'C', 'ok', device % 7 > 0)"""}

WINDOW = "FROM {source} WHERE {at} >= {since}"
QUERIES: dict[str, tuple[float, str]] = {
    "filter": (0.25, f"SELECT count(*) {WINDOW} AND {{amount}} BETWEEN 900 AND 950"),
    "field": (0.25, f"SELECT {{place}}, count(*), sum({{amount}}) {WINDOW} GROUP BY 1"),
    "bucket": (0.25, f"""SELECT date_trunc('minute', {{at}}), {{kind}}, sum({{amount}}) {WINDOW}
        GROUP BY 1, 2"""),
    "unique": (0.5, f"SELECT {{kind}}, sum({{total}}), max({{total}}) {WINDOW} GROUP BY 1"),
    "many": (1, f"SELECT {{device}}, sum({{amount}}) {WINDOW} GROUP BY 1 ORDER BY 2, 1 LIMIT 10"),
    "p95": (0.95, f"""SELECT {{kind}}, percentile_disc(0.95) WITHIN GROUP (ORDER BY {{device}})
        {WINDOW} GROUP BY 1"""),
    "join": (0.95, """SELECT region, sum({amount}) FROM {source} JOIN regions ON name = {place}
        WHERE {at} >= {since} GROUP BY 1""")}
FOREIGN_ONLY = "p95", "join"
PANELS = [text for _, text in QUERIES.values()] + [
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


@cache
def load(data: str, _cluster: str) -> None:
    """Replaces the cluster's contents, so all rows of one data set must be measured in turn."""
    postgres.use(*SETTINGS)
    with connect() as db:
        db.reset()
        db.run(f"CREATE TABLE typed({TYPED})", f"CREATE FOREIGN TABLE panel({TYPED}) SERVER stream",
               """CREATE TABLE regions AS
                   SELECT 'P' || n AS name, n % 5 AS region FROM generate_series(0, 49) n""",
               f"""SELECT xdeclare('panel', '{{"maxlen": {ENTRIES}}}')""")
        for first in range(0, ENTRIES, 50_000):
            append(db, data, first, min(50_000, ENTRIES - first))
        db.run("VACUUM ANALYZE typed, regions", f"ANALYZE panel({', '.join(COLUMNS)})",
               "CALL fold()")


@dataclass(frozen=True)
class Dashboard:
    data: str
    queries: tuple[str, ...]
    source: str = "panel"
    size: str = "64MB"


class Viewer:
    """A session that draws a dashboard, on the same core as all other viewers."""

    def __init__(self, db: Session, board: Dashboard, source: str) -> None:
        self.db, self.board, self.source = db, board, source
        self.first = int(db.value("SELECT count(*) FROM typed")) - ENTRIES + STEP
        self.results: list[list[tuple[object, ...]]] = []
        # Validates the entries and fills the buffers.  A volatile condition avoids the cache.
        db.run(f"SELECT count(*) FROM {source} WHERE random() < 0")
        os.sched_setaffinity(db.info.backend_pid, {max(os.sched_getaffinity(0))})

    def draw(self) -> float:
        """Nanoseconds per entry."""
        start = cpu_ms(self.db.info.backend_pid)
        self.results = [sorted(self.db.execute(spell(query, self.source, self.first)))
                        for query in self.board.queries]
        return (cpu_ms(self.db.info.backend_pid) - start) * 1e6 / ENTRIES

    def refresh(self) -> float:
        append(self.db, self.board.data, self.first - STEP + ENTRIES, STEP)
        self.first += STEP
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
            load(board.data, postgres.directory)
            last.bindir = postgres.bindir
    load(board.data, postgres.directory)
    postgres.stop()
    postgres.use(*SETTINGS, f"stream.column_cache={board.size}")
    try:
        if peer == "release":
            last.use(*SETTINGS, "port=5433")
        with connect(port=5433) if last.process else connect() as db:
            yield Viewer(db, board, board.source if last.process else "typed")
    finally:
        last.stop()


@cache
def times(board: Dashboard, peer: str, refreshed: bool) -> dict[str, tuple[float, float]]:
    with peer_viewer(board, peer) as other, connect() as db:
        viewer = Viewer(db, board, board.source)
        figures = {"first": together(viewer.draw, other.draw)}
        figures["second"] = together(viewer.draw, other.draw)
        if refreshed:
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
        refreshed = self.peer == "typed" or self.figure == "again"
        return times(self.board, self.peer, refreshed)[self.figure][self.side]


def refreshes() -> Iterator[Cost]:
    """A name has x for xrange or f for the foreign table."""
    def row(name: str, board: Dashboard, figure: str, peer: str, target: float | None) -> Cost:
        return Cost(f"refresh_{board.data}_{name}", Drawing(board, peer, figure, 0), peer,
                    Drawing(board, peer, figure, 1), target)

    for data in DATA:
        for query, (target, text) in QUERIES.items():
            for route, source in ("f", "panel"), ("x", "xrange('panel')"):
                if route == "f" or query not in FOREIGN_ONLY:
                    name, board = f"{query}_{route}", Dashboard(data, (text,), source)
                    yield row(name, board, "again", "typed", target)
                    yield row(f"{name}_first", board, "first", "typed", None)
                    yield row(f"{name}_once", board, "first", "release", ONCE)
                    yield row(f"{name}_second", board, "second", "release", None)
        board = Dashboard(data, tuple(PANELS))
        yield row("ten", board, "again", "typed", None)
        yield row("ten_first", board, "first", "typed", 1.4)
        yield row("ten_once", board, "first", "release", ONCE)
        yield row("ten_small", replace(board, size=f"{max(1, ENTRIES * 16 >> 20)}MB"), "again",
                  "release", ONCE)
