"""Runs every call while its stream, its group or its dead-letter queue goes away and comes back.

The test point pause-unlocked stops a call each time it has released a stream's lock.  In a trial,
another session removes something during one such pause.  It brings that back at once, in the next
pause, or never.  Calls that use a schema, a function or a role also meet the removal of that.
The call may fail, but not with an internal error, and nothing may crash or hang.

The arguments are the connection string of an empty database, the most pauses of one call at which
to begin each kind of trial, and optionally a pattern for the names of the calls.
"""

import re
import select
import sys
from collections import Counter
from math import ceil

import psycopg
from psycopg import pq

from small_calls import READ, SCHEMA, Call, Failed, all_calls, first_value, prepared
from small_calls import select as function_calls

# Creates the queue anew, with a job in each state.
REFILL = f"""
CREATE PROCEDURE refill() LANGUAGE plpgsql AS $$
BEGIN
    PERFORM xdrop(key) FROM unnest('{{q, q-dead, new, moved}}'::stream[]) key;
    PERFORM xqueue('q', 'g', '{{"retry": "1 day", "backoff": ["1 day"]}}');
    PERFORM xadd('q', payload()) FROM generate_series(1, 8);
    PERFORM xschedule('q', payload(), now() + '1 day');
    PERFORM FROM xconsume('q', 'g', 'c', 2);
    PERFORM FROM {READ};
    PERFORM xnack('q', 'g', 'FAIL', id, reason => 'failed') FROM {READ};
    PERFORM xnack('q', 'g', 'FATAL', id) FROM {READ};
    PERFORM xreclaim('q', 'g');
END $$"""

# The group comes back with a queue's options, or without any.
AS_QUEUE, AS_GROUP = (f"SELECT {declare}('q', 'g'), xadd('q', payload()); SELECT FROM {READ}"
                      for declare in ("xqueue", "xgroup_declare"))
DROP_LETTERS = "SELECT xdrop('q-dead')"

# Each removal, with the ways to bring back what it has removed.
REMOVALS = {
    "SELECT xdrop('q')": [AS_GROUP],
    "SELECT xrename('q', 'moved')": ["SELECT xrename('moved', 'q')", AS_QUEUE],
    "SELECT xgroup_destroy('q', 'g')": [AS_GROUP, AS_QUEUE],
}
LETTER_REMOVALS = {
    DROP_LETTERS: ["SELECT xadd('q-dead', payload())"],
    "SELECT xrename('q-dead', 'moved')": ["SELECT xrename('moved', 'q-dead')"],
}

# These find nothing, and wait until their time is over.
WAITS = function_calls("""
    xread('q', '$', block => '1 ms') -- waiting
    xreadgroup('q', 'g', 'c', block => '1 ms') -- waiting""",
                       before="SELECT xgroup_setid('q', 'g', '$')")
WAITS |= {
    name: Call(f"CALL {name}({arguments}, '1 ms')", "SELECT xgroup_setid('q', 'g', '$')")
    for name, arguments in [("xwait", "'q', '$'"), ("xwaitgroup", "'q', 'g'"),
                            ("xwaitgroup_many", "'{q}', '{g}'")]}

# These move a job to the dead-letter queue.
BURIALS = function_calls("""
    xreadgroup('q', 'g', 'c', count => 1) -- dead
    xreclaim('q', 'g') -- dead""", before=f"SELECT xnack('q', 'g', 'FATAL', id) FROM {READ}")

# These delete in several rounds, and go on after the first has found the stream missing.
DELETIONS = function_calls("""
    xdelex('q', ARRAY[ :oldest, :oldest]::streamid[]) -- repeated
    xtrim('q', :length, refs => 'ACKED') -- rounds""")
DELETIONS["table.batches"] = Call(
    "DELETE FROM q WHERE id > :oldest",
    "SELECT xadd_many('q', array_fill(fields('k', 5), '{1000}'))")

# Nothing locks a function, its schema or a role while a call uses it.
FUNCTION = """CREATE OR REPLACE FUNCTION tenant.run(job job) RETURNS void
    LANGUAGE plpgsql AS 'BEGIN END'"""
