"""What preloading the library adds to queries that use no stream."""

import subprocess
from dataclasses import dataclass
from functools import cache
from typing import Iterator

from costs import Cost
from meters import NO_BACKGROUND_WORK, ON_REQUEST, Instructions, collect
from queues import Script
from servers import RUN, Session, connect, postgres

TARGET, PGBENCH_TARGET = 1.10, 1.03
PARTITIONS = 1000

SCHEMA = f"""
    CREATE TABLE reading(day int, sensor int, value int, PRIMARY KEY (day, sensor))
        PARTITION BY RANGE (day);
    DO $$ BEGIN FOR d IN 1..{PARTITIONS} LOOP
        EXECUTE format('CREATE TABLE reading_%s PARTITION OF reading
                        FOR VALUES FROM (%1$s) TO (%s)', d, d + 1);
    END LOOP; END $$;
    INSERT INTO reading SELECT d, 1, d FROM generate_series(1, {PARTITIONS}) d;
    CREATE FUNCTION sql_value(d int) RETURNS int STABLE LANGUAGE sql
        AS 'SELECT value FROM reading WHERE day = d AND sensor = 1';
    CREATE FUNCTION pl_value(d int) RETURNS int STABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN (SELECT value FROM reading WHERE day = d AND sensor = 1); END';
    CREATE FUNCTION total(s int) RETURNS bigint STABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN (SELECT sum(value) + s FROM reading); END';
    CREATE FUNCTION all_values() RETURNS SETOF int STABLE LANGUAGE sql
        AS 'SELECT value FROM reading';

    CREATE FUNCTION balances() RETURNS bigint LANGUAGE plpgsql AS $$
    DECLARE n int; balance int; total bigint = 0;
    BEGIN
        FOR n IN SELECT generate_series(1, 100) LOOP
            SELECT abalance INTO balance FROM pgbench_accounts WHERE aid = n;
            total = total + balance;
        END LOOP;
        RETURN total;
    END $$;
    CREATE FUNCTION arithmetic() RETURNS bigint LANGUAGE plpgsql AS $$
    DECLARE total bigint = 0;
    BEGIN FOR n IN 1..1000 LOOP total = total + n; END LOOP; RETURN total; END $$;
    CREATE FUNCTION guarded() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        FOR n IN 1..100 LOOP
            BEGIN INSERT INTO audit VALUES (n); EXCEPTION WHEN unique_violation THEN NULL; END;
        END LOOP;
    END $$;
    CREATE FUNCTION depth(n int) RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN
        RETURN coalesce((SELECT 1 + depth(aid - 1) FROM pgbench_accounts WHERE aid = n), 0);
    END $$;

    CREATE TABLE audit(aid int);
    CREATE TABLE payment(aid int REFERENCES pgbench_accounts);
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN INSERT INTO audit VALUES (new.aid); RETURN new; END';
    CREATE TRIGGER audit AFTER INSERT ON payment FOR EACH ROW EXECUTE FUNCTION audit();

    CREATE TABLE task AS SELECT generate_series(1, 1000) AS id;
    CREATE FUNCTION label(n int) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN n; END';
    ANALYZE"""

# The statements of pgbench's built-in scripts, with constants for its variables.
SELECT_ONLY = "SELECT abalance FROM pgbench_accounts WHERE aid = 4711"
TPCB = ("BEGIN", "UPDATE pgbench_accounts SET abalance = abalance + 5 WHERE aid = 4711",
        SELECT_ONLY, "UPDATE pgbench_tellers SET tbalance = tbalance + 5 WHERE tid = 7",
        "UPDATE pgbench_branches SET bbalance = bbalance + 5 WHERE bid = 1",
        "INSERT INTO pgbench_history VALUES (7, 1, 4711, 5, CURRENT_TIMESTAMP)", "END")
EACH_DAY = f"FROM generate_series(1, {PARTITIONS}) d"
QUERIES = {
    "loop": "SELECT balances()",
    "arithmetic": "SELECT arithmetic()",
    "savepoints": "SELECT guarded()",
    "recursion": "SELECT depth(100)",
    "triggers": "INSERT INTO payment SELECT generate_series(1, 100)",
    "pruned_sql": f"SELECT sum(sql_value(d)) {EACH_DAY}",
    "pruned_pl": f"SELECT sum(pl_value(d)) {EACH_DAY}",
    "unpruned": "SELECT sum(total(s)) FROM generate_series(1, 3) s",
    "row_by_row": "SELECT count(*) FROM (SELECT all_values()) v",
    "skip_locked": "SELECT label(id) FROM task ORDER BY id LIMIT 10 FOR UPDATE SKIP LOCKED"}
PLAIN = f"host={RUN} dbname=plain"


@cache
def create_database() -> None:
    """It does not have the extension."""
    postgres.use(*NO_BACKGROUND_WORK)
    with connect() as db:
        db.run("CREATE DATABASE plain")
    subprocess.run([postgres.bindir / "pgbench", "--initialize", PLAIN], check=True,
                   capture_output=True)
    with Session.connect(PLAIN, autocommit=True) as db:
        db.run(SCHEMA)


@dataclass(frozen=True)
class Preloaded:
    """Instructions for one run of a script, with these libraries preloaded."""

    libraries: str
    work: Instructions

    def measure(self, label: str) -> float:
        create_database()
        postgres.use(*NO_BACKGROUND_WORK, f"shared_preload_libraries={self.libraries}",
                     wrapper=ON_REQUEST)
        with Session.connect(PLAIN, autocommit=True, prepare_threshold=None) as db:
            db.run("DROP FUNCTION IF EXISTS counter_start, counter_stop", *self.work.setup)
            self.work.profile(db)
            return collect(RUN / f"profile.{db.info.backend_pid}.1", label) / self.work.runs


def cost(name: str, script: Script, runs: int, target: float) -> Cost:
    same_start = ("TRUNCATE audit, payment, pgbench_history",
                  "VACUUM pgbench_accounts, pgbench_tellers, pgbench_branches")
    work = Instructions(same_start, script, runs=runs, warmup=runs)
    return Cost(f"preload_{name}", Preloaded("stream", work), "without", Preloaded("", work),
                target)


def preload() -> Iterator[Cost]:
    yield cost("select", (SELECT_ONLY,), 200, PGBENCH_TARGET)
    yield cost("tpcb", TPCB, 20, PGBENCH_TARGET)
    for name, query in QUERIES.items():
        yield cost(name, (query,), 1, TARGET)
