"""The statements of one consumer in one group."""

import json
import math
import os
import re
import socket
import time
import traceback
import uuid
from datetime import datetime, timedelta
from typing import Any, Mapping, NamedTuple, Sequence

import psycopg

from ._job import Fatal, StartupError
from ._link import Link

OLDEST_EXTENSION = "0.4.0"
REASON_LENGTH = 500

# Without backoff, a job that always fails would be retried in a busy loop, ahead of all others.
# A new group gets this one.  For an older group that has none, each xnack passes the delay.
BACKOFF = ["1s", "10s", "1min"]
NEW_GROUP = {"retry": "1 minute", "backoff": BACKOFF}

# Looking a group's backoff up scans all groups, which is too slow to do for every failure.
BACKOFF_CACHE_SECONDS = 1

ACKNOWLEDGE = "stream.xack_owned(%s, %s, %s, %s::text[])"


class Entry(NamedTuple):
    id: str
    attempt: int
    text: str | None    # None if the payload is malformed

    @property
    def payload(self) -> str:
        if self.text is None:
            raise Fatal("the payload is malformed; stream.unpack_text(fields) reports why")
        return self.text


class Outcome(NamedTuple):
    mode: str           # ACK, or a mode of xnack
    reason: str | None = None
    delay: str | None = None    # applies only if the group has no backoff


DONE = Outcome("ACK")
UNFINISHED = Outcome("SILENT")


def version_key(version: str) -> list[int]:
    return [int(part) for part in re.findall(r"\d+", version)]


def id_array(ids: Sequence[str]) -> str:
    return "{" + ",".join(ids) + "}"


def to_json(policy: Mapping[str, Any]) -> str:
    def convert(value: object) -> str:
        if isinstance(value, timedelta):
            return f"{value.total_seconds():f} seconds"
        if isinstance(value, datetime):
            return value.astimezone().isoformat()
        raise TypeError(f"a policy cannot contain a {type(value).__name__}")

    return json.dumps(dict(policy), default=convert)


