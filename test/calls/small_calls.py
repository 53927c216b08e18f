"""Every routine and view with a small argument, for the growth benchmark and the overlap test.

The calls use group g of the queue q, and can be repeated in any order.
"""

import re
from contextlib import contextmanager
from typing import Callable, Iterator, NamedTuple

from psycopg import pq

Run = Callable[[str], str]      # executes SQL, and returns first_value of the last statement

SCHEMA = """
CREATE EXTENSION stream;
GRANT INSERT ON streams TO app;
GRANT EXECUTE ON ALL ROUTINES IN SCHEMA stream TO app;
GRANT USAGE ON FOREIGN SERVER stream TO app;
GRANT CREATE ON SCHEMA public TO app;
SET ROLE app;
CREATE FOREIGN TABLE q(id streamid, k int) SERVER stream;
CREATE TABLE captured(k int);
CREATE TRIGGER capture AFTER INSERT ON captured FOR EACH ROW EXECUTE FUNCTION xcapture('q');
CREATE FUNCTION handle(job job) RETURNS void LANGUAGE plpgsql AS 'BEGIN END';
CREATE FUNCTION payload(k int DEFAULT 5) RETURNS streamfields LANGUAGE sql
    RETURN fields('k', k, 'body', repeat('x', 200));
SELECT xqueue('q', 'g', '{"retry": "1 day", "backoff": ["1 day"]}'), xadd('small', payload());
"""
ROLE = "CREATE ROLE app LOGIN IN ROLE pg_monitor"

READ = "xreadgroup('q', 'g', 'c', count => 1)"
LATER = "now() + '1 day'"

# A call's :name stands for the result of one of these, which runs before it.
ARGUMENTS = {
    "waiting": "SELECT xadd('q', payload())",
    "active": f"SELECT id FROM {READ}",
    "retrying": f"SELECT id, xnack('q', 'g', 'FAIL', id) FROM {READ}",
    "dead": f"""BEGIN; SELECT set_config('job.id', id::text, false), xnack('q', 'g', 'FATAL', id)
        FROM {READ}; COMMIT; SELECT current_setting('job.id') FROM xreclaim('q', 'g')""",
    "delayed": f"SELECT xschedule('q', payload(), {LATER})",
    "finished": "SELECT id FROM xconsume('q', 'g', 'c', 1)",
    "oldest": "SELECT id FROM xrange('q', count => 1)",
    "second": "SELECT max(id) FROM xrange('q', count => 2)",
    "length": "SELECT xlen('q') - 1",
    "unique": "SELECT gen_random_uuid()",
}


class Call(NamedTuple):
    sql: str
    before: str = ""
    after: str = ""


def select(calls: str, before: str = "", after: str = "", form: str = "{}") -> dict[str, Call]:
    """Each line calls a function.  It is named after that, and after the variant in its comment."""
    named = {}
    for line in calls.strip().splitlines():
        call, _, variant = map(str.strip, line.partition("--"))
        name = call.partition("(")[0] + (variant and f".{variant}")
        named[name] = Call(form.format(f"SELECT * FROM {call}"), before, after)
    return named


def options(members: str) -> str:
    return f"SELECT xgroup_declare('q', 'g', '{{{members}}}')"


