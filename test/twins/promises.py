"""Steps whose right answer is known, so that they also find a fault that all twins share.

They use a stream of their own, and return only a wrong answer.
"""
import random

from plan import History, Plan, Step

SCHEMA = """
CREATE FUNCTION outcome(query text, OUT result text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE query INTO result;
EXCEPTION WHEN OTHERS THEN
    result = SQLSTATE;
END $$;
"""

MESSAGE = """'{"n": 1.50, "zip": "10115", "paid": false, "coupon": null, "to": {"x": [1]}}'"""

# Five entries of one millisecond in three nodes, and a delayed one.  A job is dead in two groups.
FILL = f"""SELECT xdeclare('@-known', '{{"node_max_entries": 2}}');
    SELECT xadd('@-known', to_timestamp(1000), f) FROM unnest(ARRAY[{MESSAGE}, {MESSAGE},
        {MESSAGE}::jsonb, {MESSAGE}::json, pack_json({MESSAGE}::jsonb)]::streamfields[]) f;
    SELECT xschedule('@-known', {MESSAGE}, now() + '30 days', 'key') IS NULL;
    SELECT xgroup_declare('@-twice', grp) FROM unnest(ARRAY['g', 'h']) grp;
    SELECT xadd('@-twice', fields('n', 1), '1-0');
    SELECT xnack('@-twice', grp, 'FATAL', id)
    FROM unnest(ARRAY['g', 'h']) grp, xreadgroup('@-twice', grp, 'w')"""

# A job whose entry is gone has a dead letter in two groups.
BURY = """SELECT xgroup_declare('@-gone', grp, '{"max_deliveries": 1, "dead_letter": "@-letters"}')
    FROM unnest(ARRAY['g', 'h']) grp;
    SELECT xadd('@-gone', fields('n', 1), '1-0');
    SELECT xnack('@-gone', grp, 'FATAL', id)
    FROM unnest(ARRAY['g', 'h']) grp, xreadgroup('@-gone', grp, 'w');
    SELECT xreclaim('@-gone', grp) FROM unnest(ARRAY['g', 'h']) grp;
    SELECT xdel('@-gone', '1-0')"""

# Each query with its result or SQLSTATE, in the order in which they run.
PROMISES = [
    ("SELECT xadd('@-known', now() + '2 min', fields('n', 1))", '22023'),
    ("""SELECT xdeclare('@-known', '{"maxage": "100 years"}'),
        xadd('@-known', fields('n', 1), '9000000000000-0')""", '22023'),
    ("WITH unread AS (SELECT xadd('@-known', fields('n', 1))) SELECT 1", '0A000'),
    ("INSERT INTO streams (stream, maxlen) VALUES ('@-limited', 1) RETURNING 1", '0A000'),
    ('CREATE FOREIGN TABLE pg_temp.@ (n int) SERVER stream', '42710'),
    ("SELECT count(*) FROM xread('@-known', to_timestamp(1000))", '5'),
    ("SELECT count(*) FROM xread('@-known', '(' || to_timestamp(1000))", '0'),
    ("SELECT xreplace('@-twice', 'g', '1-0', fields('n', 2), all_groups => true) > '1-0'", 'true'),
    ("SELECT string_agg(state, ' ') FROM xjobs('@-twice', 'h')", 'waiting'),
    ("SELECT xredrive('@-gone', 'g', all_groups => true)", '1'),
    ("SELECT string_agg(state, ' ') FROM xjobs('@-gone', 'h')", 'waiting'),
    ("SELECT xcopy('@-known', '@-copied')", 'true'),
    (f"""SELECT count(*) FROM xrange('@-copied')
        WHERE fields::jsonb = {MESSAGE} AND to_jsonb(fields) = {MESSAGE}""", '5'),
    (f"""SELECT count(*) FROM delayed WHERE stream = '@-copied' AND dedup_key = 'key'
        AND due > now() + '20 days' AND fields::jsonb = {MESSAGE}""", '1')]


def promise_steps(seed: str, plan: Plan) -> History:
    """The checks follow a pause, in which a twin has moved the entries."""
    epoch = random.Random(f'promises {seed}').randrange(len(plan))
    return [Step(epoch, '-', 'known', FILL), Step(epoch, '-', 'known', BURY)] + [
        Step(epoch + 1, '-', 'wrong',
             f"SELECT * FROM outcome($q${query}$q$) WHERE result IS DISTINCT FROM '{result}'")
        for query, result in PROMISES]