class Group:
    def __init__(self, stream: str, name: str) -> None:
        self.stream = stream
        self.name = name
        consumer = f"{socket.gethostname()[:32]}:{os.getpid()}:{uuid.uuid4().hex[:8]}"
        self.me = (stream, name, consumer)      # the first three arguments of most calls
        self.encoding = "utf-8"
        # The last look at the group's backoff.  A policy that names one has the last word.
        self.lacks_backoff = False
        self.backoff_valid_until = math.inf

    def __str__(self) -> str:
        return f'group "{self.name}" of stream "{self.stream}"'

    async def open(self, db: Link, transactional: bool, policy: Mapping[str, Any] | None) -> None:
        """Declares the group, and raises if the worker could not use it."""
        await self.check_extension(db)
        if policy is not None:
            await db.query("""SELECT CASE WHEN stream.xgroup_declare(%s, %s, %s)
                THEN stream.xgroup_declare(%s, %s, %s) END""", (
                self.stream, self.name, to_json(policy),
                self.stream, self.name, to_json({**NEW_GROUP, **policy})))
        try:
            await db.query("CALL stream.xwaitgroup(%s, %s, '0')", (self.stream, self.name))
        except psycopg.errors.UndefinedObject as error:
            raise StartupError(f"{self} does not exist; pass a policy to create it") from error

        # LIMIT 0 calls nothing, but the server checks EXECUTE.
        await db.query("""SELECT stream.xack_owned(key, '', '', id), stream.xack(key, '', id),
                stream.xnack_owned(key, '', '', 'FAIL', id), stream.xnack(key, '', 'FAIL', id),
                stream.unpack_text(fields, null_on_error => true)
            FROM stream.xreadgroup(%s, %s, %s) LIMIT 0""", self.me)
        await db.query("SELECT FROM stream.xconsume(%s, %s, %s) LIMIT 0" if transactional
                       else "SELECT stream.xextend(%s, %s, %s, '{}'::text[])", self.me)

        if "backoff" not in (policy or {}) and not await self.look_up_backoff(db):
            raise StartupError(f"this role cannot see whether {self} has a backoff; grant SELECT "
                               f"on the stream, or pass policy={{'backoff': {BACKOFF}}}")

    async def look_up_backoff(self, db: Link) -> bool:
        """Returns whether the role can see the group's options."""
        valid_until = time.monotonic() + BACKOFF_CACHE_SECONDS
        rows = await db.query("""SELECT options ->> 'backoff' IS NULL
            FROM stream.options WHERE stream::text = %s AND grp = %s""", (self.stream, self.name))
        if rows:
            self.lacks_backoff, self.backoff_valid_until = rows[0][0], valid_until
        return bool(rows)

    async def check_extension(self, db: Link) -> None:
        rows = await db.query("""SELECT extversion, current_setting('server_encoding')
            FROM pg_catalog.pg_extension WHERE extname = 'stream'""")
        if not rows:
            raise StartupError('extension "stream" is not installed in this database; '
                               "run CREATE EXTENSION stream")
        version, encoding = rows[0]
        if version_key(version) < version_key(OLDEST_EXTENSION):
            raise StartupError(f'extension "stream" is version {version}, but this library '
                               f"needs {OLDEST_EXTENSION}; run ALTER EXTENSION stream UPDATE")
        self.encoding = "utf-8" if encoding == "UTF8" else "ascii"

    async def timeout(self, db: Link) -> float:
        """The visibility timeout in seconds, or 0."""
        rows = await db.query("""SELECT extract(epoch FROM retry)::float8
            FROM stream.xinfo_groups(%s) WHERE name = %s""", (self.stream, self.name))
        return float(rows[0][0] or 0) if rows else 0

    async def wait(self, db: Link) -> None:
        """Takes no entry and holds no snapshot, so its connection can be dropped at any moment."""
        try:
            await db.query("CALL stream.xwaitgroup(%s, %s, '5s')", (self.stream, self.name))
        except psycopg.errors.QueryCanceled:
            pass        # a short statement_timeout

    async def read(self, db: Link, function: str, count: int,
                   done: Sequence[str] = ()) -> list[Entry]:
        """Reads with xreadgroup or xconsume.  The same statement acknowledges done first."""
        limit = f"CASE WHEN {ACKNOWLEDGE} >= 0 THEN %s::bigint END" if done else "%s"
        values = (*self.me, id_array(done), count) if done else (count,)
        rows = await db.query(f"""SELECT id::text, deliveries,
                stream.unpack_text(fields, null_on_error => true)::text
            FROM stream.{function}(%s, %s, %s, count => {limit})""", (*self.me, *values))
        return [Entry(id, deliveries + 1, text) for id, deliveries, text in rows]

    async def extend(self, db: Link, ids: list[str]) -> set[str]:
        """Restarts the visibility timeouts, and returns the ids that this consumer has lost."""
        rows = await db.query("""SELECT id FROM unnest(%s::text[]) id
            WHERE stream.xextend(%s, %s, %s, id) = 0""", (id_array(ids), *self.me))
        return {id for id, in rows}

    async def settle(self, db: Link, ids: list[str], outcome: Outcome) -> None:
        if outcome == DONE:
            await db.query(f"SELECT {ACKNOWLEDGE}", (*self.me, id_array(ids)))
            return
        if outcome.delay and time.monotonic() >= self.backoff_valid_until:
            await self.look_up_backoff(db)
        await db.query(
            "SELECT stream.xnack_owned(%s, %s, %s, %s, %s::text[], reason => %s, delay => %s)",
            (*self.me, outcome.mode, id_array(ids), outcome.reason,
             outcome.delay if self.lacks_backoff else None))

    def failure(self, entry: Entry, error: BaseException) -> Outcome:
        """Whatever a handler raises, the server must accept the reason."""
        text = "".join(traceback.format_exception_only(type(error), error)).strip()
        reason = text[:REASON_LENGTH].replace("\0", "").encode(self.encoding, "replace").decode()
        if isinstance(error, Fatal):
            return Outcome("FATAL", reason)
        return Outcome("FAIL", reason, BACKOFF[min(entry.attempt, len(BACKOFF)) - 1])
