"""Workloads whose cost per entry is compared with a peer's, or with their own at a tenth the size.

A target is the highest ratio that is acceptable.
"""

from dataclasses import dataclass, replace
from typing import Callable, Iterator

import queues
from meters import Bytes, Instructions, Meter, RedisInstructions, Wal
from queues import DELETE_ACKED, Script, read, stream, table, table_take, take

BACKLOG = 10_000
RUNS = {1: 200, 10: 100, 100: 20, 500: 6}       # by batch size
EVENT = "SELECT payload::text FROM sample.event LIMIT 1"
DOCUMENTS = "sample.document"
ADDED = "SELECT entries_added FROM stream.streams WHERE stream = 'q'"
ROWS = "SELECT count(*) FROM q"
EVENTS = "SELECT json_agg(payload)::text FROM sample.events(100)"
# What the worker libraries send, except that the stream's name is a parameter there.
LIBRARY_ADD = "SELECT stream.xadd_text('q',$1) id"
LIBRARY_ADD_MANY = "SELECT stream.xadd_json_many('q',$1)::text AS id"
INSERT_MANY = "INSERT INTO q(payload) SELECT * FROM {}_array_elements($1) RETURNING id"
DISK = """SELECT sum(pg_total_relation_size(oid)) FROM pg_class
    WHERE relkind = 'r' AND relnamespace::regnamespace::text IN ('public', 'stream')"""
SKEWED = "CASE WHEN n % 3 = 0 THEN 0 ELSE n END"


@dataclass(frozen=True)
class Cost:
    name: str
    ours: Meter
    peer: str
    theirs: Meter
    target: float | None = None


@dataclass(frozen=True)
class Budget:
    allowed: int

    def measure(self, label: str) -> float:
        return self.allowed


def stream_add(arguments: str, setup: Script = stream(1000), value: str = EVENT) -> Instructions:
    return Instructions(setup, (f"SELECT xadd('q', {arguments})",), parameter=value, progress=ADDED)


def behind_limit(entries: int) -> Instructions:
    limit = """SELECT xdeclare('q', '{"maxlen": 1000, "refs": "ACKED"}')"""
    return stream_add("$1::streamfields", (*stream(entries), limit))


def trimming_add(groups: int, limit: str) -> Instructions:
    """Appends whose trim has nothing to remove."""
    return stream_add(f"$1::streamfields, {limit}", (
        *stream(1000), f"SELECT xgroup_declare('q', 'g' || n) FROM generate_series(1, {groups}) n"))


def behind_retries(jobs: int, limit: str = "") -> Instructions:
    """Jobs pass through a queue at its limit, while this many older ones are retrying."""
    policy = "" if limit else ', "maxlen": 1000'
    return Instructions(
        (*stream(jobs), f"SELECT xnack('q', 'g', 'FAIL', array_agg(id), delay => '1 day') "
                        f"FROM {read(0)}",
         stream(1000)[1], "SELECT count(*) FROM xconsume('q', 'g', 'c', count => 0)",
         f"""SELECT xdeclare('q', '{{"refs": "ACKED"{policy}}}'), xtrim('q', 1000)"""),
        (f"SELECT xadd('q', $1::streamfields{limit})",
         "SELECT count(*) FROM xconsume('q', 'g', 'c')"),
        runs=1000, parameter=EVENT, progress=ADDED)


def bulk_add(fields: str, setup: Script = stream(0)) -> Instructions:
    return Instructions(setup, (f"SELECT count(xadd('q', {fields})) FROM sample.event",),
                        runs=2, warmup=1, progress=ADDED)


def in_two_phases(work: Instructions) -> Instructions:
    end = ("PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'")
    return replace(work, script=("BEGIN", *work.script, *end))


