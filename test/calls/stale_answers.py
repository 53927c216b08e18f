"""Once COMMIT has returned, every later call of any session must see what it did.

A commit can return before it is applied, if an earlier one is still being flushed.  So each call of
small_calls.py gets two equal streams, and on one of them an earlier commit is held at a test point.
An action commits on both, and then the call runs on both.  It may wait for the held commit, but its
answers and the states that it leaves must be equal, apart from ALLOWED.

The arguments are the connection string of an empty database, and a seed.  That chooses the kind of
group in which each action meets all calls; "all" runs every kind.  Reads always meet every kind.
"""

import json
import re
import select
import sys
from collections import Counter

import psycopg
from psycopg import pq

from small_calls import CALLS, SCHEMA

# Why a call may take a committed action for one that is still under way.  Each errs by doing less.
ALLOWED = {
    "a blocking read is woken when the commit is applied":
        "xreadgroup.block xconsume.block xwaitgroup xwaitgroup_many",
    "these skip the jobs that another transaction has in flight":
        "xreadgroup.claim xautoclaim xredrive xreplay xtrim.acked",
    "the job's key or slot is still taken": "xclaim.force",
    "an append waits for no commit, and leaves the excess to the next one": "xadd.maxlen",
    "these only inform": "xgroup_createconsumer held_for",
}
ALLOWED_WITH_DELETE_ACKED = {
    "readers of entries do not wait for an acknowledgement, which deletes":
        "xlen xcount xcount.most xrange xrevrange xread xread_many xread_bounded xinfo_stream "
        "xtrim xtrim.minid xtrim.acked table.select table.trim",
}
# These may return other jobs, but never none.
READS = """xreadgroup xreadgroup.many xreadgroup.after_ack xreadgroup_many xreadgroup_bounded
    xconsume xtake xtake_text work""".split()

# Job 1 is dead, 2 is retrying, and 3 to 5 wait.  3 and 4 have one key, and 5 has that of 2.
# "spare" adds job 6 with a key of its own.
GROUPS = {
    "plain": {},
    "order_key": {"order_key": "k"},
    "order_key.spare": {"order_key": "k"},
    "fair_key": {"fair_key": "k"},
    "max_active_per_key": {"fair_key": "k", "max_active_per_key": 1},
    "max_active": {"max_active": 1},
    "delete_acked": {"delete_acked": True},
}
QUEUE = {"retry": "1 day", "backoff": ["1 day"], "maxage": "36500 days"}
READ = "xreadgroup(@, 'g', 'c', count => 1)"
SETUP = [
    "xqueue(@, 'g', '{options}'), xgroup_create(@, 'side', '1000')",
    "xadd(@, fields('k', 'a'), '1-0')",
    f"(SELECT xnack(@, 'g', 'FATAL', id) FROM {READ})",
    "(SELECT dead FROM xreclaim(@, 'g')), xadd(@, fields('k', 'b'), '2-0')",
    f"(SELECT xnack(@, 'g', 'FAIL', id, delay => '1 day') FROM {READ})",
    """(SELECT count(xadd(@, fields('k', k), (i + 2 || '-0')::streampos))
        FROM string_to_table('ccb{spare}', NULL) WITH ORDINALITY e(k, i))""",
]
# The actions concern job 3, so most arguments of the calls do too.
ARGUMENTS = {"dead": "1-0", "retrying": "2-0", "second": "4-0", "length": "3", "unique": "key"}

TAKE = f"(SELECT 1 / count(*) FROM {READ} WHERE id = '3-0')"
HELD = "xgroup_createconsumer(@, 'side', 'holder')"         # does not concern group g
PAUSE = """xgroup_declare(@, 'g', '{"paused": true}')"""

