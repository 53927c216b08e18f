"""What routing to shards costs, and how long a follower takes.  Databases stand in for servers."""

import os
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Callable

from queues import DELETE_ACKED, stream
from rates import BACKLOG, ROUNDS, spread
from servers import CONNINFO, RUN, Session, connect, pg_config, postgres

SHARDS = ("shard0", "shard1")
ENTRIES = {1: BACKLOG * 3 // 400, 500: BACKLOG // 2000 * 500}       # by batch size
FOLLOWED = int(os.environ.get("START", 5)) * 1_000_000
WAL = "SELECT pg_current_wal_insert_lsn() - '0/0'"
ADD = "SELECT count(*) FROM xadd_many('q', $1::streamfields[])"
ROUTES = {
    "direct": ADD,
    "PL/Proxy": "SELECT add_events(0, $1::streamfields[])",
    "postgres_fdw": """INSERT INTO q SELECT n, fields
        FROM unnest($1::streamfields[]) WITH ORDINALITY e(fields, n)"""}
ADD_EVENTS = "CREATE FUNCTION add_events(shard int, events streamfields[]) RETURNS bigint"


def create_database(admin: Session, name: str) -> Session:
    admin.run(f"CREATE DATABASE {name}")
    db = Session.connect(f"host={RUN} dbname={name}", autocommit=True, prepare_threshold=None)
    db.run("CREATE EXTENSION stream")
    return db


def create_shard(db: Session) -> None:
    db.run(stream(0)[0], DELETE_ACKED,
           "CREATE FOREIGN TABLE q(tenant int, fields streamfields) SERVER stream",
           f"{ADD_EVENTS} LANGUAGE plpgsql AS $$ BEGIN RETURN ({ADD.replace('$1', '$2')}); END $$")


def create_router(db: Session, plproxy: bool) -> None:
    db.run("CREATE EXTENSION postgres_fdw",
           "CREATE TABLE q(tenant int, fields streamfields) PARTITION BY HASH (tenant)")
    for n, shard in enumerate(SHARDS):
        db.run(f"""CREATE SERVER {shard} FOREIGN DATA WRAPPER postgres_fdw
                   OPTIONS (host '{RUN}', dbname '{shard}', batch_size '1000')""",
               f"CREATE USER MAPPING FOR CURRENT_USER SERVER {shard}",
               f"""CREATE FOREIGN TABLE q{n} PARTITION OF q
                   FOR VALUES WITH (MODULUS {len(SHARDS)}, REMAINDER {n})
                   SERVER {shard} OPTIONS (table_name 'q')""")
    if plproxy:
        db.run("CREATE EXTENSION plproxy",
               f"""CREATE SERVER shards FOREIGN DATA WRAPPER plproxy
                   OPTIONS (p0 'host={RUN} dbname=shard0', p1 'host={RUN} dbname=shard1')""",
               "CREATE USER MAPPING FOR CURRENT_USER SERVER shards",
               f"{ADD_EVENTS} LANGUAGE plproxy AS $$ CLUSTER 'shards'; RUN ON shard; $$")


def cpu_us(admin: Session, *databases: str) -> float:
    """User and system time of the sessions in these databases."""
    pids = admin.execute("""SELECT pid FROM pg_stat_activity
        WHERE datname = ANY (%s) AND backend_type = 'client backend'""", [list(databases)])
    return sum(int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid, in pids) / 1000


def route_costs(admin: Session, sender: Session, shard_sessions: list[Session], statement: str,
                batch: int) -> list[float]:
    """Per entry: µs on the router, µs on the shards to append, checkpoint and consume, WAL."""
    events = admin.value(f"SELECT array_agg(fields)::text FROM sample.events({batch})").encode()
    sender.pgconn.prepare(b"", statement.encode())

    def append() -> None:
        for _ in range(ENTRIES[batch] // batch):
            if error := sender.pgconn.exec_prepared(b"", [events]).error_message:
                raise SystemExit(error.decode())

    def checkpoint() -> None:
        for db in shard_sessions:
            db.run("CALL fold()")

    def consume() -> None:
        received = 0
        for db in shard_sessions:
            db.pgconn.prepare(b"", b"SELECT id, fields FROM xconsume('q', 'g', 'c', %d)" % batch)
            while rows := db.pgconn.exec_prepared(b"", []).ntuples:
                received += rows
        if received != ENTRIES[batch]:
            raise SystemExit(f"received {received} entries of {ENTRIES[batch]}")

    def on_shards(*steps: Callable[[], None]) -> float:
        start = cpu_us(admin, *SHARDS)
        for step in steps:
            step()
        return cpu_us(admin, *SHARDS) - start

    wal, router = admin.value(WAL), cpu_us(admin, "router")
    appending, saving, consuming = on_shards(append), on_shards(checkpoint), on_shards(consume)
    saving += on_shards(checkpoint)
    totals = (cpu_us(admin, "router") - router, appending, saving, consuming,
              float(admin.value(WAL) - wal))
    return [total / ENTRIES[batch] for total in totals]


def shards() -> None:
    plproxy = Path(pg_config("sharedir"), "extension", "plproxy.control").exists()
    postgres.use("autovacuum=off", "stream.fold_size=0")
    print(f"\nCPU µs and WAL bytes per event, without fsync, median of {ROUNDS}")
    print(f"  {'route':14}batch   router   append   checkpoint  consume      WAL")
    with connect() as admin:
        with ExitStack() as stack:
            router, *sessions = (stack.enter_context(create_database(admin, name))
                                 for name in ("router", *SHARDS))
            for db in sessions:
                create_shard(db)
            create_router(router, plproxy)
            for batch in 500, 1:
                for route, statement in ROUTES.items():
                    if route == "PL/Proxy" and not plproxy:
                        continue
                    sender = sessions[0] if route == "direct" else router
                    rounds = [route_costs(admin, sender, sessions, statement, batch)
                              for _ in range(ROUNDS)]
                    print(f"  {route:14}{batch:5}", *(f"{median(c):9.1f}" for c in zip(*rounds)),
                          "  append", spread([costs[1] for costs in rounds], ".1f"))
        admin.run(*(f"DROP DATABASE {name} WITH (FORCE)" for name in ("router", *SHARDS)))


def seconds_until(condition: Callable[[], bool]) -> float:
    start = time.monotonic()
    while not condition():
        if time.monotonic() > start + 600:
            raise SystemExit("the follower makes no progress")
        time.sleep(0.01)
    return time.monotonic() - start


def follower() -> None:
    """Copies small entries, follows a burst of events, and promotes."""
    events = 500_000
    postgres.use("wal_level=logical", "wal_retrieve_retry_interval=100ms")
    with connect() as source, create_database(source, "follower") as target:
        journal = "SELECT pg_relation_size('journal_0') + pg_relation_size('journal_1')"
        sizes = []

        def caught_up() -> bool:
            sizes.append(target.value(journal))
            return bool(source.value(f"SELECT bool_or(replay_lsn >= '{lsn}') "
                                     "FROM pg_stat_replication"))

        source.reset()
        source.run(*stream(0))
        for _ in range((FOLLOWED - events) // 100_000):
            source.run("SELECT count(xadd('q', fields('n', n))) FROM generate_series(1, 100000) n")
        source.run("CALL fold()", "CREATE PUBLICATION p FOR TABLES IN SCHEMA stream",
                   "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
        target.run("CALL follow()", f"""CREATE SUBSCRIPTION s CONNECTION '{CONNINFO}'
            PUBLICATION p WITH (create_slot = false)""")
        copying = seconds_until(lambda: target.value(
            "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel"))

        start = time.monotonic()
        for _ in range(events // 500):
            source.run(stream(500)[1])
            sizes.append(target.value(journal))
        lsn = source.value("SELECT pg_current_wal_lsn()")
        seconds_until(caught_up)
        rate = events / (time.monotonic() - start)

        target.run("ALTER SUBSCRIPTION s DISABLE")
        start = time.monotonic()
        target.run("CALL promote()")
        promoting = time.monotonic() - start
        length = target.value("SELECT xlen('q')")
        print(f"\nfollower: initial copy {copying:.1f} s, then {rate:,.0f} events/s with a journal "
              f"of at most {max(sizes) / 2**20:.0f} MB; promote() takes {promoting * 1000:.0f} ms "
              f"with {length:,} entries")
        target.run("DROP SUBSCRIPTION s")
        target.close()
        source.run("DROP PUBLICATION p", "DROP DATABASE follower")
