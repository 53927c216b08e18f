"""The connection that a transactional handler borrows.

A handle is a psycopg connection object that shares the real one's socket and lock.  Everything
that psycopg sends, also for a cursor, COPY or a pipeline, passes through its wait(), which refuses
once the attempt has ended.  A transaction that the handler opens becomes a savepoint.
"""

import asyncio
import contextlib
import contextvars
import importlib
import re
import threading
from dataclasses import dataclass
from typing import Any, Callable, Generator, Iterator

import psycopg
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

from ._job import StartupError

BEGIN = re.compile(r"\s*(BEGIN(\s+WORK|\s+TRANSACTION)?|START\s+TRANSACTION)[\s;]*", re.I)
END = re.compile(r"\s*(?:(COMMIT|END)|ROLLBACK|ABORT)(\s+WORK|\s+TRANSACTION)?"
                 r"(\s+AND(\s+NO)?\s+CHAIN)?[\s;]*", re.I)
SAVEPOINT = re.compile(r'\s*(SAVEPOINT|RELEASE|ROLLBACK)\b.*\s"?(\w+)"?[\s;]*', re.I)

ENDED = "the job's attempt has ended, so its db cannot be used"
NOT_YOURS = ("a job handler must not {}; for a nested transaction use job.db.transaction(), and "
             "give an ORM job.connect")
SHARED = ("rolling this transaction back would also undo what the handler has run beside it on "
          "job.db; commit it, or end it first")

# The private members of psycopg that handles rely on.
PRIVATE = {psycopg.Connection: "_adapters _autocommit _check_connection_ok _exec_command lock wait "
                               "_notice_handlers _notify_handlers _num_transactions _start_query",
           psycopg.Cursor: "_execute_gen"}

current: contextvars.ContextVar["Loan | None"] = contextvars.ContextVar("loan", default=None)


def missing(members: dict[Any, str]) -> list[str]:
    """Without a connection, an attribute shows only in the code that sets it."""
    return [name for kind, names in members.items() for name in names.split()
            if not hasattr(kind, name) and not any(
                name in base.__init__.__code__.co_names
                for base in kind.__mro__ if hasattr(base.__init__, "__code__"))]


MISSING = missing(PRIVATE)


def check_psycopg() -> None:
    if MISSING:
        raise StartupError(f"transactional mode does not work with psycopg {psycopg.__version__}, "
                           f"which lacks {', '.join(MISSING)}; update pg-stream-worker")


def job_engine(*, is_async: bool = False, **options: Any) -> Any:
    """An engine of SQLAlchemy 2 that works in the transaction of whichever job uses it."""
    def connect() -> Any:
        if not (loan := current.get()):
            raise RuntimeError("job_engine() works only in a transactional handler")
        return loan.lend(autocommit=False)

    async def connect_async() -> Any:
        return connect()

    # A pool would give one job's connection to another.
    options["poolclass"] = importlib.import_module("sqlalchemy").NullPool
    if is_async:
        return importlib.import_module("sqlalchemy.ext.asyncio").create_async_engine(
            "postgresql+psycopg://", async_creator=connect_async, **options)
    return importlib.import_module("sqlalchemy").create_engine(
        "postgresql+psycopg://", creator=connect, **options)


@dataclass
class Nested:
    """A transaction or savepoint that a handle has opened."""

    savepoint: str
    task: object = None     # this one may use other handles in it
    shared: bool = False    # another handle has run a statement in it


class Loan:
    """One attempt's use of a connection."""

    def __init__(self, connection: Any) -> None:
        check_psycopg()
        self.connection = connection
        self.ended = False
        self.misuse: Exception | None = None    # it fails the attempt, even if it is caught
        self.nested: dict[tuple[Handle, str], Nested] = {}      # a transaction's name is empty
        self.savepoints = 0
        self.conflict = False                   # a statement has failed to serialize
        self.probe_error: Exception | None = None   # the library's own, raised in the handler
        self.after_commit: list[Callable[[], object]] = []
        self.handlers = [(each, list(each))
                         for each in (connection._notice_handlers, connection._notify_handlers)]

    def close(self) -> None:
        """Ends the attempt, and removes the callbacks that it has added to the connection."""
        self.ended = True
        for handlers, before in vars(self).pop("handlers", ()):
            handlers[:] = before

    def lend(self, autocommit: bool = True) -> Any:
        """Without autocommit, the handle's first statement opens a nested transaction."""
        is_async = isinstance(self.connection, psycopg.AsyncConnection)
        handle: Any = object.__new__(AsyncLent if is_async else Lent)
        vars(handle).update(
            vars(self.connection), _loan=self, _autocommit=autocommit, _num_transactions=0,
            _adapters=self.connection.adapters, row_factory=tuple_row,
            cursor_factory=AsyncLentCursor if is_async else LentCursor)
        return handle

    def check(self) -> None:
        if self.ended:
            raise psycopg.InterfaceError(ENDED)
        if self.misuse:
            raise self.misuse

    def refuse(self, message: str) -> Exception:
        self.misuse = self.misuse or psycopg.ProgrammingError(message)
        return self.misuse

    @contextlib.contextmanager
    def use(self) -> Iterator[None]:
        self.check()
        try:
            yield
        except psycopg.errors.SerializationFailure:
            self.conflict = True
            raise
        finally:        # a longer statement may have hidden a ROLLBACK
            if self.connection.pgconn.transaction_status == TransactionStatus.IDLE:
                self.refuse(NOT_YOURS.format("COMMIT or ROLLBACK"))

    def begin(self, handle: "Handle") -> str:
        self.savepoints += 1
        nested = self.nested[handle, ""] = Nested(f"stream_nested_{self.savepoints}")
        return f"SAVEPOINT {nested.savepoint}"

    def end(self, handle: "Handle", commit: bool) -> list[str]:
        """The statements that stand for the handle's COMMIT or ROLLBACK.  Needs the lock."""
        nested = self.nested.pop((handle, ""), None)
        if nested is None and not handle._autocommit:
            return []
        self.check()
        if nested is None:
            raise self.refuse(NOT_YOURS.format("COMMIT" if commit else "ROLLBACK"))
        if nested.shared and not commit:
            raise self.refuse(SHARED)
        if nested.shared:       # RELEASE would take the later savepoints of other handles with it
            return ["SELECT"]
        return [f"ROLLBACK TO {nested.savepoint}"] * (not commit) + [f"RELEASE {nested.savepoint}"]


