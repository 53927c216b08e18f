"""Delayed jobs, jobs with keys and change capture, beside the tables that would do their work."""

import time
from dataclasses import dataclass
from typing import Iterator

from costs import ADDED, EVENT, ROWS, Budget, Cost
from meters import Instructions
from queues import DELETE_ACKED, Script, consume, stream, table
from servers import connect, postgres

KEYS = "CREATE SEQUENCE keys"
KEY = "'job-' || nextval('keys')"
LATER = "now() + interval '1 hour'"
DELAYED = "SELECT count(*) FROM stream.delay"
# Earlier workloads leave dead rows.
EMPTY = (*stream(0), KEYS, "VACUUM FULL stream.delay")

# As in a stream, jobs with the same time run in the order of their ids.
RUN_AT = ("ALTER TABLE q ADD run_at timestamptz", "CREATE INDEX ON q (run_at, id)")
JOB_KEY = (KEYS, "ALTER TABLE q ADD job_key text UNIQUE")
TAKE_DUE = """DELETE FROM q WHERE ctid = ANY (ARRAY(SELECT ctid FROM q WHERE run_at <= now()
    ORDER BY run_at, id LIMIT {} FOR UPDATE SKIP LOCKED)) RETURNING id, payload"""
UNLESS_TAKEN = "ON CONFLICT (job_key) DO NOTHING"

ORDERS = ("""CREATE TABLE orders(n int PRIMARY KEY, order_id uuid, customer text, address text,
              amount numeric, currency text, quantity int, sku text, status text, gift boolean,
              created_at timestamptz)""",
          """INSERT INTO orders SELECT r.* FROM sample.event,
              jsonb_populate_record(NULL::orders, payload || jsonb_build_object('n', n)) r""",
          "VACUUM ANALYZE orders", KEYS)
AUDIT = ("""CREATE TABLE q(id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, op text,
             schema_name text, table_name text, new_row jsonb, old_row jsonb)""",
         """CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             INSERT INTO q(op, schema_name, table_name, new_row, old_row)
             VALUES (TG_OP, TG_TABLE_SCHEMA, TG_TABLE_NAME, to_jsonb(NEW), to_jsonb(OLD));
             RETURN NULL; END $$""")


def calling(call: str, progress: str = DELAYED) -> Instructions:
    """Both sides start with 1,000 jobs of the kind that is added."""
    fill = f"SELECT count({call.replace('$1', 'payload::json')}) FROM sample.event"
    return Instructions((*EMPTY, fill, "VACUUM ANALYZE stream.delay"), (f"SELECT {call}",),
                        parameter=EVENT, progress=progress)


def inserting(setup: Script, columns: str, values: str, conflict: str = "") -> Instructions:
    insert = f"INSERT INTO q(payload, {columns}) VALUES ($1, {values}) {conflict} RETURNING id"
    fill = f"INSERT INTO q(payload, {columns}) SELECT payload, {values} FROM sample.event"
    return Instructions((*table(0), *setup, fill, "VACUUM ANALYZE q"), (insert,), parameter=EVENT,
                        progress=ROWS)


def updating(setup: Script, function: str, progress: str) -> Instructions:
    trigger = f"CREATE TRIGGER t AFTER UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION {function}"
    update = "UPDATE orders SET quantity = quantity + 1 WHERE n = (SELECT nextval('keys'))"
    return Instructions((*ORDERS, *setup, trigger), (update,), progress=progress)


def literal() -> Cost:
    """The README's first statement, unprepared."""
    fields = """'{"customer": "Ada", "amount": 12.5}'"""
    add = f"SELECT stream.xadd('q', {fields})"
    insert = f"INSERT INTO q(payload) VALUES ({fields}) RETURNING id"
    return Cost("add_literal", Instructions(stream(1000), (add,), progress=ADDED, prepared=False),
                "table", Instructions(table(1000), (insert,), progress=ROWS, prepared=False), 0.75)


