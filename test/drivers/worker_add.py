"""add() in the caller's transaction.  Each library commits one job and rolls one back."""

import asyncio
import contextlib
import re
import unittest
from datetime import datetime, timezone

import django.conf
import django.db.transaction
import psycopg
import psycopg2
import sqlalchemy.orm
from pg_stream_worker import add, add_async


class Undo(Exception):
    pass


def both_ways(name, transaction, db):
    for end in "COMMIT", "ROLLBACK":
        with contextlib.suppress(Undo), transaction():
            assert re.fullmatch(r"\d+-\d+", add(db, "added", {"by": name, "end": end}))
            if end == "ROLLBACK":
                raise Undo


async def both_ways_async():
    async with await psycopg.AsyncConnection.connect() as db:
        for end in "COMMIT", "ROLLBACK":
            async with db.transaction(force_rollback=end == "ROLLBACK"):
                await add_async(db, "added", {"by": "asyncio", "end": end})


conn = psycopg.connect(autocommit=True, row_factory=psycopg.rows.dict_row)
both_ways("psycopg 3", conn.transaction, conn)
asyncio.run(both_ways_async())

old = psycopg2.connect("")
both_ways("psycopg 2", lambda: old, old)

engine = sqlalchemy.create_engine("postgresql://")
with sqlalchemy.orm.Session(engine) as session:
    both_ways("SQLAlchemy Session", session.begin, session)
with engine.connect() as connection:
    both_ways("SQLAlchemy Connection", connection.begin, connection)
with engine.begin() as connection:
    add(connection, "later", "SQLAlchemy", at=datetime(2999, 1, 1, tzinfo=timezone.utc))

django.conf.settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": conn.info.dbname}})
both_ways("Django", django.db.transaction.atomic, django.db.connection)

for value in None, [1, "a"], "it's ? $1 %s":
    add(conn, "values", value)
raises = unittest.TestCase().assertRaises
raises(ValueError, add, conn, "values", float("nan"))
raises(ValueError, add, conn, "later", 1, at=datetime(2999, 1, 1))
