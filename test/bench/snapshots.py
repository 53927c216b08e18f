"""Reads whose snapshot misses removals, and what such snapshots cost a queue's other users."""

from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import cache
from typing import Iterator

import queues
from costs import ADDED, EVENT, Budget, Cost
from meters import NO_BACKGROUND_WORK, Instructions, checked, count_prepared, start_counting
from release import Released
from servers import Session, connect, postgres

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


SNAPSHOTS = 50
BACKLOG = 3000
BUSY = (*queues.stream(BACKLOG), queues.DELETE_ACKED)
MEMORY_KB = 256 * 1024
CONTENTS = "SELECT (count(*), sum(hashtext(id::text)))::text FROM xrange('q')"
PRIVATE = """SELECT coalesce(sum(total_bytes), 0) / 1024 FROM pg_backend_memory_contexts
    WHERE name = '{0}' OR parent = '{0}'"""


def turn_over(db: Session, jobs: int) -> None:
    db.run(f"""DO $$ DECLARE batch streamfields[] = ARRAY(SELECT fields FROM sample.events(10));
        BEGIN FOR i IN 1..{jobs // 10} LOOP
            PERFORM xadd_many('q', batch), count(*) FROM xconsume('q', 'g', 'c0', 10); COMMIT;
        END LOOP; END $$""")


@contextmanager
def old_snapshots(db: Session, wanted: int) -> Iterator[dict[Session, str]]:
    """Sessions with different snapshots, and what they read.  The queue moves on even for none."""
    with ExitStack() as stack:
        readers = {}
        for i in range(SNAPSHOTS):
            if i < wanted:
                reader = stack.enter_context(connect())
                reader.hold_snapshot()
                readers[reader] = reader.value(CONTENTS)
            turn_over(db, 10)
        yield readers


def read_again(readers: dict[Session, str]) -> None:
    if any(reader.value(CONTENTS) != contents for reader, contents in readers.items()):
        raise SystemExit("an old snapshot has read other entries than at first")


@dataclass(frozen=True)
class BesideSnapshots(Instructions):
    """Half of the readers have used the ring, and the others have a rebuild."""

    readers: int = 0

    def profile(self, db: Session) -> int:
        with old_snapshots(db, self.readers) as readers:
            for reader in list(readers)[::2]:
                reader.run("SET LOCAL stream.test_point = 'tiny-ring'")
            read_again(readers)
            return super().profile(db)


@dataclass(frozen=True)
class PrivateMemory:
    """The most kB that all readers keep between reads, until the ring has wrapped for all."""

    def measure(self, label: str) -> float:
        postgres.use(*NO_BACKGROUND_WORK, f"stream.memory={MEMORY_KB}kB")
        with connect() as db:
            db.reset()
            db.run(*BUSY)
            with old_snapshots(db, SNAPSHOTS) as readers:
                most = 0
                for _ in range(20):
                    turn_over(db, 20_000)
                    read_again(readers)
                    most = max(most, sum(r.value(PRIVATE.format("stream past")) for r in readers))
                    if all(r.value(PRIVATE.format("stream rebuilt")) for r in readers):
                        return float(most)
        raise SystemExit(f"{label}: the ring has not wrapped")


def fifty() -> Iterator[Cost]:
    producer = BesideSnapshots(BUSY, ("SELECT xadd_json('q', $1)",), parameter=EVENT,
                               progress=ADDED)
    for name, alone in (("add", producer), ("consume1", BesideSnapshots(BUSY, queues.consume(1))),
                        ("consume100", BesideSnapshots(BUSY, queues.consume(100), 20))):
        yield Cost(f"snapshot_fifty_{name}", replace(alone, readers=SNAPSHOTS), "none", alone, 1.1)
    yield Cost("snapshot_fifty_kb", PrivateMemory(), "budget", Budget(MEMORY_KB), 1)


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
    yield from fifty()
