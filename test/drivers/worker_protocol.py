"""What the library relies on in the server: the rows of a read, and the guard of a commit."""

import contextlib
import functools
import itertools
import json
import os
import random
import unittest.mock

import psycopg
from pg_stream_worker import StartupError, _group, add_many
from worker_harness import PATIENCE, Trial, administer, declared, driven, expect, main, test, until

SEED = int(os.environ.get("SEED", 1))
POOLED = f"host={os.environ['POOLER']}"

# Letters of each encoding.  Python takes some of them for line breaks or spaces.
LETTERS = {"UTF8": "é€😀\x85\xa0\u2028", "SQL_ASCII": "é€😀\u2028", "LATIN1": "éÿ\x85\xa0",
           "WIN1252": "é€\xa0", "KOI8U": "жї", "EUC_JP": "日本表ソ\u3000"}
CODECS = {"SQL_ASCII": "utf-8", "WIN1252": "cp1252", "KOI8U": "koi8_u"}
PIECES = ["", " ", "  ", "\x1e", "\x1e1-0 0 {}", "t f 0", "\x1f", "\n", "\r\n", "\t", "\\", '"',
          "{", ",", "%s", "$json", "\\u001e", "null", "1e999"]

# The library translates a plain COMMIT itself, so each follows another statement.
ENDINGS = "COMMIT", "END", "COMMIT AND CHAIN", "PREPARE TRANSACTION 'stray'", "ROLLBACK AND CHAIN"


@functools.cache
def database(encoding):
    """Returns a connection to a database of the role app."""
    name = f"{os.environ['PGDATABASE']}_{encoding.lower()}"
    administer(f"CREATE DATABASE {name} OWNER app TEMPLATE template0 "
               f"ENCODING {encoding} LOCALE 'C'")
    with psycopg.connect(dbname=name, user=os.environ["ADMIN"]) as admin:
        admin.execute("CREATE EXTENSION stream")
        admin.execute("GRANT INSERT ON stream.streams TO app")
    db = psycopg.connect(dbname=name, autocommit=True, client_encoding="UTF8")
    db.execute("CREATE TABLE done(stream text, n int)")
    return db


def run(db, stream, handler, register="handler", host="", **options):
    worker = Trial(f"dbname={db.info.dbname} {host}")
    getattr(worker, register)(stream, "g", policy={"max_deliveries": 5, "backoff": ["10ms"]},
                              **options)(handler)
    with worker:
        until(lambda: worker.raised or db.execute("""SELECT lag + pending - parked + in_flight
            FROM stream.groups WHERE stream::text = %s""", [stream]).fetchone() == (0,))
    return worker


def add_odd_payloads(db, stream, encoding, chance):
    def text():
        pieces = chance.choices(PIECES + list(LETTERS[encoding]), k=chance.randrange(5))
        return "".join(pieces) * chance.choice([1] * 9 + [chance.randrange(3000)])

    def value(depth):
        kind = chance.randrange(5 if depth else 3)
        if kind < 3:
            return text() if kind else chance.choice([None, True, 0, -1.5, 10**30])
        members = [value(depth - 1) for _ in range(chance.randrange(4))]
        return members if kind == 3 else {text()[:50]: member for member in members}

    for _ in range(150):
        if chance.random() < 0.5:
            payload = json.dumps(value(2), ensure_ascii=False, indent=chance.choice([None, "\t"]))
            db.execute("SELECT stream.xadd_json(%s, %s::text)", [stream, payload])
            continue
        # As from a Redis client: any bytes, and perhaps a forged mark of a packed message.
        names = ["a", text()[:50] + "b", *["$json"] * (chance.random() < 0.4)]
        codec = CODECS.get(encoding, encoding)
        values = [chance.choice([text().encode(codec), text().encode(codec), b"j", b"jj", b"1\x1e",
                                 b'"\x1e"', chance.randbytes(3)]) for _ in names]
        db.execute("SELECT stream.xadd(%s, stream.fields_from(%s::text[], %s::bytea[]))",
                   [stream, names, values])


@test(encoding=LETTERS, mode=["batch", "transactional", "default"])
def each_payload_arrives_as_the_server_has_it(stream, encoding, mode):
    def note(job):
        seen.append((job.id, job.attempt, job.text))

    db, seen = database(encoding), []
    add_odd_payloads(db, stream, encoding, random.Random(f"{SEED} {stream}"))
    stored = []
    for id, in db.execute("SELECT id::text FROM stream.xrange(%s)", [stream]):
        try:
            text, = db.execute("SELECT stream.unpack_text(fields, true)::text "
                               "FROM stream.xrange(%s, %s, %s)", [stream, id, id]).fetchone()
        except psycopg.DataError:       # it has no form in UTF-8
            text = None
        stored.append((id, 1, text))
    if mode == "batch":
        worker = run(db, stream, lambda jobs: [note(job) for job in jobs], "batch_handler", size=40)
    elif mode == "transactional":
        worker = run(db, stream, driven("asyncio", note), transactional=True, batch=40)
    else:
        worker = run(db, stream, driven("asyncio", note), concurrency=40)
    malformed = [id for id, _, text in stored if text is None]
    for ours, theirs in itertools.zip_longest(seen, [row for row in stored if row[2] is not None]):
        assert ours == theirs, f"seed {SEED}: {ours!r:.200} is not {theirs!r:.200}"
    expect.assertEqual([id for id, _ in worker.errors], malformed)
    expect.assertTrue(seen and malformed)


