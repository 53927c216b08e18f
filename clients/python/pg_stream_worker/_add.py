"""Appending jobs in the caller's transaction."""

import importlib
import json
import re
from datetime import datetime
from typing import Any

NOW = "SELECT stream.xadd(%(stream)s, stream.pack_text(%(data)s))::text"
LATER = "SELECT stream.xschedule(%(stream)s, stream.pack_text(%(data)s), %(at)s)::text"


def add(db: Any, stream: str, data: Any, *, at: datetime | None = None) -> str:
    """Appends data as JSON and returns its id.  It joins the transaction that db has open.

    db is a connection of psycopg or Django, or a Session or Connection of SQLAlchemy.
    A job with a due time, at, gets a new id then.
    """
    sql, values = statement(stream, data, at)
    if is_sqlalchemy(db):
        return str(db.execute(for_sqlalchemy(sql), values).scalar_one())
    with db.cursor() as cursor:
        cursor.execute(sql, values)
        return only_column(cursor.fetchone())


async def add_async(db: Any, stream: str, data: Any, *, at: datetime | None = None) -> str:
    """add() for an AsyncConnection of psycopg."""
    cursor = await db.execute(*statement(stream, data, at))
    return only_column(await cursor.fetchone())


def statement(stream: str, data: Any, at: datetime | None) -> tuple[str, dict[str, Any]]:
    values = {"stream": stream, "data": json.dumps(data, allow_nan=False)}
    if at is None:
        return NOW, values
    if at.utcoffset() is None:
        raise ValueError("at needs a time zone, as in datetime.now(timezone.utc)")
    return LATER, {**values, "at": at}


def is_sqlalchemy(db: Any) -> bool:
    return hasattr(db, "get_bind") or hasattr(db, "exec_driver_sql")


def for_sqlalchemy(sql: str) -> Any:
    # Without the option, a Connection of SQLAlchemy 1.4 would roll back outside begin().
    sqlalchemy = importlib.import_module("sqlalchemy")
    text = sqlalchemy.text(re.sub(r"%\((\w+)\)s", r":\1", sql))
    is_legacy = sqlalchemy.__version__.startswith("1.")
    return text.execution_options(autocommit=True) if is_legacy else text


def only_column(row: Any) -> str:
    """The caller's connection may return tuples or dictionaries."""
    return str(next(iter(row.values() if isinstance(row, dict) else row)))