def trickling() -> Cost:
    """Five jobs are scheduled, become due and are consumed: 10 ms at 500 jobs a second."""
    five = "FROM (SELECT payload FROM sample.event LIMIT 5) e"
    ours = (f"SELECT count(xschedule('q', pack_json(payload), now())) {five}", "SELECT add_due()",
            *consume(5, payload="unpack_text(fields)"))
    theirs = (f"INSERT INTO q(payload, run_at) SELECT payload, now() {five}", TAKE_DUE.format(5))
    return Cost("due_trickle", Instructions((*EMPTY, DELETE_ACKED), ours, 50),
                "table", Instructions((*table(0), *RUN_AT), theirs, 50))


def keyed_life() -> Cost:
    """1,000 jobs with keys are scheduled, become due and are consumed, with the background work."""
    soon = "clock_timestamp() + interval '50 ms'"
    wait = "SELECT pg_sleep(0.05)"
    ours = (f"SELECT count(xadd_once('q', pack_json(payload), {KEY}, {soon})) FROM sample.event",
            wait, "SELECT add_due()", *consume(100, payload="unpack_text(fields)") * 10,
            "CALL fold()", "VACUUM stream.delay")
    theirs = (f"""INSERT INTO q(payload, run_at, job_key)
                  SELECT payload, {soon}, {KEY} FROM sample.event {UNLESS_TAKEN}""",
              wait, *(TAKE_DUE.format(100),) * 10, "VACUUM q")
    return Cost("delay_once_life", Instructions((*EMPTY, DELETE_ACKED), ours, 1, warmup=1),
                "table", Instructions((*table(0), *RUN_AT, *JOB_KEY), theirs, 1, warmup=1))


@dataclass(frozen=True)
class DueCommits:
    """The worker's commits for jobs that become due 2 ms apart.  Each writes to the journal."""

    jobs: int

    def measure(self, label: str) -> float:
        commits = """SELECT count(DISTINCT xmin::text) FROM (SELECT xmin FROM stream.journal_0
            UNION ALL SELECT xmin FROM stream.journal_1) journal"""
        postgres.use("stream.fold_size=0")
        with connect() as db:
            db.reset()
            db.run(*stream(0))
            before = db.value(commits)
            db.run(f"""SELECT count(xschedule('q', fields, now() + (250 + n) * interval '2 ms'))
                FROM sample.events({self.jobs})""")
            deadline = time.monotonic() + 60
            while db.value(ADDED) < self.jobs:
                if time.monotonic() > deadline:
                    raise SystemExit(f"{label}: the jobs did not arrive")
                time.sleep(0.2)
            return float(db.value(commits) - before)


def everyday() -> Iterator[Cost]:
    keyed = inserting((*RUN_AT, *JOB_KEY), "run_at, job_key", f"{LATER}, {KEY}", UNLESS_TAKEN)
    yield Cost("due_commits", DueCommits(1000), "budget", Budget(300), 1)
    yield literal()
    yield Cost("delay_json", calling("xadd_json('q', $1, delay => '1 hour')"),
               "table", inserting(RUN_AT, "run_at", LATER), 0.8)
    yield Cost("delay_once", calling(f"xadd_once('q', $1, {KEY}, {LATER})"), "table", keyed, 0.95)
    yield Cost("delay_dedup", calling(f"xschedule('q', $1, {LATER}, dedup_key => {KEY})"),
               "table", keyed, 0.95)
    yield Cost("add_once", calling(f"xadd_once('q', $1, {KEY})", ADDED),
               "table", inserting(JOB_KEY, "job_key", KEY, UNLESS_TAKEN), 0.85)
    yield Cost("capture_update", updating(stream(1000), "xcapture('q', 'json', 'old')", ADDED),
               "trigger", updating(AUDIT, "audit()", ROWS), 0.8)
    yield trickling()
    yield keyed_life()