NEW_SCHEMA = f"CREATE SCHEMA IF NOT EXISTS tenant AUTHORIZATION app; SET ROLE app; {FUNCTION}"
OWNERS = "CREATE ROLE owners; GRANT INSERT ON streams TO owners"
NEW_ROLE = """DO $$ BEGIN
    IF to_regrole('guest') IS NULL THEN CREATE ROLE guest LOGIN IN ROLE owners ROLE app; END IF;
END $$"""
SUPERUSER = "SET LOCAL ROLE NONE; "
OBJECT_REMOVALS = {
    "DROP SCHEMA tenant CASCADE": [SUPERUSER + NEW_SCHEMA],
    "DROP FUNCTION tenant.run": [FUNCTION],
    SUPERUSER + "DROP ROLE guest": [SUPERUSER + NEW_ROLE],
}
OBJECTS = f"""{SUPERUSER} {NEW_ROLE}; {NEW_SCHEMA}; SELECT xhandle('q', 'g', NULL);
    SELECT xadd('q', payload())"""
WITH_OBJECTS = function_calls("""
    xhandle('q', 'g', 'tenant.run', jsonb_build_object('role', 'guest')) -- objects
    xgrant('q', 'SELECT', 'guest') -- objects
    xrevoke('q', 'SELECT', 'guest') -- objects""", before=OBJECTS)
WITH_OBJECTS |= function_calls("xowner('q', 'guest') -- objects", OBJECTS,
                               form="BEGIN; {}; ROLLBACK")
WITH_OBJECTS["work.objects"] = Call("CALL work('q', 'g', 'tenant.run')", OBJECTS)
WITH_OBJECTS |= {
    f"view.{view}.objects": Call(
        f"SELECT v::text FROM stream.{view} v",
        f"""{OBJECTS}; SELECT xgrant('q', 'ALL', 'guest'),
            xhandle('q', 'g', 'tenant.run', jsonb_build_object('role', 'guest'))""")
    for view in ("handlers", "health", "grants", "streams")}

INTERNAL_ERROR, TIMED_OUT = "XX", "57014"


class Session:
    def __init__(self, settings: str = "") -> None:
        self.db = psycopg.connect(sys.argv[1], options=(
            f"-c search_path=public,stream -c role=app -c statement_timeout=3min {settings}"))
        self.db.add_notice_handler(self.note)
        self.pgconn = self.db.pgconn
        self.releases, self.error = 0, ""
        self.warnings: list[str] = []

    def note(self, notice: psycopg.errors.Diagnostic) -> None:
        message = notice.message_primary or ""
        if message.startswith("unlocked "):
            self.releases = int(message.split()[1])
        elif (notice.sqlstate or "").startswith(INTERNAL_ERROR):
            self.warnings.append(message)

    def run(self, sql: str) -> str:
        return first_value(self.pgconn.exec_(sql.encode()))

    def send(self, sql: str) -> None:
        self.releases, self.error = 0, ""
        self.pgconn.send_query(sql.encode())

    def reaches(self, pause: float) -> bool:
        """Lets the statement run up to that pause.  False if it ends first."""
        while True:
            while not self.pgconn.is_busy():
                if (result := self.pgconn.get_result()) is None:
                    return False
                self.check(result)
            if self.releases >= pause:
                return True
            select.select([self.pgconn.socket], [], [])
            self.pgconn.consume_input()

    def check(self, result: pq.abc.PGresult) -> None:
        if self.warnings:
            raise Failed(*self.warnings)
        if result.status == pq.ExecStatus.FATAL_ERROR:
            self.error = result.error_message.decode()
            state = (result.error_field(pq.DiagnosticField.SQLSTATE) or b"").decode()
            if state in ("", TIMED_OUT) or state.startswith(INTERNAL_ERROR):
                raise Failed(self.error)

    def succeeds(self) -> bool:
        """Lets the statement end."""
        self.reaches(float("inf"))
        if self.pgconn.transaction_status != pq.TransactionStatus.IDLE:
            self.run("ROLLBACK")
        return not self.error


