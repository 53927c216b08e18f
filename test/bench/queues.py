"""How each peer is filled and consumed, for instruction counts and timed runs alike.

A script is a tuple of statements, each prepared once.  $1 is the array of the values in the first
column of the first result; in the first statement, that of the previous run.  Rows with more than
one column count as entries received.
"""

Script = tuple[str, ...]

DELETE_ACKED = """SELECT xdeclare('q', '{"delete_acked": true}')"""


def stream(entries: int, fields: str = "fields", source: str = "") -> Script:
    return ("SELECT xgroup_create('q', 'g', mkstream => true)",
            f"SELECT count(xadd('q', {fields})) FROM {source or f'sample.events({entries})'}")


def backlog(entries: int, fields: str = "fields") -> Script:
    """A large stream, filled quickly: each event is converted once for a whole transaction."""
    return (stream(0)[0], *(
        f"""WITH e AS MATERIALIZED (SELECT {fields} AS fields FROM sample.event)
            SELECT count(xadd('q', fields)) FROM (SELECT fields FROM generate_series(1, 100), e
                LIMIT {entries - added}) events"""
        for added in range(0, entries, 100_000)))


def table(entries: int, source: str = "", name: str = "q", column: str = "jsonb") -> Script:
    return (f"""CREATE TABLE {name}(id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
                payload {column})""",
            f"""INSERT INTO {name}(payload)
                SELECT payload FROM {source or f'sample.events({entries})'}""",
            f"VACUUM ANALYZE {name}")


def pgmq(entries: int) -> Script:
    return ("CREATE EXTENSION pgmq", "SELECT pgmq.create('q')",
            f"""SELECT count(*) FROM pgmq.send_batch('q',
                ARRAY(SELECT payload FROM sample.events({entries})))""",
            "VACUUM ANALYZE pgmq.q_q")


def pgq(entries: int, batch: int, consumers: int = 1) -> Script:
    """PgQ's batches are made by ticks, and each of its consumers receives all of them."""
    return ("CREATE EXTENSION pgq", "SELECT pgq.create_queue('q')",
            "SELECT pgq.set_queue_config('q', 'ticker_max_lag', '0')",
            f"""SELECT pgq.register_consumer('q', 'c' || n)
                FROM generate_series(0, {consumers - 1}) n""",
            f"""DO $$ BEGIN FOR i IN 1..{entries // batch} LOOP
                    PERFORM pgq.insert_event('q', 'order', payload::text)
                    FROM sample.event LIMIT {batch};
                    COMMIT;
                    PERFORM pgq.ticker('q');
                    COMMIT;
                END LOOP; END $$""",
            "VACUUM ANALYZE pgq.event_1_0, pgq.tick")


def read(batch: int, consumer: str = "c0", group: str = "g") -> str:
    return f"xreadgroup('q', '{group}', '{consumer}', count => {batch})"


def take(batch: int, consumer: str = "c0", payload: str = "fields") -> Script:
    """Sends entries to the client and acknowledges them, in one statement."""
    if batch == 1:
        return (f"SELECT id, {payload}, xack('q', 'g', id) FROM {read(batch, consumer)}",)
    return (f"""WITH r AS (SELECT id, fields FROM {read(batch, consumer)})
        SELECT id, {payload}, (SELECT xack('q', 'g', array_agg(id)) FROM r) FROM r""",)


def consume(batch: int, consumer: str = "c0", group: str = "g", payload: str = "fields") -> Script:
    """The same with the read that acknowledges at commit."""
    return (f"SELECT id, {payload} FROM xconsume('q', '{group}', '{consumer}', {batch})",)


def table_take(batch: int, name: str = "q") -> Script:
    """Deleting by ctid spares the table a second index lookup for each row."""
    rows = f"(SELECT ctid FROM {name} ORDER BY id LIMIT {batch} FOR UPDATE SKIP LOCKED)"
    match = rows if batch == 1 else f"ANY(ARRAY{rows})"
    return (f"DELETE FROM {name} WHERE ctid = {match} RETURNING id, payload",)


def read_ack(batch: int, consumer: str = "c0", group: str = "g") -> Script:
    """Reads in one transaction and acknowledges in another, as pgmq, PgQ and Redis do."""
    return (f"SELECT id, fields FROM {read(batch, consumer, group)}",
            f"SELECT xack('q', '{group}', $1::streamid[])")


def ack_read(batch: int, consumer: str = "c0") -> Script:
    """Acknowledges the previous batch and reads the next, in one statement."""
    return (f"""SELECT id, fields FROM {read(batch, consumer)}
        WHERE (SELECT xack('q', 'g', $1::streamid[])) >= 0""",)


def pgmq_read_ack(batch: int) -> Script:
    return (f"SELECT msg_id, message FROM pgmq.read('q', 300, {batch})",
            "SELECT count(*) FROM pgmq.delete('q', $1::bigint[])")


def pgq_read_ack(consumer: str = "c0") -> Script:
    return (f"SELECT batch FROM pgq.next_batch('q', '{consumer}') batch WHERE batch IS NOT NULL",
            "SELECT ev_id, ev_data FROM pgq.get_batch_events(($1::bigint[])[1])",
            "SELECT pgq.finish_batch(($1::bigint[])[1])")
