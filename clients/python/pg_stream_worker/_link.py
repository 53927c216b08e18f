"""The worker's connections."""

import asyncio
import contextlib
import os
import socket
from typing import Any, Sequence

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.rows import tuple_row

from ._threads import Threads

# A server that fails over may vanish without closing its connections.
QUERY_TIMEOUT = 30
DEFAULTS = {"connect_timeout": 10, "keepalives_idle": 10, "keepalives_interval": 5,
            "keepalives_count": 4, "target_session_attrs": "primary"}

Rows = list[tuple[Any, ...]]


class Link:
    """A connection that is opened on demand.  With a thread, it is a blocking connection."""

    def __init__(self, conninfo: str, thread: Threads | None = None) -> None:
        self.thread = thread
        self.connection: Any = None
        # Without prepared statements, it works through a pooler in transaction mode.
        self.options: dict[str, Any] = {
            **DEFAULTS, **conninfo_to_dict(conninfo),
            "client_encoding": "UTF8", "autocommit": True, "prepare_threshold": None}

    async def query(self, sql: str, values: Sequence[Any] | None = None,
                    timeout: float | None = QUERY_TIMEOUT) -> Rows:
        if self.connection is None:
            await self.connect()
        connection: Any = self.connection
        try:
            async with asyncio.timeout(timeout):
                if self.thread:
                    return await self.thread.call(lambda: fetch(connection, sql, values))
                cursor = await connection.cursor(row_factory=tuple_row).execute(sql, values)
                return list(await cursor.fetchall()) if cursor.description else []
        except TimeoutError:
            raise psycopg.OperationalError(f"no answer from the server in {timeout} s") from None

    async def connect(self) -> None:
        if self.thread:
            self.connection = await self.thread.call(lambda: psycopg.connect(**self.options))
        else:
            self.connection = await psycopg.AsyncConnection.connect(**self.options)

    def drop(self) -> None:
        """Closes the connection, which rolls back its transaction, even if a thread uses it."""
        connection, self.connection = self.connection, None
        if connection is None:
            return
        if connection.info.transaction_status != psycopg.pq.TransactionStatus.IDLE:
            with contextlib.suppress(OSError, psycopg.Error):
                with socket.socket(fileno=os.dup(connection.fileno())) as duplicate:
                    duplicate.shutdown(socket.SHUT_RDWR)
        if self.thread:
            self.thread.submit(connection.close)
        else:
            connection.pgconn.finish()


def fetch(connection: psycopg.Connection[Any], sql: str, values: Sequence[Any] | None) -> Rows:
    cursor = connection.cursor(row_factory=tuple_row).execute(sql, values)
    return cursor.fetchall() if cursor.description else []