CALLS = select(f"""
    xadd('q', payload())
    xadd('q', payload(), maxlen => :length, refs => 'DELREF') -- maxlen
    xadd('q', payload(), producer => 'p', iid => :unique) -- iid
    xadd('q', payload(), delay => '1 day') -- delay
    xadd_many('q', ARRAY[payload(), payload()])
    xadd_json('q', jsonb_build_object('k', 5))
    xadd_json_many('q', '[1, 2]')
    xadd_once('q', payload(), :unique)
    xadd_text('q', '[1]')
    xadd_text('q', '[1]', 'in 1 day', NULL, 'many') -- many
    xschedule('q', payload(), {LATER}, :unique)
    xschedule_many('q', ARRAY[payload()], {LATER})
    xcoalesce('q', payload(), 'key', {LATER})
    xrange('q', :oldest, count => 1)
    xrevrange('q', count => 1)
    xread('q', :oldest, 1, block => '1 hour')
    xread_many(ARRAY['q'], ARRAY['0'::streampos], 1)
    xread_bounded(ARRAY['q'], ARRAY['0'::streampos], maxsize => 1)
    xlen('q')
    xcount('q', :waiting)
    xcount('q', :second) -- most
    xtail('q')
    xexists('q')
    xlisten('q')
    xunlisten('q')
    xdel('q', :oldest)
    xdelex('q', :finished, 'ACKED')
    xtrim('q', :length, refs => 'DELREF')
    xtrim('q', minid => :second, refs => 'DELREF') -- minid
    xtrim('q', minid => :second, refs => 'ACKED') -- acked
    xqueue('q', 'g')
    xconsume('q', 'g', 'c', 1, block => '1 hour')
    xack('q', 'g', :active)
    xack_owned('q', 'g', 'c', :active)
    xackdel('q', 'g', :active, refs => 'DELREF')
    xnack('q', 'g', 'FAIL', :active, reason => 'failed')
    xnack_owned('q', 'g', 'c', 'FAIL', :active)
    xfail('q', 'g', 'c', :active, 'failed')
    xpending('q', 'g', count => 1)
    xpending('q', 'g', count => 1, consumer => 'c') -- consumer
    xpending_summary('q', 'g')
    xjob('q', :waiting)
    xjob('q', :finished) -- finished
    xjobs('q', 'g', count => 1)
    xfailures('q', 'g', :retrying)
    xgroup_keys('q', 'g', 1)
    xreclaim('q', 'g', count => 1)
    xreclaim_all()
    xredrive('q', 'g', :dead)
    xreplay('q', 'g', :finished) -- ids
    xdiscard('q', 'g', :dead)
    xjoin('q', 'g', 'c')
    xwake('q', 'g', 1)
    xinfo_groups('q')
    xinfo_consumers('q', 'g')
    xinfo_stream('q')
    xinfo_stream_full('q', 1)
    xexpire('q', '1 day')
    xexpireat('q', {LATER})
    xttl('q')
    xpersist('q')
    xexport('q')
    xdump('q')
    xcheck('q')
    xcheck() -- all
    xgrant('q', 'SELECT', '-')
    xrevoke('q', 'SELECT', '-')
    xowner('q', 'app')
    xgrant_default('SELECT', '-')
    xrevoke_default('SELECT', '-')
    keep_limits()
    write_mark()
    last_change()""")
for state in "waiting", "retrying", "delayed", "dead":
    CALLS |= select(f"""
        xjobs_range('q', 'g', '{state}', count => 1) -- {state}
        xcancel('q', 'g', :{state}, all_groups => {state == "delayed"}) -- {state}
        xrun('q', 'g', :{state}, all_groups => {state == "delayed"}) -- {state}
        xreplace('q', 'g', :{state}, payload(), all_groups => {state == "delayed"}) -- {state}""")
CALLS |= select("""
    xskip('q', 'g', :waiting) -- waiting
    xskip('q', 'g', :retrying) -- retrying
    xreadgroup('q', 'g', 'c', count => 1, block => '1 hour')
    xreadgroup('q', 'g', 'c', '0', count => 1) -- history
    xreadgroup('q', 'g', 'c', count => 1, claim => '1 hour') -- claim
    xreadgroup_many(ARRAY['q'], 'g', 'c', count => 1)
    xreadgroup_bounded(ARRAY['q'], 'g', 'c', maxsize => 1)
    xtake('q', 'g', 'c', 1)
    xtake_text('q', 'g', 'c', 1, NULL, false, true, :active)
    xextend('q', 'g', 'c', :active)
    xclaim('q', 'g', 'c', '0', :active)
    xautoclaim('q', 'g', 'c', '1 hour', count => 1)
    xjobs_range('q', 'g', 'active', count => 1) -- active
    lacks_token('q', 'g', :active)
    held_for('q', 'g', :active)""",
                after="SELECT xack('q', 'g', id) FROM xpending('q', 'g', consumer => 'c')")
CALLS |= select("""
    xgroup_createconsumer('q', 'g', :unique)
    xleave('q', 'g', 'leaver')
    xgroup_delconsumer('q', 'g', 'leaver')""", "SELECT xgroup_createconsumer('q', 'g', 'leaver')")
CALLS |= select("""
    xpause('q', 'g', 'c', :active, '1 hour')
    xgroup_declare('q', 'g', '{"retry": "2 days"}')
    xgroup_declare('q', 'g', '{"paused": true}')      -- paused
    xgroup_declare('q', 'g', '{"consumer_ttl": "2 hours"}')  -- consumer_ttl""",
                after=options('"paused": false, "retry": "1 day", "consumer_ttl": "1 hour"'))
CALLS |= select("""xdeclare('q', '{"maxage": "8 days"}')""",
                after="""SELECT xdeclare('q', '{"maxage": "7 days"}')""")
CALLS |= select("""
    xdeclare('new')     -- new
    ximport('new', xexport('small'))
    xrestore('new', xdump('small'))""", after="SELECT xdrop('new')")
CALLS |= select("xgroup_create('q', 'new', '$')", after="SELECT xgroup_destroy('q', 'new')")
CALLS |= select("""
    xgroup_setid('q', 'new', '$')
    xgroup_destroy('q', 'new')""",
                "SELECT xgroup_create('q', 'new')", "SELECT xgroup_destroy('q', 'new')")