# The last is the action.  The others commit before the hold begins.
ACTIONS = {
    "append": ["xadd(@, fields('k', 'z'), '9-0')"],
    "append.iid": ["xadd(@, fields('k', 'z'), producer => 'p', iid => 'key')"],
    "append.once": ["xadd_once(@, fields('k', 'z'), 'key')"],
    "append.delayed": ["xschedule(@, fields('k', 'z'), '2100-01-01', 'key')"],
    "deliver": [TAKE],
    "deliver.noack": ["xreadgroup(@, 'g', 'c', count => 1, noack => true)"],
    "consume": ["(SELECT count(*) FROM xconsume(@, 'g', 'c', 1))"],
    "ack": [TAKE, "xack(@, 'g', '3-0')"],
    "ack.retrying": ["xack(@, 'g', '2-0')"],
    "ackdel": [TAKE, "xackdel(@, 'g', '3-0', refs => 'DELREF')"],
    "nack.now": [TAKE, "xnack(@, 'g', 'FAIL', '3-0', delay => '0')"],
    "nack.backoff": [TAKE, "xnack(@, 'g', 'FAIL', '3-0', reason => 'why')"],
    "nack.silent": [TAKE, "xnack(@, 'g', 'SILENT', '3-0')"],
    "nack.snooze": [TAKE, "xnack(@, 'g', 'SILENT', '3-0', delay => '1 day')"],
    "nack.fatal": [TAKE, "xnack(@, 'g', 'FATAL', '3-0')"],
    "fail": [TAKE, "xfail(@, 'g', 'c', '3-0', 'why')"],
    "extend": [TAKE, "xextend(@, 'g', 'c', '3-0')"],
    "claim": [TAKE, "xclaim(@, 'g', 'd', '0', '3-0')"],
    "reclaim": [TAKE, "xreclaim(@, 'g', '0')"],
    "reclaim.dead": [TAKE, "xreclaim(@, 'g', '0', 1)"],
    "delete": [TAKE, "xdel(@, '3-0')"],
    "trim": [TAKE, "xtrim(@, minid => '4', refs => 'DELREF')"],
    "cancel": ["xcancel(@, 'g', '3-0', true)"],
    "cancel.retrying": ["xcancel(@, 'g', '2-0', true)"],
    "redrive": ["xredrive(@, 'g')"],
    "discard": ["xdiscard(@, 'g', '1-0')"],
    "replace": ["xreplace(@, 'g', '3-0', fields('k', 'z'), true)"],
    "run.retrying": ["xrun(@, 'g', '2-0')"],
    "run.waiting": ["xrun(@, 'g', '4-0')"],
    "pause": [PAUSE],
    "pause.timed": [TAKE, "xpause(@, 'g', 'c', '3-0', '1 day')"],
    "resume": [PAUSE, """xgroup_declare(@, 'g', '{"paused": false}')"""],
    "options": [TAKE, """xgroup_declare(@, 'g', '{"max_active": 2, "max_deliveries": 1}')"""],
    "setid": ["xgroup_setid(@, 'g', '4')"],
    "consumer.create": ["xgroup_createconsumer(@, 'g', 'key')"],
    "consumer.delete": [TAKE, "xgroup_delconsumer(@, 'g', 'c')"],
    "consumer.leave": [TAKE, "xleave(@, 'g', 'c')"],
    "group.create": ["xgroup_create(@, 'new')"],
    "group.destroy": ["xgroup_destroy(@, 'g')"],
    "grant": ["xgrant(@, 'SELECT', 'pg_monitor')"],
    "expire": ["xexpire(@, '1 day')"],
}

STREAM = re.compile(r"\bq\b")
# Times, durations, generated ids, the streams' names, and payloads that contain those.
VARYING = re.compile(r"\d{4}-\d\d-\d\d[ T][\d:.+]+|(\d+ days? ?)?\d+:\d\d:[\d.]+|\d+ days?"
                     r"|\b\d{13}(-\d+)?|\b0-[1-9]\d*|q_(free|held)_\d+|\\x\w+")
STATES = """
SELECT concat(xlen(s), (SELECT array_agg((id, state, deliveries) ORDER BY id, state)
                        FROM xinfo_groups(s) g, xjobs(s, g.name) WHERE g.name = 'g'))
FROM unnest(%s::text[]) s"""


def observers():
    """The calls that name the stream.  A blocking read also appears in its non-blocking form."""
    calls = {}
    for name, call in CALLS.items():
        sql = re.sub(r"(?<= ):(\w+)", lambda m: f"'{ARGUMENTS.get(m[1], '3-0')}'", call.sql)
        if not STREAM.search(sql):
            continue
        if name in READS and ", block => '1 hour'" in sql:
            calls[f"{name}.block"] = sql.replace("'1 hour'", "'1 ms'")
        sql = sql.replace(", block => '1 hour'", "")
        calls[name] = sql[:-1] + ", timeout => '1 ms')" if name.startswith("xwait") else sql
    copied = "SELECT * FROM xpending('q.copy', 'g')"
    return calls | {
        # These two would show the held commit itself.
        "xinfo_groups": f"{calls['xinfo_groups']} WHERE name <> 'side'",
        "xinfo_stream_full": """SELECT g FROM xinfo_stream_full('q', 1) info,
            jsonb_array_elements(info -> 'groups') g WHERE g ->> 'name' <> 'side'""",
        "xreadgroup.many": "SELECT * FROM xreadgroup('q', 'g', 'e', count => 10)",
        "xreadgroup.after_ack": f"SELECT FROM xack('q', 'g', '2-0'); {calls['xreadgroup']}",
        "xclaim.force": "SELECT * FROM xclaim('q', 'g', 'e', '0', '4-0', force => true)",
        "xcopy.pending": f"SELECT xcopy('q', 'q.copy'); {copied}",
        "xexport.pending": f"SELECT ximport('q.copy', xexport('q')); {copied}",
        "xgrant.use": "SET LOCAL ROLE pg_monitor; SELECT xlen('q')",
    }


def is_allowed(group, name, expected, got):
    allowed = ALLOWED | (ALLOWED_WITH_DELETE_ACKED if group == "delete_acked" else {})
    if name in READS:
        return "error" not in got and (got != "" or expected == "") and not got.startswith("0|")
    return name in " ".join(allowed.values()).split()


def connect():
    return psycopg.connect(sys.argv[1], autocommit=True, prepare_threshold=None,
                           options="-c search_path=public,stream -c client_min_messages=error")