def producing() -> Iterator[Cost]:
    insert = Instructions(table(1000), ("INSERT INTO q(payload) VALUES ($1) RETURNING id",),
                          parameter=EVENT, progress=ROWS)
    heap = ("CREATE TABLE q(id bigint GENERATED ALWAYS AS IDENTITY, payload text)",)
    bulk = Instructions(table(0), ("INSERT INTO q(payload) SELECT payload FROM sample.event",),
                        runs=2, warmup=1, progress=ROWS)
    document = f"SELECT payload::text FROM {DOCUMENTS} WHERE n = 1"
    yield Cost("add_field", stream_add("'*', 'data', $1"),
               "heap", replace(insert, setup=heap), 1.05)
    yield Cost("add_text", stream_add("$1::streamfields"), "table", insert, 0.79)
    yield Cost("add_jsonb", stream_add("$1::jsonb"), "table", insert, 1.0)
    yield Cost("add_jsonb1000", bulk_add("payload"), "table", bulk, 0.85)
    yield Cost("add_document", replace(stream_add("$1::jsonb", value=document), runs=20),
               "table", replace(insert, parameter=document, runs=20))
    yield Cost("add_behind_limit", behind_limit(100_000), "table", insert, 0.85)
    plain = stream_add("$1::streamfields")
    published = (*plain.setup, """SELECT xdeclare('q', '{"publish": true}')""")
    refresh = ("SELECT xadd('q', $1::streamfields), xexpire('q', '1 hour')",)
    yield Cost("add_published", replace(plain, setup=published), "unpublished", plain, 1.5)
    yield Cost("add_expiring", replace(plain, script=refresh), "no TTL", plain)
    yield Cost("add_prepared", in_two_phases(stream_add("$1::streamfields")),
               "table", in_two_phases(insert), 1.6)
    yield Cost("add_field_prepared", in_two_phases(stream_add("'*', 'data', $1")),
               "heap", in_two_phases(replace(insert, setup=heap)), 1.6)


def stream_takes(batch: int, *setup: str) -> Instructions:
    return Instructions((*stream(BACKLOG), *setup), take(batch), RUNS[batch])


def table_takes(batch: int) -> Instructions:
    return Instructions(table(BACKLOG), table_take(batch), RUNS[batch])


def taking() -> Iterator[Cost]:
    for batch, target in {1: 1.0, 10: 0.6, 100: 0.4, 500: None}.items():
        yield Cost(f"take{batch}", stream_takes(batch), "table", table_takes(batch), target)
    yield Cost("take100_delete", stream_takes(100, DELETE_ACKED), "table", table_takes(100), 0.45)
    yield Cost("take10_evicted", replace(stream_takes(10), evicted=True),
               "table", table_takes(10), 0.7)
    yield Cost("take10_document", Instructions(stream(0, "payload", DOCUMENTS), take(10), 5),
               "table", Instructions(table(0, DOCUMENTS), table_take(10), 5))
    commit = Instructions((), ("SELECT pg_logical_emit_message(true, '', '')",),
                          progress="SELECT txid_snapshot_xmax(txid_current_snapshot())")
    yield Cost("take10_locked", replace(stream_takes(10), locked_only=True, per_run=True),
               "commit", commit, 1.4)


def consuming() -> Iterator[Cost]:
    for batch, target in {1: 0.7, 10: 0.4, 100: None, 500: None}.items():
        yield Cost(f"consume{batch}", replace(stream_takes(batch), script=queues.consume(batch)),
                   "table", table_takes(batch), target)
    yield Cost("consume10_prepared",
               in_two_phases(replace(stream_takes(10), script=queues.consume(10))),
               "table", in_two_phases(table_takes(10)))


def lifecycle() -> Iterator[Cost]:
    """Includes the background work that the other counts leave out."""
    ours = (stream(2000, "payload")[1], "CALL fold()", *queues.consume(100) * 20, "CALL fold()",
            "VACUUM stream.shelf")
    theirs = (table(2000)[1], *table_take(100) * 20, "VACUUM q")
    yield Cost("lifecycle", Instructions((*stream(2000), DELETE_ACKED), ours, runs=1, warmup=2),
               "table", Instructions(table(2000), theirs, runs=1, warmup=2))


def health() -> Iterator[Cost]:
    """5,000 queues that are all late, so that the view looks for the cause of each."""
    setup = ("""SELECT count(xgroup_declare('q' || n, 'g')),
                    count(xadd('q' || n, now() - interval '1 h', fields('n', n)))
                FROM generate_series(1, 5000) n""",)
    ours, theirs = (Instructions(setup, (f"TABLE stream.{view}",), runs=1, warmup=1)
                    for view in ("health", "queues"))
    yield Cost("health", ours, "queues", theirs, 2)


def acknowledging() -> Iterator[Cost]:
    targets = {"pgmq10": 0.15, "redis10": 0.55, "pgq500": 0.85}
    for batch, runs in RUNS.items():
        ours = Instructions(stream(BACKLOG), queues.read_ack(batch), runs)
        peers: dict[str, Meter] = {
            "pgmq": Instructions(queues.pgmq(BACKLOG), queues.pgmq_read_ack(batch), min(runs, 30)),
            "pgq": Instructions(queues.pgq(min(BACKLOG, 500 * batch), batch),
                                queues.pgq_read_ack(), min(runs, 30)),
            "redis": RedisInstructions(batch, runs)}
        for peer, theirs in peers.items():
            yield Cost(f"{peer}{batch}", ours, peer, theirs, targets.get(f"{peer}{batch}"))


