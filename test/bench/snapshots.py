"""Reads whose snapshot misses removals, beside the last release's reads of a quiet stream."""

from dataclasses import dataclass
from functools import cache
from typing import Iterator

from costs import Cost
from meters import checked, count_prepared, start_counting
from release import Released
from servers import connect, postgres

ENTRIES = 40_000


def add(first: int, n: int) -> str:
    return f"""SELECT count(xadd('s', fields('n', n, 'shop', n % 7), (n || '-0')::streamid))
        FROM generate_series({first}, {first + n - 1}) n"""


def consume(commits: int) -> str:
    return f"""DO $$ BEGIN FOR i IN 1..{commits} LOOP
        PERFORM FROM xconsume('s', 'g', 'c', 1); COMMIT; END LOOP; END $$"""


TABLE = "CREATE FOREIGN TABLE s(id streamid, n int, shop int) SERVER stream"
CAPPED = (TABLE, f"""SELECT xdeclare('s', '{{"maxlen": {ENTRIES}}}')""", add(1, ENTRIES))
QUEUE = (TABLE, """SELECT xdeclare('s', '{"delete_acked": true}'), xgroup_declare('s', 'g')""",
         add(1, ENTRIES))
QUERIES = {"scan": "SELECT sum(hashtext(fields::text)) FROM xrange('s')",
           "aggregate": "SELECT shop, sum(n) FROM s GROUP BY 1",
           "lookup": "SELECT n FROM s WHERE id = '1000-0'",
           "xlen": "SELECT xlen('s')"}


@dataclass(frozen=True)
class Scene:
    setup: tuple[str, ...]
    removal: tuple[str, ...] = ()       # after the snapshot
    point: str = ""


QUIET = Scene(CAPPED)
# The targets are in the order of QUERIES.  An aggregate without chunks is compared with a scan.
SCENES: dict[str, tuple[Scene, tuple[float | None, ...]]] = {
    "quiet": (QUIET, (1.02, 1.02, 1.02, 1.02)),
    "trimmed": (Scene(CAPPED, (add(ENTRIES + 1, ENTRIES // 10),)), (1.2, 3, 2, 2)),
    "consumed": (Scene(QUEUE, (consume(2000),)), (1.2, 3, 2, 2)),
    "turned": (Scene(CAPPED, (add(ENTRIES + 1, ENTRIES),), "tiny-ring"), (2, None, 4, 2)),
    "wrapped": (Scene(QUEUE, (consume(4000),), "tiny-ring"), (2.5, 3, 2, 2))}
FIRST_SCAN = 2.5


@cache
def run(scene: Scene, server: str) -> dict[str, int]:
    """Each query's instructions once it has run before, and those of the very first scan."""
    counts = {}
    with start_counting(scene.setup) as db:
        db.run(*3 * list(QUERIES.values()), "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT",
               f"SET LOCAL stream.test_point = '{scene.point}'")
        with connect() as writer:
            writer.run(*scene.removal)
        for name, query in [("first", QUERIES["scan"]), *QUERIES.items()]:
            checked(db.pgconn.prepare(b"query", query.encode()))
            if name != "first":
                checked(db.pgconn.exec_prepared(b"query", []))
            counts[name] = count_prepared(db, f"snapshot_{name}")
        db.run("ROLLBACK")
    return counts


@dataclass(frozen=True)
class Read:
    scene: Scene
    query: str

    def measure(self, label: str) -> float:
        return run(self.scene, str(postgres.bindir))[self.query]


def snapshots() -> Iterator[Cost]:
    def cost(name: str, scene: Scene, query: str, target: float | None) -> Cost:
        return Cost(f"snapshot_{name}_{query}", Read(scene, query), "release",
                    Released(Read(QUIET, query)), target)

    for name, (scene, targets) in SCENES.items():
        for query, target in zip(QUERIES, targets):
            yield cost(name, scene, query, target)
        if scene.point:
            yield cost(name, scene, "first", FIRST_SCAN)
    turned = SCENES["turned"][0]
    yield Cost("snapshot_turned_rows", Read(turned, "aggregate"), "scan", Read(turned, "scan"), 2)
