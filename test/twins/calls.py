"""The calls of which histories are made.  Each function returns SQL that is valid in any state.

Any change here changes the histories of all seeds, so keep a finding as an SQL test.
"""
import json
from typing import Callable, NamedTuple

from arguments import UUID, Arguments

Writer = Callable[[Arguments], str]


class Call(NamedTuple):
    write: Writer
    kind: str
    weight: float
    lossy: bool     # may remove or skip unfinished jobs


CALLS: dict[str, Call] = {}
ENTRY = "id, fields->>'n' AS n, hashtext(fields::text) AS hash"


def call(kind: str, weight: float, lossy: bool = False) -> Callable[[Writer], Writer]:
    def register(write: Writer) -> Writer:
        CALLS[write.__name__] = Call(write, kind, weight, lossy)
        return write
    return register


# --- appending ---

def recorded(a: Arguments, select: str) -> str:
    """In a safe history, the table "added" has the committed jobs."""
    return f"INSERT INTO added SELECT '@', * FROM ({select}) a RETURNING id" if a.safe else select


def series(a: Arguments, n: int, pad: int = 0) -> str:
    for _ in range(n):
        a.next_id()
    a.serial += n
    rows = f'generate_series({a.serial - n + 1}, {a.serial}) n'
    fields = a.fields('n', pad)
    add = a.pick(f"xadd('@', {fields})", f"xadd_many('@', array_agg({fields}))")
    return recorded(a, f'SELECT {add} FROM {rows}')


@call('append', 4)
def xadd_several(a: Arguments) -> str:
    return series(a, a.count() + a.pick(1, 5))


@call('append', 8)
def xadd(a: Arguments) -> str:
    explicit = a.maybe()
    new = a.next_id(explicit)
    return recorded(a, f"SELECT xadd('@', {a.fields()}{f', {new}' * explicit})")