def worker(setup: Script, id_type: str, query: str, done: str, failed: str) -> Instructions:
    """Ten rounds of the README's worker: a bill for each entry, written in a savepoint."""
    return Instructions((
        *setup, f"CREATE TABLE bill(id {id_type}, customer text, amount numeric, worker text)",
        f"""CREATE PROCEDURE make_bills(me text) LANGUAGE plpgsql AS $$
            DECLARE o record;
            BEGIN FOR i IN 1..10 LOOP
                FOR o IN {query} LOOP
                    BEGIN
                        INSERT INTO bill VALUES
                            (o.id, o.fields->>'customer', (o.fields->>'amount')::numeric, me);
                        {done}
                    EXCEPTION WHEN others THEN {failed}
                    END;
                END LOOP;
                COMMIT;
            END LOOP; END $$"""),
        ("CALL make_bills('c0')",), runs=5, warmup=1, progress="SELECT count(*) FROM bill")


def working() -> Iterator[Cost]:
    nack = "PERFORM xnack('q', 'g', 'FAIL', o.id, reason => sqlerrm);"
    each = worker(table(BACKLOG), "bigint",
                  """SELECT ctid, id, payload AS fields FROM q ORDER BY id LIMIT 10
                     FOR UPDATE SKIP LOCKED""", "DELETE FROM q WHERE ctid = o.ctid;", "NULL;")
    yield Cost("worker_xack", worker(stream(BACKLOG), "streamid", f"SELECT * FROM {read(10)}",
                                     "PERFORM xack('q', 'g', o.id);", nack), "table", each)
    ours = worker(stream(BACKLOG), "streamid", "SELECT * FROM xconsume('q', 'g', me, 10)", "", nack)
    yield Cost("worker", ours, "table", each, 0.4)
    yield Cost("worker_batch", ours, "table", worker(
        table(BACKLOG), "bigint", f"{table_take(10)[0]} AS fields", "",
        "INSERT INTO q(payload) VALUES (o.fields);"))


def scanning() -> Iterator[Cost]:
    yield Cost("xrange", Instructions(
        stream(BACKLOG), ("SELECT id, fields FROM xrange('q', count => 1000)",), 3),
        "table", Instructions(table(BACKLOG), ("SELECT * FROM q ORDER BY id LIMIT 1000",), 3), 0.33)
    setup = (
        """SELECT count(xadd('q', fields('mag', mag, 'place', place, 'depth', depth_km::int),
                id => (n || '-0')::streampos))
            FROM (SELECT row_number() OVER () n, * FROM generate_series(1, 6), sample.quake) s""",
        """CREATE FOREIGN TABLE q(id streamid, at timestamptz, mag numeric, place text, depth int)
            SERVER stream""",
        "CREATE TABLE heap AS TABLE q", "CREATE INDEX ON heap(id)", "VACUUM ANALYZE heap",
        "ANALYZE q")
    for name, query, target in (
            ("foreign_range", """SELECT count(at), count(mag), count(place), count(depth)
                FROM {} WHERE id BETWEEN '5001-0' AND '6000-0'""", 1.0),
            ("foreign_sent", "SELECT * FROM {} WHERE id BETWEEN '5001-0' AND '6000-0'", 1.0),
            ("foreign_group", "SELECT depth, avg(mag), max(place) FROM {} GROUP BY depth", 1.2)):
        ours, theirs = (Instructions(setup, (query.format(relation),), 3, warmup=1, per_run=True)
                        for relation in ("q", "heap"))
        yield Cost(name, ours, "heap", theirs, target)


def ordered(entries: int, key: str, done: int = 0) -> Instructions:
    """Takes of ten with order_key.  The key of entry n is an SQL expression."""
    return Instructions((
        *stream(entries, f"payload || jsonb_build_object('customer', 'customer-' || {key})"),
        """SELECT xgroup_declare('q', 'g', '{"order_key": "customer"}')""",
        f"""DO $$ BEGIN FOR i IN 1..{done // 10} LOOP
            PERFORM xack('q', 'g', id) FROM {read(10)}; COMMIT; END LOOP; END $$"""), take(10), 50)


