"""What a handler costs per job, how soon it starts one, and whether its process grows."""

import re
import time
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from statistics import median
from typing import Iterator

from costs import BACKLOG, Cost
from meters import NO_BACKGROUND_WORK, ON_REQUEST, Instructions, collect, counter
from queues import DELETE_ACKED, stream, table, table_take
from servers import HERE, RUN, Session, connect, output, postgres

BILLS = "CREATE TABLE bill(customer text, amount numeric)"
BILL = "INSERT INTO bill SELECT o.fields->>'customer', (o.fields->>'amount')::numeric"
BILLED = "SELECT count(*) FROM bill"
PROCESSES = "FROM pg_stat_activity WHERE backend_type = 'stream handler'"


def function(name: str, body: str, argument: str = "o job") -> str:
    return f"""CREATE FUNCTION {name}({argument}) RETURNS void LANGUAGE plpgsql AS $$
        BEGIN {body}; END $$"""


def until(db: Session, condition: str, pause: float = 0.05) -> None:
    deadline = time.monotonic() + 600
    while not db.value(f"SELECT {condition}"):
        if time.monotonic() > deadline:
            raise SystemExit(f"waited in vain for {condition}")
        time.sleep(pause)


@contextmanager
def session(*setup: str) -> Iterator[Session]:
    """Handlers outlive their streams, so they are removed at the end."""
    with connect() as db:
        db.reset()
        db.run(*setup)
        yield db
        db.run("SELECT xhandle(stream, grp, NULL) FROM handlers")


@cache
def slow_clock() -> tuple[str, str]:
    library = RUN / "slow_clock.so"
    output("gcc", "-O2", "-shared", "-fPIC", HERE / "slow_clock.c", "-o", library)
    return "env", f"LD_PRELOAD={library}"


@dataclass(frozen=True)
class HandlerInstructions:
    """Instructions of the background process per job.

    The only process also runs the handlers that start and stop the count.
    """

    argument: str
    body: str
    batch: int

    def measure(self, label: str) -> float:
        postgres.use(*NO_BACKGROUND_WORK, "stream.max_workers=1", "stream.max_handlers=1",
                     wrapper=(*slow_clock(), *ON_REQUEST))
        with session(*stream(BACKLOG), DELETE_ACKED, BILLS, "CREATE TABLE counted(pid int)",
                     function("make_bills", self.body, self.argument),
                     """SELECT xgroup_declare('q', 'g', '{"paused": true}')""",
                     "SELECT xhandle('q', 'g', 'make_bills')") as db:
            for step in "start", "stop":
                db.run(f"""CREATE FUNCTION counter_{step}() RETURNS void
                           LANGUAGE C AS '{counter(False)}'""",
                       function(f"{step}_count", f"""PERFORM counter_{step}();
                           INSERT INTO counted VALUES (pg_backend_pid())"""),
                       f"SELECT xhandle('{step}', 'g', '{step}_count')")
            db.run("SELECT xadd('start', fields('n', 1))")
            until(db, "count(*) = 1 FROM counted")
            db.run("""SELECT xgroup_declare('q', 'g', '{"paused": false}')""")
            until(db, f"count(*) = {BACKLOG} FROM bill")
            db.run("SELECT xadd('stop', fields('n', 1))")
            until(db, "count(*) = 2 FROM counted")
            first, last = db.value("SELECT array_agg(pid) FROM counted")
            usual = db.value("""SELECT mode() WITHIN GROUP (ORDER BY n)
                FROM (SELECT count(*) AS n FROM bill GROUP BY xmin::text) batches""")
        if usual != self.batch:
            raise SystemExit(f"{label}: most batches had {usual} jobs, not {self.batch}")
        if first != last:
            raise SystemExit(f"{label}: the handler's process was replaced meanwhile")
        return collect(RUN / f"profile.{first}.1", label) / BACKLOG


def table_worker(batch: int, step: str) -> Instructions:
    """A procedure that drains the table.  In step, {} is the statement that takes a batch."""
    loop = f"""CREATE PROCEDURE make_bills() LANGUAGE plpgsql AS $$ DECLARE r record;
        BEGIN FOR i IN 1..{BACKLOG // batch} LOOP
            {step.format(f"{table_take(batch)[0]} AS fields")}; COMMIT;
        END LOOP; END $$"""
    return Instructions((*table(BACKLOG), BILLS, loop), ("CALL make_bills()",), runs=1, warmup=0,
                        progress=BILLED)


def instructions() -> Iterator[Cost]:
    each = table_worker(100, f"""FOR r IN {{}} LOOP
        BEGIN {BILL.replace("o.", "r.")}; EXCEPTION WHEN others THEN NULL; END; END LOOP""")
    yield Cost("handler", HandlerInstructions("o job", BILL, 100), "table", each, 0.7)
    yield Cost("handler_array",
               HandlerInstructions("jobs job[]", f"{BILL} FROM unnest(jobs) o", 1000),
               "table", table_worker(1000, f"WITH o AS ({{}}) {BILL} FROM o"), 0.55)


def start() -> None:
    """From the producer's call of xadd to the handler's first statement, with the commit."""
    postgres.use("autovacuum=off")
    record = """INSERT INTO delay VALUES (o.fields->>'kind',
        1000 * extract(epoch FROM clock_timestamp() - (o.fields->>'at')::timestamptz))"""
    with session("CREATE TABLE delay(kind text, ms float8)", function("record", record),
                 "SELECT xhandle('q', 'g', 'record')") as db:
        added = 0
        for kind, samples, target in ("cold", 7, 50), ("warm", 200, 5):
            for _ in range(samples):
                if kind == "cold":
                    until(db, f"count(*) = 0 {PROCESSES}")
                db.run(f"SELECT xadd('q', fields('kind', '{kind}', 'at', clock_timestamp()))")
                added += 1
                time.sleep(0.02)
                until(db, f"count(*) = {added} FROM delay")
            delays = db.value(f"SELECT array_agg(ms) FROM delay WHERE kind = '{kind}'")
            print(f"a {kind} handler starts a job: median {median(delays):.1f} ms "
                  f"(target {target}), longest {max(delays):.1f} ms of {samples}")


def private_kb(pid: int) -> int:
    return int(re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0])


def memory() -> None:
    """Two million jobs, of which 1% fail once.  Each changes a setting."""
    rounds, each = 20, 100_000
    postgres.use("log_min_messages=error")
    body = f"""PERFORM set_config('app.customer', o.fields->>'customer', true);
        IF o.attempt = 1 AND (o.fields->>'amount')::int % 100 = 0 THEN RAISE 'once'; END IF;
        {BILL}"""
    sizes: dict[int, list[int]] = {}
    with session(*stream(0), DELETE_ACKED, BILLS, function("make_bill", body),
                 """SELECT xgroup_declare('q', 'g', '{"backoff": ["10ms"]}')""",
                 "SELECT xhandle('q', 'g', 'make_bill')") as db:
        for _ in range(rounds):
            db.run(f"""SELECT count(xadd('q', fields('customer', 'c' || n, 'amount', n)))
                       FROM generate_series(1, {each}) n""")
            until(db, "waiting + active + retrying = 0 FROM queues")
            for pid in db.value(f"SELECT ARRAY(SELECT pid {PROCESSES})"):
                sizes.setdefault(pid, []).append(private_kb(pid))
        print(f"private memory over {db.value(BILLED):,} jobs, in kB after each {each:,}:")
    for pid, samples in sizes.items():
        print(f"  process {pid}:", *samples)
