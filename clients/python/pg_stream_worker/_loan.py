"""The connection that a transactional handler borrows.

A handle is a psycopg connection object that shares the real one's socket and lock.  Everything
that psycopg sends, also for a cursor, COPY or a pipeline, passes through its wait(), which refuses
once the attempt has ended.  A transaction that the handler opens becomes a savepoint.
"""

import contextlib
import contextvars
import functools
import importlib
import re
from typing import Any, Callable, Generator, Iterator, cast

import psycopg.sql
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

from ._history import NESTED, UNKNOWN, History, Step, may_write
from ._job import StartupError
from ._threads import resolved

BEGIN = re.compile(r"\s*(BEGIN(\s+WORK|\s+TRANSACTION)?|START\s+TRANSACTION)[\s;]*", re.I)
END = re.compile(r"\s*(?:(COMMIT|END)|ROLLBACK|ABORT)(\s+WORK|\s+TRANSACTION)?"
                 r"(\s+AND(\s+NO)?\s+CHAIN)?[\s;]*", re.I)
SAVEPOINT = re.compile(r'\s*(SAVEPOINT|RELEASE|ROLLBACK)\b[\w\s]*\s("[^"]+"|\w+)[\s;]*', re.I)

ENDED = "the job's attempt has ended, so its db cannot be used"
NOT_YOURS = ("a job handler must not {}; for a nested transaction use job.db.transaction(), and "
             "give an ORM job.connect")
SHARED = ("rolling this transaction back would also undo what the handler has written beside it "
          "on job.db; commit it, or end it first")

# The private members of psycopg that handles rely on.
PRIVATE = {psycopg.Connection: "_adapters _autocommit _check_connection_ok _exec_command lock wait "
                               "_notice_handlers _notify_handlers _num_transactions _start_query",
           psycopg.Cursor: "_execute_gen"}

Commands = Generator[Any, Any, None]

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
            raise RuntimeError("job_engine() works only in a transactional handler's own thread; "
                               "in another, use create_engine(..., creator=job.connect)")
        return loan.lend(autocommit=False)

    # A pool would give one job's connection to another.
    options["poolclass"] = importlib.import_module("sqlalchemy").NullPool
    if is_async:
        return importlib.import_module("sqlalchemy.ext.asyncio").create_async_engine(
            "postgresql+psycopg://", async_creator=lambda: resolved(connect()), **options)
    return importlib.import_module("sqlalchemy").create_engine(
        "postgresql+psycopg://", creator=connect, **options)


@contextlib.contextmanager
def lending(loan: "Loan | None") -> Iterator[Any]:
    """Yields the job's db, if it has one, and ends the loan with the block."""
    outer = current.set(loan)
    try:
        yield loan and loan.lend()
    finally:
        with contextlib.suppress(ValueError):   # an abandoned task is collected elsewhere
            current.reset(outer)
        if loan:
            loan.close()


class Loan:
    """One attempt's use of a connection."""

    def __init__(self, connection: Any) -> None:
        check_psycopg()
        self.connection = connection
        self.ended = False
        self.misuse: Exception | None = None    # it fails the attempt, even if it is caught
        self.history = History()
        self.savepoints = 0
        self.conflict = False                   # a statement has failed to serialize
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
            cursor_factory=translating(psycopg.AsyncCursor if is_async else psycopg.Cursor),
            server_cursor_factory=translating(self.connection.server_cursor_factory))
        return handle

    @property
    def aborted(self) -> bool:
        return bool(self.connection.pgconn.transaction_status == TransactionStatus.INERROR)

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


