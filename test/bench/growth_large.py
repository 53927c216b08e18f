"""The calls that take a range, a count or a list, with an argument that grows with the data.

n() is the count, and chosen() the list.  The names end in ".large".
"""

from small_calls import LATER, Call, Run, select

COUNT = 300             # for the smaller size

# The dimensions in which they run.  In the others, each entry may cost more on more data.
DIMENSIONS = """finished waiting nodes gaps pending retrying delayed dead tombstones tenants
    snapshot_age own_read own_nacked own_deleted""".split()

SCHEMA = """
CREATE FUNCTION n() RETURNS int IMMUTABLE RETURN {count};
CREATE TABLE chosen(ids streamid[]);
INSERT INTO chosen VALUES (NULL);
CREATE FUNCTION chosen() RETURNS streamid[] STABLE RETURN (SELECT ids FROM chosen);
CREATE FUNCTION payloads() RETURNS streamfields[] RETURN array_fill(payload(), ARRAY[n()]);
"""


def large(calls: dict[str, Call]) -> dict[str, Call]:
    return {f"{name}.large": call for name, call in calls.items()}


def choose(source: str) -> str:
    return f"UPDATE chosen SET ids = array(SELECT id FROM {source})"


def committed(*statements: str) -> str:
    return "".join(f"BEGIN; {statement}; COMMIT;" for statement in statements)


# These leave the queue as it is.
RANGES = select("""
    xrange('q', :second, count => n())
    xrevrange('q', (SELECT min(id) FROM xrevrange('q', count => 400)), count => n())
    xread('q', :oldest, n())
    xread_many(ARRAY['q'], ARRAY['0'::streampos], n())
    xread_bounded(ARRAY['q'], ARRAY['0'::streampos], n())
    xcount('q', (SELECT max(id) FROM xrange('q', count => 9)), :waiting)
    xpending('q', 'g', count => n())
    xjobs('q', 'g', count => n())
    xgroup_keys('q', 'g', n())
    xinfo_stream_full('q', n())""")
for state in "waiting", "active", "retrying", "delayed", "dead":
    RANGES |= select(f"xjobs_range('q', 'g', '{state}', count => n()) -- {state}")
RANGES |= select("xgroup_create('q', 'new', :second)", after="SELECT xgroup_destroy('q', 'new')")
RANGES |= select("xgroup_setid('q', 'new', :second)",
                 "SELECT xgroup_create('q', 'new')", "SELECT xgroup_destroy('q', 'new')")
RANGES |= select("""
    xtrim('q', 10, refs => 'DELREF')
    xtrim('q', 10) -- spares
    xtrim('q', 10, approx => true, refs => 'DELREF') -- approx
    xtrim('q', minid => :waiting, refs => 'DELREF') -- minid
    xtrim('q', minid => :waiting, refs => 'ACKED') -- acked
    xtrim('q', 10, refs => 'ACKED') -- acked_maxlen
    xadd('q', payload(), maxlen => 10, refs => 'DELREF')""", form="BEGIN; {}; ROLLBACK")
RANGES = large(RANGES | {
    "table.select": Call("SELECT * FROM q WHERE id > :second ORDER BY id DESC LIMIT 1"),
    "table.count": Call("SELECT count(*) FROM q WHERE id > :second"),
    "table.trim": Call("BEGIN; DELETE FROM q WHERE id <= :waiting; ROLLBACK"),
    # The settings make a small stream take the paths of a large one.
    "table.analyze": Call("BEGIN; SET LOCAL default_statistics_target = 1; ANALYZE q; ROLLBACK"),
    "table.parallel": Call("""BEGIN; SET LOCAL max_parallel_workers_per_gather = 2;
        SET LOCAL parallel_setup_cost = 0; SET LOCAL parallel_tuple_cost = 0;
        SET LOCAL min_parallel_table_scan_size = 0; SET LOCAL parallel_leader_participation = off;
        SET LOCAL stream.test_point = 'no-columns'; SELECT sum(k) FROM q; ROLLBACK""")})

WAITING = committed(choose("xadd_many('q', payloads()) id"))
ACTIVE = WAITING + committed(choose("xreadgroup('q', 'g', 'c', count => n())"))
FATAL = ACTIVE + committed("SELECT xnack('q', 'g', 'FATAL', chosen())")
DEAD = FATAL + committed("SELECT xreclaim('q', 'g', count => n())")
FINISH = "SELECT xack('q', 'g', array(SELECT id FROM xpending('q', 'g', consumer => 'c')))"

# These replace many of its jobs.
LISTS = select("""
    xreadgroup('q', 'g', 'c', count => n())
    xreadgroup_many(ARRAY['q'], 'g', 'c', count => n())
    xreadgroup_bounded(ARRAY['q'], 'g', 'c', count => n())
    xconsume('q', 'g', 'c', n())
    xtake('q', 'g', 'c', n())
    xtake_text('q', 'g', 'c', n(), NULL, false, false, NULL)
    xdel('q', chosen())
    xdelex('q', chosen(), 'KEEPREF')
    xcancel('q', 'g', chosen())
    xrun('q', 'g', chosen())""", WAITING, FINISH)
LISTS |= select("""
    xack('q', 'g', chosen())
    xack_owned('q', 'g', 'c', chosen())
    xackdel('q', 'g', chosen(), refs => 'DELREF')
    xextend('q', 'g', 'c', chosen())
    xclaim('q', 'g', 'c', '0', chosen())
    xautoclaim('q', 'g', 'c', '0', (chosen())[1], n())
    xreadgroup('q', 'g', 'c', '0', count => n()) -- history""", ACTIVE, FINISH)
LISTS |= select("""
    xnack('q', 'g', 'FAIL', chosen(), reason => 'failed')
    xnack_owned('q', 'g', 'c', 'FAIL', chosen())""", ACTIVE, "SELECT xack('q', 'g', chosen())")
LISTS |= select("xreclaim('q', 'g', count => n())", FATAL)
LISTS |= select("""
    xdiscard('q', 'g', chosen())
    xreplay('q', 'g', (chosen())[1], (chosen())[n()])
    xredrive('q', 'g', chosen())""", DEAD)
LISTS |= select(f"""
    xadd_many('q', payloads())
    xadd_json_many('q', to_json(array_fill(1, ARRAY[n()]))::text)
    xadd_text('q', to_json(array_fill(1, ARRAY[n()]))::text, 'in 1 day', NULL, 'many')
    xschedule_many('q', payloads(), {LATER})""")
LISTS = large(LISTS | {
    "table.insert": Call("INSERT INTO q(k) SELECT 5 FROM generate_series(1, n())"),
    "table.delete": Call("DELETE FROM q WHERE id = ANY (chosen())", WAITING)})

ROUTINES = """
SELECT string_agg(proname, ' ') FROM pg_proc
WHERE pronamespace = 'stream'::regnamespace AND proname !~ '_(rows|0_1)$'
    AND proargnames[1] IN ('key', 'keys')
    AND proargnames[:pronargs] && '{count, start, minid, ids, entries, messages}'"""


def require_large_calls(run: Run) -> None:
    if missing := set(run(ROUTINES).split()) - {name.partition(".")[0] for name in RANGES | LISTS}:
        raise SystemExit(f"growth_large.py needs a call for {sorted(missing)}")