def ordering() -> Iterator[Cost]:
    peer = table_takes(10)
    yield Cost("order_few", ordered(20_000, "n % 5"), "table", peer, 1)
    yield Cost("order_hot", ordered(BACKLOG, "greatest(n, 5000)"), "table", peer, 1)
    yield Cost("order_skewed", ordered(20_000, SKEWED, 5000), "table", peer, 3)


def keyed(option: str, entries: int, key: str) -> Instructions:
    """Takes of ten, once the first has built the index.  key is an SQL expression in n."""
    return Instructions((
        *stream(entries, f"payload || jsonb_build_object('customer', {key})"),
        f"SELECT xgroup_declare('q', 'g', jsonb_build_object('{option}', 'customer'))"),
        take(10), 50, warmup=20)


def retrying(option: str, entries: int) -> Instructions:
    """As keyed with 100 values, after every entry has failed once."""
    *load, declare = keyed(option, entries, "n % 100").setup
    return Instructions(
        (*load, f"SELECT xnack('q', 'g', 'FAIL', array_agg(id)) FROM {read(0)}", declare),
        take(10), 50, warmup=20)


def in_round(entries: int, options: str = "{}") -> Instructions:
    """Reads in the middle of a round of retries, whose first half is already due again."""
    snooze = "xnack('q', 'g', 'SILENT', {}, delay => '1 ms')"
    first_reads = [step for count in (0, entries // 2) for step in (
        f"SELECT {snooze.format('array_agg(id)')} FROM {read(count)}", "SELECT pg_sleep(0.01)")]
    return Instructions(
        (*stream(entries, "payload || jsonb_build_object('customer', n % 100)"),
         f"SELECT xgroup_declare('q', 'g', '{options}')", *first_reads),
        (f"SELECT id, {snooze.format('id')} FROM {read(10)}",), runs=60, warmup=30)