@test()
def a_header_may_get_more_words(stream):
    delivery = _group.to_delivery([("t t 2 7 8 new words\x1e1-0 0 [1, 2]\x1e2-0 3",)])
    entries = [_group.Entry("1-0", 1, "[1, 2]"), _group.Entry("2-0", 4, None)]
    expect.assertEqual(delivery, (entries, True, (2, True)))


@test(pooled=[False, True], kind=["threads", "asyncio"])
def a_handler_cannot_end_the_transaction_of_its_batch(stream, pooled, kind):
    """A commit in the second job would acknowledge the third, which has not run."""
    def steps(job):
        yield job.db.execute("INSERT INTO done VALUES (%s, %s)", [job.stream, job.data])
        if job.data == 2 and job.stream not in answers:
            answers[job.stream] = "accepted"
            try:
                yield job.db.execute(f"SELECT; {ending}")
            except psycopg.Error as error:
                answers[job.stream] = str(error)

    db, answers, host = database("UTF8"), {}, POOLED * pooled
    for ending in ENDINGS:
        add_many(db, name := declared(f"{stream} {ending}", db), [1, 2, 3])
        run(db, name, driven(kind, steps), host=host, transactional=True, batch=3)
        done = db.execute("SELECT n FROM done WHERE stream = %s ORDER BY n", [name]).fetchall()
        expect.assertEqual(done, [(1,), (2,), (3,)], ending)
        expect.assertRegex(answers[name], "accepted" if "ROLLBACK" in ending else
                           "a job handler must not COMMIT")
    expect.assertEqual(db.execute("TABLE pg_prepared_xacts").fetchall(), [])


@test()
def a_last_job_cannot_commit_in_another_transaction(stream):
    def handler(job):
        if not seen:
            job.db.execute("SELECT; ROLLBACK AND CHAIN")
        seen.append(job.id)
        job.db.execute("INSERT INTO done VALUES (%s, %s)", [stream, len(seen)])

    db, seen = database("UTF8"), []
    add_many(db, declared(stream, db), [1])
    run(db, stream, handler, transactional=True)
    expect.assertEqual(db.execute("SELECT n FROM done WHERE stream = %s", [stream]).fetchall(),
                       [(2,)])


@test(ending=["SELECT", "COMMIT", "ROLLBACK"])
def the_guard_does_not_reach_the_next_client_of_a_pooler(stream, ending):
    def handler(job):
        pids.append(job.db.execute("SELECT pg_backend_pid()").fetchone()[0])
        if len(pids) == 1:
            job.db.execute(f"SELECT; {ending}")

    db, pids, host = database("UTF8"), [], POOLED
    add_many(db, declared(stream, db), [1])
    with unittest.mock.patch("pg_stream_worker._worker.LEAVE_TIMEOUT", PATIENCE):
        run(db, stream, handler, host=host, transactional=True)     # and drops no busy connection
    # Each open transaction occupies another of the pooler's connections.  Leaving commits them.
    with contextlib.ExitStack() as clients:
        reached = set()
        while pids[0] not in reached:
            client = clients.enter_context(psycopg.connect(f"{host} dbname={db.info.dbname}"))
            reached.update(client.execute("INSERT INTO done VALUES (%s, pg_backend_pid()) "
                                          "RETURNING n", [stream]).fetchone())
            assert len(reached) < 15, "the pooler has closed the job's connection"
    expect.assertEqual(db.execute("SELECT count(*) FROM done WHERE stream = %s",
                                  [stream]).fetchone(), (len(reached),))


@test(register=["handler", "batch_handler"])
def a_worker_says_at_startup_that_it_needs_xtake_text(stream, register):
    db = database("UTF8")
    with psycopg.connect(dbname=db.info.dbname, user=os.environ["ADMIN"], autocommit=True) as admin:
        admin.execute("REVOKE EXECUTE ON FUNCTION stream.xtake_text FROM PUBLIC")
        expect.assertRaisesRegex(StartupError, "permission denied for function xtake_text",
                                 run, db, stream, id, register)
        admin.execute("ALTER FUNCTION stream.xtake_text RENAME TO missing")
        expect.assertRaisesRegex(StartupError, "needs version 0.16.0.*ALTER EXTENSION",
                                 run, db, stream, id, register)
        admin.execute("""ALTER FUNCTION stream.missing RENAME TO xtake_text;
            GRANT EXECUTE ON FUNCTION stream.xtake_text TO PUBLIC""")
        if register == "handler":
            admin.execute("ALTER FUNCTION stream.xtake_one RENAME TO missing")
            expect.assertRaisesRegex(StartupError, "needs version 0.16.0",
                                     run, db, stream, id, transactional=True)
            admin.execute("ALTER FUNCTION stream.missing RENAME TO xtake_one")


main()