class Handle:
    _loan: Loan
    _autocommit: bool
    _ending = False     # the next statement stands for COMMIT or ROLLBACK

    def __del__(self) -> None:
        """The real connection stays open."""

    def cancel(self) -> None:
        if not self._loan.ended:
            self._loan.connection.cancel()

    def _check_connection_ok(self) -> None:
        """The refusal is the same whether or not the real connection has been closed since."""
        self._loan.check()
        self._loan.connection._check_connection_ok()

    def _should_cancel(self) -> bool:
        return not self._loan.ended and bool(self._loan.connection._should_cancel())

    def _start_query(self) -> Generator[Any, Any, None]:
        """psycopg runs this before each statement, to begin a transaction if there is none."""
        for (owner, _), nested in self._loan.nested.items():
            nested.shared |= owner is not self and nested.task != self._task()
        ending, self._ending = self._ending, False
        if not (self._autocommit or self._is_nested() or ending):
            yield from self._run([self._loan.begin(self)])

    def _run(self, statements: list[str]) -> Generator[Any, Any, None]:
        for statement in statements:
            yield from getattr(super(), "_exec_command")(statement)

    def _exec_command(self, command: Any, *args: Any, **kwargs: Any) -> Any:
        """The savepoints of transaction() come this way."""
        self._follow(command.decode(errors="replace") if isinstance(command, bytes) else "")
        return (yield from getattr(super(), "_exec_command")(command, *args, **kwargs))

    def _follow(self, query: str) -> None:
        if match := SAVEPOINT.fullmatch(query):
            verb, key, nested = match[1].upper(), (self, match[2].lower()), self._loan.nested
            if verb == "SAVEPOINT":
                nested[key] = Nested(match[2], self._task())
            elif verb == "RELEASE":
                nested.pop(key, None)
            elif key in nested and nested[key].shared:
                raise self._loan.refuse(SHARED)

    def _is_nested(self) -> bool:
        return (self, "") in self._loan.nested

    def _task(self) -> object:
        return asyncio.current_task() if isinstance(self, AsyncLent) else threading.get_ident()

    def add_notice_handler(self, callback: Any) -> None:
        """All handles share them, and SQLAlchemy adds the same to each."""
        if not self._loan.ended and callback not in self._loan.connection._notice_handlers:
            self._loan.connection.add_notice_handler(callback)

    def _translate(self, query: Any) -> Any:
        if not isinstance(query, str):
            return query
        if BEGIN.fullmatch(query):
            self._loan.check()
            if self._is_nested():
                raise self._loan.refuse("the job's db already has a nested transaction")
            return self._loan.begin(self) if self._autocommit else ""
        if end := END.fullmatch(query):
            statements, self._ending = self._loan.end(self, commit=bool(end[1])), True
            return "; ".join(statements)
        self._follow(query)
        return query


class Lent(Handle, psycopg.Connection[Any]):
    def wait(self, *args: Any, **kwargs: Any) -> Any:
        with self._loan.use():
            return super().wait(*args, **kwargs)

    def commit(self) -> None:
        self._end(commit=True)

    def rollback(self) -> None:
        self._end(commit=False)

    def close(self) -> None:
        if self._is_nested() and not self._loan.ended:
            self.rollback()

    def _end(self, commit: bool) -> None:
        with self.lock:
            if statements := self._loan.end(self, commit):
                self.wait(self._run(statements))


class AsyncLent(Handle, psycopg.AsyncConnection[Any]):
    async def wait(self, *args: Any, **kwargs: Any) -> Any:
        with self._loan.use():
            return await super().wait(*args, **kwargs)

    async def commit(self) -> None:
        await self._end(commit=True)

    async def rollback(self) -> None:
        await self._end(commit=False)

    async def close(self) -> None:
        if self._is_nested() and not self._loan.ended:
            await self.rollback()

    async def _end(self, commit: bool) -> None:
        async with self.lock:
            if statements := self._loan.end(self, commit):
                await self.wait(self._run(statements))


class Translating:
    def _execute_gen(self: Any, query: Any, *args: Any, **kwargs: Any) -> Any:
        """It runs under the lock, so no statement gets between a check and its ROLLBACK."""
        yield from getattr(super(), "_execute_gen")(
            self.connection._translate(query), *args, **kwargs)


class LentCursor(Translating, psycopg.Cursor[Any]):
    pass


class AsyncLentCursor(Translating, psycopg.AsyncCursor[Any]):
    pass