class Handle:
    _loan: Loan
    _autocommit: bool
    _nested: Step | None = None     # the savepoint that stands for its transaction
    _sql = UNKNOWN                  # the statement that is about to start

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

    def _start_query(self) -> Commands:
        """psycopg runs this before each statement, to begin a transaction if there is none."""
        sql, self._sql, loan = self._sql, UNKNOWN, self._loan
        if end := END.fullmatch(sql):
            yield from self._finish(commit=bool(end[1]))
            return
        if (begins := BEGIN.fullmatch(sql)) and self._nested:
            raise loan.refuse("the job's db already has a nested transaction")
        if begins or not (self._autocommit or self._nested):
            loan.savepoints += 1
            self._nested = Step(self, savepoint=f"{NESTED}{loan.savepoints}")
            loan.history.append(self._nested)
            yield from self._run(f"SAVEPOINT {self._nested.savepoint}")
        yield from self._follow("" if begins else sql)

    def _run(self, command: Any, *args: Any, **kwargs: Any) -> Any:
        return getattr(super(), "_exec_command")(command, *args, **kwargs)

    def _exec_command(self, command: Any, *args: Any, **kwargs: Any) -> Any:
        """The savepoints of transaction() come this way, and a named cursor's FETCH."""
        if SAVEPOINT.fullmatch(sql := self._text(command)):
            yield from self._follow(sql)
        return (yield from self._run(command, *args, **kwargs))

    def _text(self, query: Any) -> str:
        if isinstance(query, psycopg.sql.Composable):
            query = query.as_bytes(cast(Any, self))
        if isinstance(query, bytes):
            query = query.decode(errors="replace")
        return query if isinstance(query, str) else UNKNOWN

    def _follow(self, sql: str) -> Commands:
        history = self._loan.history
        if not (match := SAVEPOINT.fullmatch(sql)):
            if history:
                history.append(Step(self, sql))
            return
        verb, name = match[1].upper(), match[2].strip('"') if '"' in match[2] else match[2].lower()
        if verb == "ROLLBACK" and (start := history.find(name)):
            yield from self._undo(start)
        elif verb == "SAVEPOINT" and not self._loan.aborted:
            history.append(Step(self, savepoint=name))
        elif not self._loan.aborted and (start := history.find(name)):
            history.release(start)

    def _undo(self, start: Step) -> Commands:
        """Precedes a ROLLBACK TO, and refuses it if it costs another its write or transaction."""
        if others := self._loan.history.undo(start, self):
            yield from self._run(f'ROLLBACK TO "{start.savepoint}"')    # ends an aborted state
            if any(step is step.handle._nested for step in others) or (
                    yield from may_write(others, self._run)):
                raise self._loan.refuse(SHARED)

    def _finish(self, commit: bool) -> Commands:
        """Stands for the handle's COMMIT or ROLLBACK."""
        start, self._nested, history = self._nested, None, self._loan.history
        if not start:
            if self._autocommit:
                raise self._loan.refuse(NOT_YOURS.format("COMMIT" if commit else "ROLLBACK"))
            return
        if not (name := start.savepoint) and not commit:
            raise self._loan.refuse(SHARED)     # another's RELEASE has taken its savepoint
        if not commit:
            yield from self._undo(start)
            yield from self._run(f"ROLLBACK TO {name}")
        # RELEASE would take the later savepoints of other handles with it.
        if not name or any(step.savepoint and step.handle is not self
                           for step in history.since(start)):
            start.savepoint = ""
            yield from self._run("SELECT")
        else:
            history.release(start)
            yield from self._run(f"RELEASE {name}")

    def _end_gen(self, commit: bool) -> Commands:
        """An ORM rolls back a session that has only read, which need not undo others' writes."""
        start = self._nested
        if start and start.savepoint and not (commit or self._autocommit or self._loan.aborted):
            steps = self._loan.history.since(start)
            own = [step for step in steps if step.handle is self]
            commit = len(own) < len(steps) and not (yield from may_write(own, self._run))
        yield from self._finish(commit)

    def commit(self: Any) -> Any:
        return self._end(commit=True)

    def rollback(self: Any) -> Any:
        return self._end(commit=False)

    def add_notice_handler(self, callback: Any) -> None:
        """All handles share them, and SQLAlchemy adds the same to each."""
        if not self._loan.ended and callback not in self._loan.connection._notice_handlers:
            self._loan.connection.add_notice_handler(callback)


class Lent(Handle, psycopg.Connection[Any]):
    def wait(self, *args: Any, **kwargs: Any) -> Any:
        with self._loan.use():
            return super().wait(*args, **kwargs)

    def close(self) -> None:
        if self._nested and not self._loan.ended:
            self.rollback()

    def _end(self, commit: bool) -> None:
        with self.lock:
            if self._nested or self._autocommit:
                self.wait(self._end_gen(commit))


class AsyncLent(Handle, psycopg.AsyncConnection[Any]):
    async def wait(self, *args: Any, **kwargs: Any) -> Any:
        with self._loan.use():
            return await super().wait(*args, **kwargs)

    async def close(self) -> None:
        if self._nested and not self._loan.ended:
            await self.rollback()

    async def _end(self, commit: bool) -> None:
        async with self.lock:
            if self._nested or self._autocommit:
                await self.wait(self._end_gen(commit))


class Translating:
    def _execute_gen(self: Any, query: Any, *args: Any, **kwargs: Any) -> Any:
        """It runs under the lock, so no statement gets between a check and its ROLLBACK."""
        sql = self.connection._sql = self.connection._text(query)
        yield from getattr(super(), "_execute_gen")(
            "" if BEGIN.fullmatch(sql) or END.fullmatch(sql) else query, *args, **kwargs)

    def _declare_gen(self: Any, query: Any, *args: Any, **kwargs: Any) -> Any:
        """A named cursor writes only if its query does."""
        self.connection._sql = self.connection._text(query)
        yield from getattr(super(), "_declare_gen")(query, *args, **kwargs)


@functools.cache
def translating(cursor: type) -> type:
    return type(cursor.__name__, (Translating, cursor), {})