CALLS |= select("xhandle('q', 'g', 'handle')", after="SELECT xhandle('q', 'g', NULL)")
CALLS |= select("add_due()", "SELECT xschedule('q', payload(), now())")
CALLS |= select(f"""
    xcopy('q', 'new')
    xrename('q', 'new')
    xsetid('q', streamid({LATER}))
    xdrop('q')""", form="BEGIN; {}; ROLLBACK")
CALLS |= {
    "table.select": Call("SELECT * FROM q WHERE id = :waiting"),
    "table.insert": Call("INSERT INTO q(k) VALUES (5)"),
    "table.delete": Call("DELETE FROM q WHERE id = :waiting"),
    "table.trim": Call("DELETE FROM q WHERE id <= :oldest"),
    "xreplay": Call("SELECT xreplay('q', 'g', id, id) FROM (SELECT :finished::streamid AS id) job"),
    "append": Call("INSERT INTO append(key, fields) VALUES ('q', payload())"),
    "xcapture": Call("INSERT INTO captured VALUES (5)"),
    "xwait": Call("CALL xwait('q', '0')"),
    "xwaitgroup": Call("CALL xwaitgroup('q', 'g')"),
    "xwaitgroup_many": Call("CALL xwaitgroup_many('{q}', '{g}')"),
    "work": Call("CALL work('q', 'g', 'handle')", options('"rate": 1, "rate_period": "1 hour"'),
                 options('"rate": null, "rate_period": null')),
    "upkeep": Call("CALL upkeep()"),
}
# These leave nothing to replay.
CHECKPOINTS = {
    "fold": Call("CALL fold()"),
    "compact": Call("CALL compact('q')", "SELECT xdel('q', id) FROM xrevrange('q', count => 1)"),
    "erase": Call("CALL erase('q', '{k}', '-1')", "SELECT xadd('q', payload(-1))"),
}

LEFT_OUT = {
    "uses no stream": "fatal retry snooze undo_settings table_validator",
    "runs once, while nobody may write": "fence unfence follow promote force_promote",
    "is xtake_text with consume, which needs the libraries' commit": "xtake_one",
    "only the Redis port can call it": "redis_serve",
}

# Without callbacks, functions of values alone, and the rows of views.
ROUTINES = """
SELECT string_agg(proname, ' ') FROM pg_proc p
WHERE pronamespace = 'stream'::regnamespace AND proname !~ '_rows$'
    AND (provolatile = 'v' OR provolatile = 's' AND 'key' = ANY (proargnames))
    AND prorettype <> ALL ('{trigger, internal, fdw_handler}'::regtype[])
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_rewrite'::regclass
                    AND (refclassid, refobjid) = (p.tableoid, p.oid))"""
VIEWS = """SELECT string_agg(DISTINCT relname, ' ') FROM pg_class c, pg_attribute
WHERE attrelid = c.oid AND relnamespace = 'stream'::regnamespace AND relkind = 'v'"""


def all_calls(run: Run) -> dict[str, Call]:
    """Adds each view, whole and for q alone.  Fails if a routine has neither call nor reason."""
    calls = {}
    for view in run(VIEWS).split():
        calls[f"view.{view}"] = Call(f"SELECT count(v.*) FROM stream.{view} v")
    for view in run(f"{VIEWS} AND attname = 'stream'").split():
        calls[f"view.{view}.q"] = Call(f"SELECT * FROM stream.{view} WHERE stream = 'q' LIMIT 1")
    calls |= CALLS | CHECKPOINTS        # the last ones tidy up what the others are to meet
    uncalled = set(run(ROUTINES).split()) - {name.partition(".")[0] for name in calls}
    if wrong := uncalled ^ set(" ".join(LEFT_OUT.values()).split()):
        raise SystemExit(f"small_calls.py needs either a call or a reason for {sorted(wrong)}")
    return calls


@contextmanager
def prepared(call: Call, run: Run) -> Iterator[str]:
    """Yields the call's SQL with its arguments, and cleans up after it."""
    if call.before:
        run(call.before)
    yield re.sub(r"(?<= ):(\w+)", lambda name: f"'{run(ARGUMENTS[name[1]])}'", call.sql)
    if call.after:
        run(call.after)


class Failed(Exception):
    """A statement has raised an error, or has not ended."""


def first_value(result: pq.abc.PGresult) -> str:
    if result.status == pq.ExecStatus.FATAL_ERROR:
        raise Failed(result.error_message.decode())
    return bytes(result.ntuples and result.get_value(0, 0) or b"").decode()