class Trials:
    def __init__(self, most_pauses: int) -> None:
        self.most_pauses = most_pauses
        self.other, self.caller = Session(), Session("-c stream.test_point=pause-unlocked")
        self.other.run(f"SET ROLE NONE; {SCHEMA}; {REFILL}")
        self.other.run(SUPERUSER + OWNERS)
        self.changes: Counter[str] = Counter()      # how often each has committed
        self.failures = 0                           # of the current call

    def start(self, call: Call, last_step: str) -> None:
        self.other.run("CALL refill()")
        with prepared(call._replace(after=""), self.other.run) as sql:
            self.other.run(last_step)
            self.caller.send(sql)

    def count_pauses(self, call: Call, last_step: str = "") -> int:
        self.start(call, last_step)
        self.caller.succeeds()
        return self.caller.releases

    def change(self, sql: str) -> bool:
        """False if the paused call is in the way."""
        self.other.send(f"SET LOCAL lock_timeout = '1ms'; {sql}")
        committed = self.other.succeeds()
        self.changes[sql] += committed
        return committed

    def trial(self, call: Call, pause: int, *steps: list[str]) -> list[int]:
        """Takes each step in the next pause that allows it, and returns those pauses."""
        taken: list[int] = []
        try:
            self.start(call, f"SELECT pg_advisory_lock({pause})")
            while len(taken) < len(steps) and self.caller.reaches(pause):
                first, *rest = steps[len(taken)]
                if self.change(first):
                    taken.append(pause)
                    for sql in rest:
                        self.change(sql)
                if len(taken) < len(steps):
                    self.other.run(f"SELECT pg_advisory_lock({pause + 1}), "
                                   f"pg_advisory_unlock({pause})")
                    pause += 1
            self.other.run("SELECT pg_advisory_unlock_all()")
            self.failures += not self.caller.succeeds()
        except (Failed, psycopg.OperationalError) as error:
            raise SystemExit(f"{call.sql}\nbeside {steps} in pauses {taken}:\n{error}") from error
        return taken

    def remove(self, call: Call, pause: int, removal: str, returns: list[str]) -> int:
        """Tries one removal in all ways.  Returns the first pause that allows it, or 0."""
        if not (taken := self.trial(call, pause, [removal])):
            return 0
        pause, goes_on = taken[0], self.caller.releases > taken[0]
        for sql in returns:
            self.trial(call, pause, [removal, sql])
            if goes_on:
                self.trial(call, pause, [removal], [sql])
        return pause

    def check(self, name: str, call: Call) -> None:
        pauses = self.count_pauses(call)
        if self.caller.error:
            raise SystemExit(f"{name} fails by itself: {self.caller.error}")
        uses_letters = self.count_pauses(call, DROP_LETTERS) != pauses
        removals = REMOVALS | LETTER_REMOVALS if uses_letters else REMOVALS
        if name in WITH_OBJECTS:
            removals = OBJECT_REMOVALS
        stride = max(ceil(pauses / self.most_pauses), 1)
        self.failures = 0
        for n, (removal, returns) in enumerate(removals.items()):
            pause = 1 + n % stride
            while pause <= pauses and (pause := self.remove(call, pause, removal, returns)):
                pause += stride
        print(f"{name} has {pauses} pauses, and failed in {self.failures} trials", flush=True)


def main() -> None:
    trials = Trials(int(sys.argv[2]))
    calls = BURIALS | DELETIONS | all_calls(trials.other.run) | WAITS | WITH_OBJECTS
    for name, call in calls.items():
        if re.search("".join(sys.argv[3:]), name):
            trials.check(name, call._replace(sql=call.sql.replace("block => '1 hour'",
                                                                  "block => '1 ms'")))
    for sql, count in trials.changes.items():
        print(f"committed {count} times: {' '.join(sql.split())}")


if __name__ == "__main__":
    main()