def tenants(name: str, count: int, each: int, batch: int, evicted: bool) -> Cost:
    """One tenant after another has appended its events, which are consumed and deleted."""
    load = stream(count * each, f"payload || jsonb_build_object('customer', (n - 1) / {each})")
    plain = Instructions((*load, DELETE_ACKED), queues.consume(batch), 2000 // batch,
                         warmup=count // batch + 7, evicted=evicted)
    declare = """SELECT xgroup_declare('q', 'g', '{"fair_key": "customer"}')"""
    return Cost(name, replace(plain, setup=(*plain.setup, declare)), "plain", plain)


def scheduling() -> Iterator[Cost]:
    plain = replace(keyed("fair_key", 10_000, "n % 100"), setup=stream(
        10_000, "payload || jsonb_build_object('customer', n % 100)"))
    for name, option, key in (("fair_mixed", "fair_key", "n % 100"),
                              ("fair_floods", "fair_key", "n / 100"),
                              ("priority_mixed", "priority_key", "n % 100"),
                              ("priority_floods", "priority_key", "100 - n / 100")):
        yield Cost(name, keyed(option, 10_000, key), "plain", plain, 1.5)
    for batch in 10, 100:
        yield tenants(f"fair_delete{batch}", 900, 20, batch, evicted=False)
    for count in 600, 2000:
        yield replace(tenants(f"fair_evicted{count}", count, 40, 100, evicted=True), target=5)


def exact_json() -> Iterator[Cost]:
    yield Cost("json_add", stream_add("pack_json($1)"), "cast", stream_add("$1::jsonb"), 1.25)
    yield Cost("json_add1000", bulk_add("pack_json(payload)"), "cast", bulk_add("payload"), 1.25)
    exact = Instructions(stream(2000, "pack_json(payload)"),
                         take(10, payload="unpack_json(fields)"))
    yield Cost("json_take10", exact,
               "cast", Instructions(stream(2000), take(10, payload="fields::jsonb")), 1.25)
    yield Cost("json_take10_table", exact, "table", table_takes(10))
    for shape, rows in ("event", 500), ("document", 10):
        setup = ("CREATE TABLE m(j jsonb, plain streamfields, packed streamfields)",
                 *(f"ALTER TABLE m ALTER {c} SET STORAGE EXTERNAL"
                   for c in ("j", "plain", "packed")),
                 f"""INSERT INTO m SELECT payload, payload, pack_json(payload)
                    FROM sample.{shape} WHERE n <= {rows}""")
        for way, *calls in (("pack", "pack_json(j)", "j::streamfields"),
                            ("unpack", "unpack_json(packed)", "plain::jsonb")):
            ours, cast = (Instructions(setup, (f"SELECT 1, {call} IS NULL FROM m",), 1, warmup=1)
                          for call in calls)
            yield Cost(f"json_{way}_{shape}", ours, "cast", cast, 1.25)


def nested_jsonb() -> Iterator[Cost]:
    """A jsonb table converts nothing here, so the targets are above 1."""
    source = "(SELECT payload FROM nested) nested"
    orders = ("""CREATE TABLE nested AS SELECT jsonb_build_object('id', n, 'type', 'order.created',
        'customer', payload - '{order_id,amount,quantity,sku,status,gift,created_at}'::text[],
        'items', (SELECT jsonb_agg(jsonb_build_object('sku', 'SKU-' || n * i, 'quantity', i,
                      'price', payload->'amount', 'tags', '["new", "sale"]'::jsonb))
                  FROM generate_series(1, 3) i)) AS payload FROM sample.event""",)
    ours, theirs = (*orders, *stream(0, "payload", source)), (*orders, *table(0, source))
    read_all = "SELECT id, fields::jsonb FROM xrange('q')"
    yield Cost("nested_out", Instructions(ours, (read_all,), 2, 1),
               "table", Instructions(theirs, ("SELECT * FROM q ORDER BY id",), 2, 1), 1.9)
    yield Cost("nested_in", Instructions(ours, ours[-1:], 2, 1, progress=ADDED),
               "table", Instructions(theirs, theirs[2:3], 2, 1, progress=ROWS), 2.2)


def in_batches(work: Instructions, statement: str) -> Instructions:
    return replace(work, script=(statement,), parameter=EVENTS, runs=20, prepared=False)


def whole_life(column: str, checkpoint: bool = True) -> tuple[Instructions, Instructions]:
    """2,000 events are appended and consumed in batches of 100, with the background work.

    With checkpoint, the consumers are so far behind that the events are checkpointed first.
    """
    ours = (*("SELECT xadd_json_many('q', $1)",) * 20, *(("CALL fold()",) if checkpoint else ()),
            *queues.consume(100, payload="unpack_text(fields)") * 20, "CALL fold()",
            "VACUUM stream.shelf")
    theirs = (*(INSERT_MANY.format(column),) * 20, *table_take(100) * 20, "VACUUM q")
    return (Instructions((*stream(0), DELETE_ACKED), ours, 1, warmup=2, parameter=EVENTS),
            Instructions(table(0, column=column), theirs, 1, warmup=2, parameter=EVENTS))


def locking() -> Iterator[Cost]:
    """How often locks are taken, not instructions."""
    one = replace(stream_add("$1::streamfields"), per_run=True, calls="strm_op_lock")
    batch = replace(one, runs=5, script=(
        "SELECT xadd_many('q', array_fill($1::streamfields, '{250}'))",))
    yield Cost("locks_add250", batch, "one entry", one, 10)
    job = Instructions((*stream(0), DELETE_ACKED),
                       ("SELECT xadd_json('q', $1)", *queues.consume(1)),
                       parameter=EVENT, calls="lock_arena")
    yield Cost("locks_arena", job, "append", replace(one, calls="lock_arena"))
    # The ring of removals has one lock for the server.  In each script, only one commit removes.
    scripts = {"job": ("SELECT xadd_json('q', $1)", f"SELECT id, fields FROM {read(1)}",
                       "SELECT xack('q', 'g', id) FROM xrange('q')"),
               "batch": ("SELECT xadd_many('q', array_fill(pack_json($1), '{50}'))",
                         *queues.consume(50))}
    for name, script in scripts.items():
        ring = replace(job, script=script, runs=20, per_run=True, calls="write_block")
        yield Cost(f"locks_ring_{name}", ring, "budget", Budget(1), 1)


def typed_json() -> Iterator[Cost]:
    """The calls of the README.  Both sides return typed JSON and delete what they consume."""
    packed = (*stream(BACKLOG, "pack_json(payload)"), DELETE_ACKED)
    added = replace(stream_add(""), script=("SELECT xadd_json('q', $1)",))
    document = f"SELECT jsonb_set(payload, '{{event}}', '\"a\\nb\"')::text FROM {DOCUMENTS} LIMIT 1"
    scanned = Instructions(
        packed, ("SELECT id, unpack_text(fields) FROM xrange('q', count => 1000)",), 3)
    targets = {"typed_add_jsonb": 1.0, "typed_add_json": 0.9, "typed_document_json": 1.1,
               "library_add_json": 0.8, "library_many_json": 0.6, "typed_life_json": 0.6,
               "typed10_json": 0.6, "typed100_json": 0.45, "typed100_evicted_json": 0.7}
    for column in "jsonb", "json":
        rows = table(BACKLOG, column=column)
        insert = Instructions(
            table(1000, column=column), ("INSERT INTO q(payload) VALUES ($1) RETURNING id",),
            parameter=EVENT, progress=ROWS)
        insert_many = INSERT_MANY.format(column)
        lz4 = (*insert.setup, "ALTER TABLE q ALTER payload SET COMPRESSION lz4")
        pairs = {"typed_life": whole_life(column),
                 "typed_add": (added, insert),
                 "typed_document": (replace(added, parameter=document, runs=20),
                                    replace(insert, setup=lz4, parameter=document, runs=20)),
                 "library_many": (in_batches(added, LIBRARY_ADD_MANY),
                                  in_batches(insert, insert_many)),
                 "library_add": (replace(added, script=(LIBRARY_ADD,), prepared=False),
                                 replace(insert, prepared=False))}
        for batch in 1, 10, 100:
            ours = Instructions(packed, queues.consume(batch, payload="unpack_text(fields)"),
                                RUNS[batch])
            theirs = Instructions(rows, table_take(batch), RUNS[batch])
            pairs[f"typed{batch}"] = ours, theirs
            if batch > 1:
                pairs[f"typed{batch}_evicted"] = replace(ours, evicted=True), theirs
        for work, (ours, theirs) in pairs.items():
            yield Cost(f"{work}_{column}", ours, "table", theirs, targets.get(f"{work}_{column}"))
        yield Cost(f"typed_range_{column}", scanned,
                   "table", Instructions(rows, ("SELECT * FROM q ORDER BY id LIMIT 1000",), 3))

    # A queue of xqueue keeps its finished jobs.
    ours, theirs = whole_life("json")
    ours = replace(ours, setup=("SELECT xqueue('q', 'g')",))
    yield Cost("typed_life_queue", ours, "table", theirs, 0.6)
    yield Cost("typed_life_budget", ours, "budget", Budget(27_000), 1)


def instructions() -> Iterator[Cost]:
    for part in (producing, taking, consuming, lifecycle, health, acknowledging, working, scanning,
                 ordering, scheduling, exact_json, nested_jsonb, typed_json, locking):
        yield from part()


def storage() -> Iterator[Cost]:
    wal = "SELECT pg_current_wal_insert_lsn() - '0/0'"
    quakes = "(SELECT to_jsonb(q) AS payload FROM generate_series(1, 5) n, sample.quake q " \
        "ORDER BY n, time_ms) quakes"
    for name, source, meter, target in (
            ("disk_quake", quakes, DISK, 0.3), ("wal_quake", quakes, wal, 1.15),
            ("disk_document", DOCUMENTS, DISK, 1), ("wal_document", DOCUMENTS, wal, 2)):
        ours = Bytes(stream(0), "PERFORM xadd('q', message)", source, meter)
        theirs = Bytes(table(0), "INSERT INTO q(payload) VALUES (message)", source, meter)
        yield Cost(name, ours, "table", theirs, target)
    for name, checkpoint in ("wal_life", False), ("wal_life_behind", True):
        in_stream, in_table = whole_life("json", checkpoint)
        yield Cost(name, Wal(in_stream), "table", Wal(in_table))


def parking(entries: int) -> Instructions:
    """Reads, while this many entries are due to be parked."""
    return Instructions((
        *stream(entries),
        """SELECT xgroup_declare('q', 'g', '{"max_deliveries": 5}')""",
        f"SELECT xnack('q', 'g', 'FATAL', array_agg(id)) FROM {read(0)}"),
        take(100), runs=10, warmup=1, progress="SELECT parked FROM stream.groups")


def redriven(entries: int) -> Instructions:
    """Takes with order_key, after this many parked entries of five keys were redriven."""
    *load, order, _ = ordered(entries, "n % 5").setup
    return Instructions((
        *load, """SELECT xgroup_declare('q', 'g', '{"max_deliveries": 5}')""",
        f"SELECT xnack('q', 'g', 'FATAL', array_agg(id)) FROM {read(0)}",
        f"""DO $$ BEGIN WHILE (SELECT parked FROM stream.groups) < {entries} LOOP
            PERFORM FROM {read(10)}; COMMIT; END LOOP; END $$""",
        order, "SELECT xredrive('q', 'g')"), take(10), 50)


def leftovers(entries: int, statement: str, released: bool = False) -> Instructions:
    """Drains jobs of ten keys that were all delivered before the group had order_key."""
    *load, order, _ = ordered(entries, "n % 10").setup
    end = "xnack('q', 'g', 'FAIL', array_agg(id))" if released else "count(*)"
    return Instructions(
        (*load, f"SELECT {end} FROM {read(0, 'stopped')}", order,
         """SELECT xgroup_declare('q', 'g', '{"retry": "1 ms"}')"""),
        (f"SELECT id, xack('q', 'g', id) FROM {statement}",), runs=50)


def beside_suspects(suspects: int, options: str = "", theirs: str = "n % 5",
                    others: str = "5 + n % 100") -> Instructions:
    """Takes of new jobs, once a round of turns has met this many suspects of other tenants."""
    return Instructions((
        *stream(suspects, f"payload || jsonb_build_object('customer', {theirs})"),
        f"""SELECT count(*) FROM xclaim('q', 'g', 'stopped', '0', ARRAY(SELECT id FROM {read(0)}),
            idle => '2 h')""",
        stream(1000, f"payload || jsonb_build_object('customer', {others})")[1],
        f"""SELECT xgroup_declare('q', 'g',
            '{{"fair_key": "customer", "retry": "1h"{options}}}')"""),
        ("SELECT id, fields FROM xtake('q', 'g', 'c0', 10, 0, true)",), runs=50, warmup=20)


def first_beside_suspects(suspects: int) -> Instructions:
    """The first take after a restart, which reads and indexes all suspects, per suspect."""
    work = beside_suspects(suspects, theirs="n % 100", others="n % 100")
    return replace(work, setup=(*work.setup, "CREATE SEQUENCE runs", "SELECT nextval('runs')"),
                   script=("SELECT nextval('runs')", *work.script), runs=1, warmup=0, evicted=True,
                   progress=f"SELECT last_value * {suspects} FROM runs")


def long_read(entries: int, key: str) -> Instructions:
    """One read of nearly all entries with fair_key, a batch for each since it has a size limit."""
    query = f"""SELECT id, fields FROM xreadgroup_bounded('{{q}}', 'g', 'c0',
        count => {entries - 1}, maxsize => 1000000000)"""
    return replace(keyed("fair_key", entries, key), script=(query,), runs=1, warmup=0)


def after_rollback(keys: int) -> Instructions:
    """Reads that get one job each, since a batch with all tenants was rolled back."""
    load = stream(5 * keys, "payload || jsonb_build_object('customer', n / 5)")
    return Instructions((
        *load, """SELECT xgroup_declare('q', 'g',
            '{"fair_key": "customer", "order_key": "customer"}')"""),
        queues.consume(100), runs=50, evicted=True, rolled_back=f"SELECT count(*) FROM {read(0)}")


def many(call: str, view: str, size: int) -> Instructions:
    return Instructions((*stream(1), f"SELECT {call} FROM generate_series(0, 0) n"),
                        (f"SELECT count({call}) FROM generate_series(1, {size}) n",),
                        runs=1, warmup=0, progress=f"SELECT count(*) FROM stream.{view}")


def deleting(entries: int, statement: str, *setup: str) -> Instructions:
    """One transaction that deletes entries, per entry."""
    return Instructions((*stream(entries), *setup), (statement,), runs=1, warmup=0,
                        progress="SELECT -xlen('q')")


def wide(columns: int, statement: str) -> Instructions:
    """A statement on 100 rows of a foreign table, per value.  Each row has its NULL elsewhere."""
    names = ", ".join(f"c{i} int" for i in range(columns))
    values = ", ".join(f"nullif(n, {i}) c{i}" for i in range(columns))
    return Instructions((
        f"CREATE FOREIGN TABLE q({names}) SERVER stream", "CREATE SEQUENCE runs",
        f"CREATE TABLE heap AS SELECT {values} FROM generate_series(0, 99) n",
        "INSERT INTO q TABLE heap"), ("SELECT nextval('runs')", statement), runs=1, warmup=1,
        progress=f"SELECT currval('runs') * {100 * columns}")


def cliffs() -> Iterator[Cost]:
    def few(n: int, *first: str) -> Instructions:
        return replace(ordered(n, "n % 5"), script=(*first, *take(10)))

    fail = f"SELECT xnack('q', 'g', 'FAIL', id) FROM {read(1)}"
    peek = f"SELECT count(*) FROM {read(10)}"
    claim = "xautoclaim('q', 'g', 'c0', '0')"
    workloads: dict[str, tuple[int, Callable[[int], Instructions]]] = {
        "order_few": (2000, few),
        "order_hot": (2000, lambda n: ordered(n + 1000, f"greatest(n, {n})")),
        "order_skewed": (2000, lambda n: ordered(n, SKEWED, n // 4)),
        "order_failures": (2000, lambda n: few(n, fail)),
        "order_rollbacks": (2000, lambda n: few(n, "BEGIN", peek, "ROLLBACK")),
        "order_evicted": (2000, lambda n: replace(few(n), evicted=True)),
        "order_redrive": (2000, redriven),
        "order_drain": (600, lambda n: replace(ordered(n, SKEWED), evicted=True, runs=n // 3 - 1,
                                               warmup=1)),
        "order_claims": (1000, lambda n: leftovers(n, claim)),
        "order_released": (1000, lambda n: leftovers(n, claim, released=True)),
        "order_timeouts": (1000, lambda n: leftovers(n, read(100))),
        "quarantine": (200, after_rollback),
        "suspects": (1000, beside_suspects),
        "suspects_first": (4000, first_beside_suspects),
        "suspects_tenants": (1000, lambda n: beside_suspects(n, theirs="n / 5", others="-n / 100")),
        "suspects_limited": (1000, lambda n: beside_suspects(n, ', "max_active_per_key": 20')),
        "fair": (10_000, lambda n: keyed("fair_key", n, "n % 100")),
        "fair_long": (2000, lambda n: long_read(n, "n")),
        "fair_long_skewed": (2000, lambda n: long_read(n, "least(n, 1000)")),
        "priority": (10_000, lambda n: keyed("priority_key", n, "n % 100")),
        "fair_retries": (10_000, lambda n: retrying("fair_key", n)),
        "priority_retries": (10_000, lambda n: retrying("priority_key", n)),
        "rounds": (3000, in_round),
        "fair_rounds": (3000, lambda n: in_round(n, '{"fair_key": "customer"}')),
        "old_snapshot": (2000, lambda n: Instructions(
            (*stream(0), DELETE_ACKED), (stream(10)[1], *queues.consume(100) * 2), runs=50,
            warmup=n // 10, old_snapshot=True)),
        "maxlen": (10_000, lambda n: bulk_add(
            "fields", (*stream(n), f"SELECT xdeclare('q', jsonb_build_object('maxlen', {n}))"))),
        "behind_limit": (10_000, behind_limit),
        "behind_retries": (10_000, behind_retries),
        "behind_retries_exact": (10_000, lambda n: behind_retries(n, ", maxlen => 1000")),
        "trim_groups": (100, lambda n: trimming_add(n, "maxlen => 100000")),
        "trim_groups_minid": (100, lambda n: trimming_add(n, "minid => '1'")),
        "parking": (3000, parking),
        "pending_limit": (5000, lambda n: Instructions(
            (*stream(n), f"SELECT count(*) FROM {read(0)}"),
            ("SELECT * FROM stream.pending LIMIT 10",), runs=3, warmup=1)),
        "consumers": (500, lambda n: many(
            "xgroup_createconsumer('q', 'g', 'c' || n)", "consumers", n)),
        "groups": (500, lambda n: many("xgroup_create('q', 'g' || n)", "groups", n)),
        "delete_keepref": (500, lambda n: deleting(
            n, """SELECT sum(xack('q', 'g', id) + (SELECT result FROM xdelex('q', id, 'KEEPREF')))
                  FROM xrange('q')""", f"SELECT count(*) FROM {read(0)}")),
        "delete_groups": (10, lambda n: deleting(
            5000, "SELECT xdel('q', array_agg(id)) FROM xrange('q')",
            f"SELECT count(xgroup_create('q', 'g' || n)) FROM generate_series(1, {n}) n")),
        "wide_select": (100, lambda n: wide(n, "TABLE q")),
        "wide_insert": (100, lambda n: wide(n, "INSERT INTO q TABLE heap"))}
    for name, (size, workload) in workloads.items():
        yield Cost(f"cliff_{name}", workload(10 * size), f"at {size}", workload(size), 1.5)