def answer(conn):
    rows = []
    while (r := conn.pgconn.get_result()) is not None:
        if r.status == pq.ExecStatus.FATAL_ERROR:
            rows.append("error " + r.error_field(pq.DiagnosticField.SQLSTATE).decode())
        rows += ["|".join((r.get_value(i, k) or b"").decode() for k in range(r.nfields))
                 for i in range(r.ntuples)]
    if conn.pgconn.transaction_status != pq.TransactionStatus.IDLE:
        conn.pgconn.exec_(b"ROLLBACK")
    return VARYING.sub("*", "; ".join(rows))


class Search:
    def __init__(self):
        self.main, self.holder = connect(), connect()
        self.main.execute(f"{SCHEMA}; RESET ROLE")
        self.calls = observers()
        self.sessions = {name: connect() for name in self.calls}
        self.streams = {side: {name: f"q_{side}_{n}" for n, name in enumerate(self.calls)}
                        for side in ("free", "held")}
        for streams in self.streams.values():
            for stream in (streams[name] for name in streams if name.startswith("table.")):
                self.main.execute(
                    f"CREATE FOREIGN TABLE {stream}(id streamid, k text) SERVER stream")
        self.holder.execute("SET stream.test_point = 'pause:xact-journaled'")

    def on_each(self, calls, streams):
        self.main.execute(f"SELECT {calls.replace('@', 's')} FROM unnest(%s::text[]) s", [streams])

    def settle(self, sessions):
        """Returns the sessions that wait for a lock, once the others have answered."""
        while True:
            for conn in sessions:
                conn.pgconn.consume_input()
            sessions = [conn for conn in sessions if conn.pgconn.is_busy()]
            if not sessions:
                return []
            if not select.select([conn.fileno() for conn in sessions], [], [], 0.01)[0]:
                blocked = self.main.execute("SELECT pid FROM pg_locks WHERE NOT granted").fetchall()
                if all((conn.info.backend_pid,) in blocked for conn in sessions):
                    return sessions

    def observe(self, side, names):
        for name in names:
            sql = STREAM.sub(self.streams[side][name], self.calls[name])
            self.sessions[name].pgconn.send_query(sql.encode())

    def results(self, side, names):
        """Each call's answer, and the state of its stream afterwards."""
        answers = [answer(self.sessions[name]) for name in names]
        states = self.main.execute(STATES, [[self.streams[side][name] for name in names]])
        return [(got, VARYING.sub("*", state)) for got, (state,) in zip(answers, states)]

    def set_up(self, group, streams):
        spare = group.endswith(".spare")
        self.main.execute("SELECT xdrop(stream) FROM streams")
        for step in SETUP:
            self.on_each(step.format(options=json.dumps(QUEUE | GROUPS[group]), spare="d" * spare),
                         streams)
        states = self.main.execute("SELECT string_agg(left(state, 1), '' ORDER BY id) "
                                   "FROM xjobs(%s::text, 'g')", streams[:1]).fetchone()[0]
        assert states == "drwww" + "w" * spare, states

    def run(self, group, action, names):
        """Yields a verdict for each call."""
        free, held = ([self.streams[side][name] for name in names] for side in self.streams)
        *before, last = ACTIONS[action]
        self.set_up(group, free + held)
        for step in before:
            self.on_each(step, free + held)
        self.on_each(HELD, free)
        self.on_each(last, free)
        self.observe("free", names)
        expected = self.results("free", names)

        self.main.execute("SELECT pg_advisory_lock(0)")
        self.holder.pgconn.send_query(f"""SELECT {HELD.replace("@", "s")}
            FROM unnest('{{{",".join(held)}}}'::text[]) s""".encode())
        assert self.settle([self.holder])
        try:
            self.main.execute("SET lock_timeout = '1ms'")
            self.on_each(last, held)
            self.main.execute("RESET lock_timeout")
            self.observe("held", names)
            waited = self.settle([self.sessions[name] for name in names])
        except psycopg.errors.LockNotAvailable:
            yield "action waits"
            return
        finally:
            self.main.execute("RESET lock_timeout; SELECT pg_advisory_unlock(0)")
            assert "error" not in answer(self.holder)
        for name, right, got in zip(names, expected, self.results("held", names)):
            if got == right:
                yield "waited" if self.sessions[name] in waited else "equal"
            elif is_allowed(group, name, right[0], got[0]):
                yield "allowed"
            else:
                print(f"{action} in {group}, then {name}: {got}, not {right}", flush=True)
                yield "stale"


def main():
    search, counts, seed = Search(), Counter(stale=0), sys.argv[2]
    reads = [name for name in READS if name in search.calls]
    for a, action in enumerate(ACTIONS):
        for g, group in enumerate(GROUPS):
            chosen = seed == "all" or (a + int(seed)) % len(GROUPS) == g
            counts.update(search.run(group, action, list(search.calls) if chosen else reads))
    print(", ".join(f"{n} {verdict}" for verdict, n in counts.items()))
    return counts["stale"] > 0


if __name__ == "__main__":
    sys.exit(main())
