"""The connection that a transactional handler borrows.

A handle is a psycopg connection object that shares the real one's socket and lock.  Everything
that psycopg sends, also for a cursor, COPY or a pipeline, passes through its wait(), which refuses
once the attempt has ended.  A transaction that the handler opens becomes a savepoint.
"""

import contextlib
import re
from dataclasses import dataclass
from typing import Any, Callable, Generator, Iterator

import psycopg
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

BEGIN = re.compile(r"\s*(BEGIN(\s+WORK|\s+TRANSACTION)?|START\s+TRANSACTION)[\s;]*", re.I)
END = re.compile(r"\s*(?:(COMMIT|END)|ROLLBACK|ABORT)(\s+WORK|\s+TRANSACTION)?"
                 r"(\s+AND(\s+NO)?\s+CHAIN)?[\s;]*", re.I)

ENDED = "the job's attempt has ended, so its db cannot be used"
NOT_YOURS = ("a job handler must not {}; for a nested transaction use job.db.transaction(), and "
             "give an ORM job.connect")


@dataclass
class Nested:
    """A transaction that a handle has opened."""

    savepoint: str
    shared: bool = False    # another handle has run a statement in it


class Loan:
    """One attempt's use of a connection."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        self.ended = False
        self.misuse: Exception | None = None    # it fails the attempt, even if it is caught
        self.nested: dict[Handle, Nested] = {}
        self.savepoints = 0
        self.conflict = False                   # a statement has failed to serialize
        self.after_commit: list[Callable[[], object]] = []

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
        self.nested[handle] = Nested(f"stream_nested_{self.savepoints}")
        return f"SAVEPOINT {self.nested[handle].savepoint}"

    def end(self, handle: "Handle", commit: bool) -> list[str]:
        """The statements that stand for the handle's COMMIT or ROLLBACK."""
        nested = self.nested.pop(handle, None)
        if nested is None and not handle._autocommit:
            return []
        self.check()
        if nested is None:
            raise self.refuse(NOT_YOURS.format("COMMIT" if commit else "ROLLBACK"))
        if nested.shared and not commit:
            raise self.refuse("rolling this transaction back would also undo what the handler has "
                              "run on job.db meanwhile; commit it, or end it first")
        return [f"ROLLBACK TO {nested.savepoint}"] * (not commit) + [f"RELEASE {nested.savepoint}"]


class Handle:
    _loan: Loan
    _autocommit: bool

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
        for owner, nested in self._loan.nested.items():
            nested.shared |= owner is not self
        if not self._autocommit and self not in self._loan.nested:
            yield from self._run([self._loan.begin(self)])

    def _run(self, statements: list[str]) -> Generator[Any, Any, None]:
        for statement in statements:
            yield from getattr(self, "_exec_command")(statement)

    def _translate(self, query: Any) -> Any:
        if not isinstance(query, str):
            return query
        if BEGIN.fullmatch(query):
            self._loan.check()
            if self in self._loan.nested:
                raise self._loan.refuse("the job's db already has a nested transaction")
            return self._loan.begin(self) if self._autocommit else ""
        if end := END.fullmatch(query):
            return "; ".join(self._loan.end(self, commit=bool(end[1])))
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
        if self in self._loan.nested and not self._loan.ended:
            self.rollback()

    def _end(self, commit: bool) -> None:
        if statements := self._loan.end(self, commit):
            with self.lock:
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
        if self in self._loan.nested and not self._loan.ended:
            await self.rollback()

    async def _end(self, commit: bool) -> None:
        if statements := self._loan.end(self, commit):
            async with self.lock:
                await self.wait(self._run(statements))


class LentCursor(psycopg.Cursor[Any]):
    def execute(self, query: Any, *args: Any, **kwargs: Any) -> Any:
        handle: Any = self.connection
        return super().execute(handle._translate(query), *args, **kwargs)


class AsyncLentCursor(psycopg.AsyncCursor[Any]):
    async def execute(self, query: Any, *args: Any, **kwargs: Any) -> Any:
        handle: Any = self.connection
        return await super().execute(handle._translate(query), *args, **kwargs)
