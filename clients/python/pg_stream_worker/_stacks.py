"""Running a statement in the caller's transaction, whichever library has opened it.

A statement has %s placeholders and no other percent sign.  Its values are strings, which
every driver sends alike.  An unsuitable connection is refused before anything is sent.
"""

import functools
import importlib
import inspect
import itertools
import re
from typing import Any, Awaitable, Callable, Iterable, Mapping

import psycopg
from psycopg.rows import tuple_row

Values = list[str]
Rows = list[tuple[Any, ...]]
Query = Callable[[str, Values], Rows]
AsyncQuery = Callable[[str, Values], Awaitable[Rows]]


def blocking(db: Any, name: str) -> Query:
    """name is the caller's, for messages."""
    if is_async(db):
        raise TypeError(f"{name}() cannot use an asyncio connection; await {name}_async()")
    if is_sqlalchemy(db):
        return lambda sql, values: of_result(db.execute(*for_sqlalchemy(sql, values)))
    if callable(getattr(db, "cursor", None)):
        return functools.partial(with_cursor, db)
    if is_function(db):
        return functools.partial(with_function, db, name)
    raise TypeError(f"{name}() needs a connection of psycopg or Django, a Session or Connection "
                    f"of SQLAlchemy, or a function (sql, values), not {type(db).__name__}")


def awaiting(db: Any, name: str) -> AsyncQuery:
    async def with_sqlalchemy(sql: str, values: Values) -> Rows:
        return of_result(await db.execute(*for_sqlalchemy(sql, values)))

    async def with_asyncpg(sql: str, values: Values) -> Rows:
        return tuples(await db.fetch(numbered(sql, "${}::text"), *values))

    async def with_psycopg(sql: str, values: Values) -> Rows:
        plain = db.cursor(row_factory=tuple_row) if isinstance(db, psycopg.AsyncConnection) else db
        cursor = await plain.execute(sql, values)
        return tuples(await cursor.fetchall()) if cursor.description else []

    async def with_async_function(sql: str, values: Values) -> Rows:
        rows = db(sql, values)
        return tuples(await rows if inspect.isawaitable(rows) else rows)

    if is_async(db) and is_sqlalchemy(db):
        return with_sqlalchemy
    if is_async(db) and hasattr(db, "fetchval"):
        return with_asyncpg
    if is_async(db) and (hasattr(db, "cursor") or hasattr(db, "fetchall")):
        return with_psycopg
    if is_function(db):
        return with_async_function
    raise TypeError(f"{name}_async() needs an asyncio connection of psycopg, asyncpg or "
                    f"SQLAlchemy, or a function (sql, values), not {type(db).__name__}")


def is_async(db: Any) -> bool:
    return inspect.iscoroutinefunction(getattr(db, "execute", db))


def is_sqlalchemy(db: Any) -> bool:
    return hasattr(db, "get_bind") or hasattr(db, "exec_driver_sql")


def is_function(db: Any) -> bool:
    return inspect.isroutine(db) or isinstance(db, functools.partial)


def with_cursor(db: Any, sql: str, values: Values) -> Rows:
    options = {"row_factory": tuple_row} if isinstance(db, psycopg.Connection) else {}
    with db.cursor(**options) as cursor:
        cursor.execute(sql, values)
        return tuples(cursor.fetchall()) if cursor.description else []


def with_function(function: Any, name: str, sql: str, values: Values) -> Rows:
    rows = function(sql, values)
    if inspect.iscoroutine(rows):
        rows.close()
        raise TypeError(f"the function returned a coroutine; await {name}_async()")
    return tuples(rows)


def numbered(sql: str, placeholder: str) -> str:
    """The placeholder makes each value text, which keeps a driver's own JSON codec away from it."""
    numbers = itertools.count(1)
    sql = sql.replace("pack_text(%s)", "pack_text(%s::json)")
    return re.sub("%s", lambda _: placeholder.format(next(numbers)), sql)


def for_sqlalchemy(sql: str, values: Values) -> tuple[Any, dict[str, str]]:
    sqlalchemy = importlib.import_module("sqlalchemy")
    text = sqlalchemy.text(numbered(sql, "CAST(:p{} AS text)"))
    if sqlalchemy.__version__.startswith("1."):     # a Connection would roll back outside begin()
        text = text.execution_options(autocommit=True)
    return text, {f"p{number}": value for number, value in enumerate(values, 1)}


def of_result(result: Any) -> Rows:
    return tuples(result) if getattr(result, "returns_rows", True) else []


def tuples(rows: Iterable[Any] | None) -> Rows:
    """The caller's connection may return sequences, dictionaries or single values."""
    if rows is None:
        raise TypeError("the function has run the statement, but must also return its rows")
    return [tuple(row.values() if isinstance(row, Mapping) else
                  [row] if isinstance(row, str) else row) for row in rows]