@call('append', 2)
def bulk(a: Arguments) -> str:
    """Enough bytes for a large transaction: just over one of the two values of STREAM_BYTES."""
    n = a.pick(3, 3, 10, 30)
    return series(a, n, a.pick(66000, 2100) // n)


@call('append', 2)
def xadd_json(a: Arguments) -> str:
    a.next_id()
    message = json.dumps({'n': a.serial, 'k': a.pick(0, 1, 2, '2'), 'to': {'x': [a.pick(1, 2)]}})
    cast = ('', '::json', '::jsonb')[a.serial % 3]
    single = ('xadd_json', 'xadd')[a.serial % 2]
    one = f"{single}('@', '{message}'{cast})"
    if a.serial % 5 == 0:
        one = f"coalesce(xadd_text('@', '{message}')::streamid, {one})"
    many = f"xadd_json_many('@', '[{message}]'{cast})"
    if a.serial % 5 == 0:
        many = f"coalesce(xadd_text('@', '[{message}]', NULL, NULL, 'many')::streamid, {one})"
    return recorded(a, a.pick(f"SELECT {one}", f"SELECT {many}"))


@call('append', 3)
def xadd_trimming(a: Arguments) -> str:
    return recorded(a, f"SELECT xadd('@', {a.fields()}, {a.next_id(True)}, {a.limit()}"
                       f"{a.options(0.1, approx='true')})")


@call('append', 2)
def xadd_keyed(a: Arguments) -> str:
    a.next_id()
    key = f"'key{a.pick(1, 2, 3, 4)}'"
    at = ('', '', ", now() + '2 s'")[a.serial % 3]

    # The ids of delayed entries depend on the other histories.
    once = "SELECT nullif(split_part(id::text, '-', 1), '0') FROM %s id" if at else 'SELECT %s'
    return a.pick(f"SELECT xadd('@', {a.fields()}, producer => 'p', iid => {key})",
                  once % f"xadd_once('@', {a.fields()}, {key}{at})")


@call('append', 1)
def xschedule(a: Arguments) -> str:
    fields, at = a.fields(), f"now() + '{a.pick(0, 2, 8)} s'"
    coalesced = f"xcoalesce('@', {fields}, 'd', {at})"
    if a.serial % 2:
        coalesced = f"xadd_text('@', {fields}::jsonb::text, ({at})::text, 'd', 'coalesce')"
    return 'SELECT id IS NULL FROM %s id' % a.pick(
        f"xschedule('@', {fields}, {at}{a.options(dedup_key=repr('d'))})",
        f"xschedule_many('@', ARRAY[{fields}, {a.fields()}], {at})",
        f"xadd_json('@', {fields}::jsonb, delay => {at} - now())",
        coalesced)


@call('append', 1)
def insert(a: Arguments) -> str:
    a.next_id()
    table = ('@', 'captured_@')[a.serial % 2]
    return a.pick(f"INSERT INTO {table}(n, k) VALUES ({a.serial}, '1') RETURNING id",
                  f"INSERT INTO append(key, fields) VALUES ('@', {a.fields()})")


# --- delivering ---

@call('deliver', 8)
def xreadgroup(a: Arguments) -> str:
    how = a.pick(*[a.claim()] * 6, ', noack => true', ", pos => '0'")
    return (f'SELECT {ENTRY}, idle, deliveries FROM xreadgroup({a.worker()}, '
            f'count => {a.count()}{how})')


@call('deliver', 1)
def xreadgroup_many(a: Arguments) -> str:
    worker = a.worker().replace('@', '{@}')
    return f'SELECT {ENTRY}, deliveries FROM ' + a.pick(
        f'xreadgroup_many({worker}, maxcount => {a.count()})',
        f'xreadgroup_bounded({worker}, maxsize => {10 * a.count()})')


@call('deliver', 8)
def xconsume(a: Arguments) -> str:
    count = a.pick('', *[f', {a.count()}'] * 3)
    return f'SELECT {ENTRY}, deliveries FROM xconsume({a.worker()}{count}{a.claim()})'


@call('deliver', 1)
def xconsume_part(a: Arguments) -> str:
    where = '' if a.safe else "WHERE fields->>'k' <> '1'"
    return f'SELECT id FROM xconsume({a.worker()}, {a.count() + 2}) {where} LIMIT 2'


@call('deliver', 4)
def xtake(a: Arguments) -> str:
    return (f'SELECT {ENTRY}, deliveries, more, suspect, alone FROM xtake({a.worker()}, '
            f"{a.count()}{a.options(consume='true', suspects=a.pick(0, 1, 9))})")


@call('deliver', 2)
def xtake_text(a: Arguments) -> str:
    """It does not consume, since the history would have to lift its guard."""
    worker = a.worker()
    rest = f"{a.pick('NULL', 'NULL', 0, 1, 9)}, false, {a.pick('true', 'false')}"
    done = a.pick('NULL', a.id(), f'(SELECT array_agg(id)::text FROM xpending({a.queue()}))')
    return (r"SELECT left(r, 5), regexp_replace(r, '^[^\x1e]*| \{[^\x1e]*', '', 'g'), "
            r"hashtext(substring(r FROM '\x1e.*')) "
            f'FROM xtake_text({worker}, {a.count()}, {rest}, {done}) r')


@call('deliver', 4)
def read_and_fail(a: Arguments) -> str:
    return (f"SELECT id, xnack({a.queue()}, '{a.pick('FAIL', 'FATAL')}', id) FROM "
            f"{a.pick('xconsume', 'xreadgroup')}({a.worker()}, count => {a.count()})")


# --- pending jobs ---

@call('settle', 6)
def xack(a: Arguments) -> str:
    return a.with_ids(a.pick(f'xack({a.queue()}, ids)', f'xack_owned({a.worker()}, ids)',
                             f'xackdel({a.queue()}, ids, {a.refs()})'), 'pending')


@call('settle', 4)
def xnack(a: Arguments) -> str:
    mode = a.pick('FAIL', 'FAIL', 'SILENT', 'FATAL')
    more = a.options(delay=a.pick("'0'", "'4 s'"), reason="'why'") + \
        a.options(0.1, force='true', retrycount=a.pick(0, 3))
    return a.with_ids(f"xnack({a.queue()}, '{mode}', ids{more})", 'pending')


@call('settle', 1)
def worker_call(a: Arguments) -> str:
    worker = a.worker()
    return a.with_ids(a.pick(
        f'xextend({worker}, ids)', f"xfail({worker}, ids[1], 'oops')",
        f"xpause({worker}, ids[1], '2 s')", f"xnack_owned({worker}, 'FAIL', ids)"), 'pending')


@call('settle', 2)
def xclaim(a: Arguments) -> str:
    more = a.options(force='true', justid='true', idle="'1 min'", retrycount=1) + \
        a.options(0 if a.safe else 0.15, last_id=a.id())
    return a.with_ids(f'LATERAL (SELECT {ENTRY} FROM xclaim({a.worker()}, '
                      f"'{a.pick(0, 0, 5)} s', ids{more}))", 'pending')


@call('settle', 2)
def xautoclaim(a: Arguments) -> str:
    return (f"SELECT {ENTRY}, deliveries FROM xautoclaim({a.worker()}, '{a.pick(0, 5)} s', "
            f"count => {a.count()}{a.options(justid='true')})")


@call('settle', 2)
def xreclaim(a: Arguments) -> str:
    dead = a.pick('', ", 1, '@-dead'")
    return f"SELECT * FROM xreclaim({a.queue()}, '{a.pick(0, 5)} s'{dead})"


# --- repairs ---

def repair(a: Arguments, function: str, state: str = '', jobs: str = 'ids') -> str:
    everywhere = a.maybe(0.2)
    a.accounts = '*' if everywhere else a.group
    return a.with_ids(f'{function}({a.queue()}, {jobs}, all_groups => {everywhere})', state)


@call('repair', 4)
def xcancel(a: Arguments) -> str:
    return repair(a, 'xcancel')


@call('repair', 2)
def xrun(a: Arguments) -> str:
    return repair(a, 'xrun')


@call('repair', 2)
def xreplace(a: Arguments) -> str:
    a.next_id()
    return repair(a, 'xreplace', 'jobs', f'ids[1], {a.fields()}')


@call('repair', 3)
def xredrive(a: Arguments) -> str:
    ids = a.pick('', '', ", '*'", ', NULL')
    return a.pick(f'SELECT xredrive({a.queue()}{ids})', repair(a, 'xredrive', 'dead'))


@call('repair', 1)
def xreplay(a: Arguments) -> str:
    lo, hi = a.bounds()
    return a.pick(f'SELECT xreplay({a.queue()}, {lo}, {hi})',
                  a.with_ids(f'xreplay({a.queue()}, ids)'))


@call('repair', 1)
def xdiscard(a: Arguments) -> str:
    a.accounts = a.group
    return a.with_ids(f'xdiscard({a.queue()}, ids)', 'dead')


# --- removing ---

@call('delete', 4, lossy=True)
def xdel(a: Arguments) -> str:
    return a.with_ids("xdel('@', ids)")


@call('delete', 2)
def xdelex(a: Arguments) -> str:
    return a.with_ids(f"LATERAL (SELECT result = 1 FROM xdelex('@', ids, {a.refs()}))")


@call('delete', 3, lossy=True)
def delete(a: Arguments) -> str:
    condition = a.pick(f'id < {a.id()}', f'id >= {a.id()}', f'id BETWEEN {a.id()} AND {a.id()}',
                       f"k = '1' AND id > {a.id()}", f'{search(a)} AND id < {a.id()}')
    return f"DELETE FROM @ WHERE {condition}{a.pick('', ' RETURNING id')}"


@call('trim', 1, lossy=True)
def copy_and_remove(a: Arguments) -> str:
    removal = a.pick(f"xtrim('@', {a.limit()})", "xdel('@', ARRAY(TABLE saved))")
    return (f"WITH saved AS (INSERT INTO archive SELECT id FROM xrange('@', count => {a.count()}) "
            f'RETURNING id) SELECT {removal}, ARRAY(TABLE saved) AS saved')


@call('erase', 1, lossy=True)
def erase(a: Arguments) -> str:
    return f"CALL erase('@', '{{k}}', '{a.pick(0, 1, 2)}')"


@call('trim', 5)
def xtrim(a: Arguments) -> str:
    return f"SELECT xtrim('@', {a.limit()})"


@call('trim', 0.5)
def xtrim_approx(a: Arguments) -> str:
    return (f"SELECT xtrim('@', {a.limit()}, approx => true"
            f'{a.options(0.4, trim_limit=a.count())}) >= 0')


@call('trim', 2)
def upkeep(a: Arguments) -> str:
    """Its parts, which unlike the procedure leave other roles' streams alone."""
    return 'SELECT keep_limits(), xreclaim_all()'


@call('trim', 2)
def enforce(a: Arguments) -> str:
    """A retention policy for one moment.  Unlike an append, upkeep trims exactly."""
    option, value = a.pick(('maxlen', str(a.count())), ('maxage', a.pick('"1 s"', '"9 s"')))
    return (f"""SELECT xdeclare('@', '{{"{option}": {value}, "refs": "ACKED"}}'); """
            f"""SELECT keep_limits(); SELECT xdeclare('@', '{{"{option}": null}}'), xlen('@')""")


# --- moving groups ---

def start(a: Arguments) -> str:
    return a.pick(a.position(), a.position(), a.time(), "'0'", "'$'")


@call('move', 1.5, lossy=True)
def xgroup_setid(a: Arguments) -> str:
    return f'SELECT xgroup_setid({a.queue()}, {start(a)})'


@call('move', 0.7, lossy=True)
def new_group(a: Arguments) -> str:
    return f'SELECT xgroup_destroy({a.queue()}), ' + a.pick(
        f"xgroup_create({a.queue()}, {start(a)}{a.options(in_order='false')})",
        f"xgroup_declare({a.queue()}, jsonb_build_object('start', {a.pick(a.time(), a.id())}))")


# --- administration ---

@call('manage', 1)
def stream_option(a: Arguments) -> str:
    chosen = a.pick({'delete_acked': a.maybe(0.8)}, {'delete_acked': True},
                    {'maxlen': a.count() * a.pick(1, 4)}, {'maxage': a.pick('2 s', '20 s')},
                    {'maxbytes': 40 * a.count()}, {'idmp_duration': '5 s'},
                    {'node_max_entries': a.pick(1, 4)},
                    {'refs': 'ACKED' if a.safe else a.pick('DELREF', 'DELREF', None)})
    return f"SELECT xdeclare('@', '{json.dumps(chosen)}')"


@call('manage', 1)
def keyed_batch(a: Arguments) -> str:
    """More keys than the producer remembers.  Most repeat those of an earlier batch."""
    a.next_id()
    keys = f'generate_series({a.pick(1, 4)}, {a.pick(5, 8)}) n'
    return ("""SELECT xdeclare('@', '{"idmp_maxsize": 2, "idmp_duration": "1 day"}'); """
            f"SELECT xadd('@', {a.fields()}, producer => 'p', iid => 'key' || n) FROM {keys}")


@call('manage', 1)
def group_option(a: Arguments) -> str:
    keys = dict.fromkeys(['order_key', 'fair_key', 'priority_key', 'max_active_per_key',
                          'rate_per_key'])
    fair = keys | {'fair_key': 'k'}
    chosen = a.pick(
        {'in_order': False}, {'in_order': False}, {'in_order': a.maybe()},
        keys | {'order_key': 'k'}, keys | {'priority_key': 'k'},
        a.pick(fair, fair | {'order_key': 'k'}, fair | {'max_active_per_key': 1},
               fair | {'order_key': 'n'}, keys | {'order_key': 'k', 'fair_key': 'absent'},
               fair | {'rate_per_key': a.count()}),
        {'max_deliveries': a.pick(1, 2, 3), 'dead_letter': '@-dead'},
        {'max_deliveries': a.pick(1, 2), 'dead_letter': '@-dead'},
        {'max_deliveries': 2}, {'retry': a.pick('2 s', '10 s')}, {'backoff': ['2 s', '7 s']},
        a.pick({'max_active': a.count()}, {'consumer_ttl': '5 s'}, {'rate': a.count()},
               {'paused': a.maybe(0.3)}))
    return f"SELECT xgroup_declare({a.queue()}, '{json.dumps(chosen)}')"


@call('manage', 1)
def consumer(a: Arguments) -> str:
    worker = a.worker()
    other = a.pick('xjoin', 'xleave', 'xgroup_createconsumer')
    return a.pick(f'SELECT xgroup_delconsumer({worker}, {a.maybe()})', f'SELECT {other}({worker})')


@call('manage', 1, lossy=True)
def xsetid(a: Arguments) -> str:
    last = a.pick(a.id(), f"coalesce((SELECT max(id) FROM xrange('@')), {a.id()})")
    return f"SELECT xsetid('@', {last}{a.options(0.8, max_deleted_id=repr('0-1'))})"


@call('manage', 0.3)
def ttl(a: Arguments) -> str:
    return "SELECT xttl('@'), " + a.pick(
        "xexpire('@', '2 days')", "xexpireat('@', now() + '3 days', 'NX')", "xpersist('@')")


@call('manage', 0.5)
def copy(a: Arguments) -> str:
    """Only under READ COMMITTED: a copy from an old snapshot would lack later jobs."""
    return "SET LOCAL transaction_isolation = 'read committed'; " + a.pick(
        "SELECT xrename('@', '@-2'); SELECT xrename('@-2', '@')",
        "SELECT xcopy('@', '@-2'); SELECT xcopy('@-2', '@', true); SELECT xdrop('@-2')",
        "SELECT ximport('@', xexport('@'), true)",
        *["SELECT xrestore('@', xdump('@'), true)"] * (not a.safe))


# --- looking ---

SEARCHES = ["(fields->>'d')::numeric = 42", """fields @> '{"d": 42}'""", "fields#>>'{j,0}' = 'a'",
            f"(fields->>'u')::uuid = '{UUID}'", "fields->>'d' IN ('042', '42')",
            "(fields->>'x')::numeric > 41", "(fields->>'x')::float8 < 0.5",
            "(fields->>'d')::numeric BETWEEN 41.5 AND 42", "(fields->>'p')::numeric(10,2) >= 42",
            "fields->>'k' = '0' AND fields->>'d' = '042'",
            "(fields->>'k' = '2' OR fields->>'d' = '042')",
            "(fields->>'k')::numeric = 1 AND (fields->>'d')::numeric = 42"]


def search(a: Arguments) -> str:
    pattern = a.pick({'k': '2'}, {'k': 2}, {'k': 1.0}, {'n': a.serial - a.count()},
                     {'to': {'x': [1]}})
    if a.serial % 2:
        return SEARCHES[a.serial % len(SEARCHES)]
    return f"fields @> '{json.dumps(pattern)}'"


@call('look', 3)
def xrange(a: Arguments) -> str:
    lo, hi = a.bounds()
    count = a.options(0.5, count=a.count())
    return f'SELECT {ENTRY} FROM ' + a.pick(
        f"xrange('@', {lo}, {hi}{count})", f"xrevrange('@', {hi}, {lo}{count})",
        f"xrange('@', {lo}) WHERE {search(a)}",
        f"xread('@', {a.pick(a.position(), repr('0'), repr('+'))}{count})")


@call('look', 2)
def xcount(a: Arguments) -> str:
    return "SELECT xlen('@'), xtail('@'), xcount('@', %s, %s)" % a.bounds()


@call('look', 2)
def table(a: Arguments) -> str:
    column = ("k = '1'", 'p >= 42', f'p <= 42 AND n > {a.serial // 2}')[a.serial % 3]
    where = a.pick('true', f'id >= {a.id()}', f'id < {a.id()}', column, search(a))
    return a.pick(f'SELECT count(*) FROM @ WHERE {where}',
                  f'SELECT min(id), max(id), sum(n) FROM @ WHERE {where}',
                  f'SELECT id, n FROM @ WHERE {where} ORDER BY id DESC LIMIT {a.count()}',
                  f"SELECT id, n FROM @ WHERE k LIKE '1%' AND {where} ORDER BY id")


@call('look', 2)
def report(a: Arguments) -> str:
    """An aggregate with more work above it.  It runs twice, to meet the column cache."""
    source = a.pick('@', "(SELECT (fields->>'n')::int AS n, fields->>'k' AS k FROM xrange('@')) e")
    key = a.pick('k', 'n % 3', 'n / 4', 'n > 5', "k = '1'")
    label = a.pick(key, f"coalesce(({key})::text, '?')", f'NOT (({key}) IS NULL)',
                   f'({key})::text IN (SELECT v::text FROM generate_series(0, 1) v)')
    value = a.pick('sum(n)', 'count(DISTINCT k)', f'sum(sum(n)) OVER (ORDER BY {key})',
                   '100 * count(*) / sum(count(*)) OVER ()', '(SELECT max(n) + 1)',
                   'sum(n * length(k))')
    where = a.pick('true', 'true', "k = (SELECT '1')", "n > length(current_setting('jit'))",
                   "(k = '1' OR n > 5)")
    having = a.pick('true', 'count(*) > 1', f'({key}) IS NULL OR min(n) > 2')
    return '; '.join(2 * [
        f"SELECT {a.pick('', '', 'DISTINCT ')}{label} AS label, {value} AS value FROM {source} "
        f"WHERE {where} GROUP BY {key} HAVING {having} ORDER BY {a.pick('1, 2', '2 DESC, 1')} "
        f"LIMIT {a.pick('ALL', 'ALL', a.count())}"])


@call('look', 3)
def view(a: Arguments) -> str:
    rows = a.pick('* FROM groups', '* FROM groups', '* FROM queues', '* FROM pending',
                  'grp, consumer, pending, inactive FROM consumers',
                  'grp, reason, oldest FROM stalled', 'grp, reason, age FROM health')
    return f"SELECT * FROM (SELECT {rows} WHERE stream = '@') v ORDER BY v::text"


@call('look', 2)
def xinfo(a: Arguments) -> str:
    """Without the sizes of the radix tree and the counts of idempotency keys."""
    return a.pick(
        "SELECT * FROM xinfo_groups('@')", f'SELECT * FROM xpending_summary({a.queue()})',
        "SELECT key, regexp_replace(replace(value::text, repeat('x', 100), ''), "
        "'(entries-read|seen)[^,]*', '', 'g') AS value "
        f"FROM jsonb_each(xinfo_stream{a.pick('', '_full')}('@')) WHERE key !~ 'radix|ids-'")


@call('look', 2)
def jobs(a: Arguments) -> str:
    state = a.pick('waiting', 'waiting', 'active', 'retrying', 'dead')
    lo, hi = a.bounds()
    return a.pick(
        f"SELECT grp, state, deliveries, due, error FROM xjob('@', {a.id()})",
        f'SELECT * FROM xgroup_keys({a.queue()})',
        f"SELECT {ENTRY}, deliveries, due FROM xjobs_range({a.queue()}, '{state}', {lo}, {hi}, "
        f'{a.count()})')
