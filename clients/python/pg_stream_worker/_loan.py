"""The connection that a transactional handler borrows.

A handle is a psycopg connection object that shares the real one's socket and lock.  Everything
that psycopg sends, also for a cursor, COPY or a pipeline, passes through its wait(), which refuses
once the attempt has ended.  A transaction that the handler opens becomes a savepoint.

A rollback that harms another handle only marks the attempt as failed.  It does not raise, because
it usually runs while the handler's own exception is on its way out, and that decides the outcome.
"""

import contextlib
import contextvars
import functools
import inspect
import re
import sys
from typing import Any, Awaitable, Callable, Generator, Iterator, cast

import psycopg.sql
from psycopg import errors
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

from . import _collector
from ._history import NESTED, History, Savepoint, inside
from ._job import StartupError
from ._private import unsupported, warn_once

BEGIN = re.compile(r"\s*(BEGIN(\s+WORK|\s+TRANSACTION)?|START\s+TRANSACTION)[\s;]*", re.I)
END = re.compile(r"\s*(?:(COMMIT|END)|ROLLBACK|ABORT)(\s+WORK|\s+TRANSACTION)?"
                 r"(\s+AND(\s+NO)?\s+CHAIN)?[\s;]*", re.I)
SAVEPOINT = re.compile(r'\s*(SAVEPOINT|RELEASE|ROLLBACK)\b[\w\s]*\s("[^"]+"|\w+)[\s;]*', re.I)

ENDED = "the job's attempt has ended, so its db cannot be used"
NOT_YOURS = ("a job handler must not {}; for a nested transaction use job.db.transaction(), and "
             "give an ORM job.connect")
SHARED = ("rolling this transaction back would also undo a write, lock or transaction of another "
          "handle, such as job.db; do that work through the transaction's own handle, as in "
          "add(session, ...), or after it")
OVERLAP = ("transactions or savepoints have overlapped on the job's connection, which cannot "
           "isolate them; run them one after another")
ABANDONED = "the handler has left a session open with uncommitted writes; commit or close it"

# These are only warnings, because no write is lost.
NOT_UNDONE = ("a job handler has used job.db during an ORM's transaction whose rollback or close "
              "did not cover it, so any such write commits with the job; use the ORM's connection "
              "there, as in add(session, ...)")
LEFT_OPEN = ("a job handler has left a session or connection of job.connect open with uncommitted "
             "writes, which commit with the job; commit or close it")

# The private members of psycopg that handles rely on.
PRIVATE = {psycopg.Connection: "_adapters _autocommit _check_connection_ok _exec_command lock wait "
                               "_notice_handlers _notify_handlers _num_transactions _start_query",
           psycopg.Cursor: "_execute_gen",
           getattr(psycopg, "transaction", None): "OutOfOrderTransactionNesting"}

# How handles call those methods, or are called in their place: arguments with self, and keywords.
CALLS: dict[str, tuple[int, dict[str, bool]]] = {
    "_check_connection_ok": (1, {}), "_start_query": (1, {}), "_exec_command": (2, {}),
    "_execute_gen": (2, {"prepare": False})}

Commands = Generator[Any, Any, None]

current: contextvars.ContextVar["Loan | None"] = contextvars.ContextVar("loan", default=None)


def has_member(owner: Any, name: str, connection: Any) -> bool:
    if not hasattr(owner, name):
        return owner is psycopg.Connection and name in vars(connection)
    try:
        if name in CALLS:
            count, keywords = CALLS[name]
            inspect.signature(getattr(owner, name)).bind(*[None] * count, **keywords)
    except TypeError:
        return False
    return True


def check_psycopg(connection: Any) -> None:
    """Call this before lending.  It needs a connection, since only an instance has attributes."""
    if lacking := [name for owner, names in PRIVATE.items() for name in names.split()
                   if not has_member(owner, name, connection)]:
        raise StartupError(
            unsupported("transactional mode", "psycopg", f"it lacks {', '.join(lacking)}"))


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
    """One attempt's use of a connection.  Its handles have cursors of that class, or plain ones."""

    def __init__(self, connection: Any, cursor: type | None = None) -> None:
        self.connection = connection
        self.is_async = isinstance(connection, psycopg.AsyncConnection)
        self.cursor = cursor or (psycopg.AsyncCursor if self.is_async else psycopg.Cursor)
        self.ended = False
        self.misuse: Exception | None = None    # it fails the attempt, even if it is caught
        self.history = History()
        self.savepoints = 0
        self.warnings: set[str] = set()         # logged if the handler returns
        self.conflict = False                   # a statement has failed to serialize
        self.after_commit: list[Callable[[], object]] = []
        self.sessions: list[Any] = []           # the handles of job_engine()
        self.connected: list[Any] = []          # those of job.connect()
        self.collected: set[Any] = set()        # those garbage collected during a statement
        self.identity: Any = None               # the server's answer to _django.IDENTITY
        self.kept_alive: list[object] = []      # until the attempt ends
        self.handlers = [(each, list(each))
                         for each in (connection._notice_handlers, connection._notify_handlers)]

    def close(self) -> None:
        """Ends the attempt, and removes the callbacks that it has added to the connection."""
        self.ended = True
        self.kept_alive.clear()
        for handlers, before in vars(self).pop("handlers", ()):
            handlers[:] = before

    def lend(self, autocommit: bool = True) -> Any:
        """Without autocommit, the handle's first statement opens a nested transaction."""
        handle: Any = object.__new__(AsyncLent if self.is_async else Lent)
        vars(handle).update(
            vars(self.connection), _loan=self, _autocommit=autocommit, _num_transactions=0,
            _adapters=self.connection.adapters, row_factory=tuple_row, _savepoint_names=set(),
            cursor_factory=translating(self.cursor))
        return handle

    def connect(self) -> Any:
        self.connected.append(handle := self.lend(autocommit=False))
        return handle

    def check(self) -> None:
        if self.ended:
            raise psycopg.InterfaceError(ENDED)
        if self.misuse and self.connection.pgconn.transaction_status == TransactionStatus.IDLE:
            raise self.misuse       # a statement would commit by itself

    async def settle(self) -> None:
        """asyncio closes an abandoned cursor.stream() in a later task, which needs the loan."""
        async with self.connection.lock:
            pass

    async def check_result(self, query: Callable[[str], Awaitable[Any]]) -> None:
        """Raises if the job must fail although its handler has returned."""
        if self.misuse:
            raise self.misuse
        must_end = [*self.sessions, *self.collected]
        if any(handle._nested for handle in must_end + self.connected):
            self.history.note((await query("SELECT stream.write_mark()"))[0][0].encode())
            if any(self.history.has_uncommitted(handle) for handle in must_end):
                raise self.refuse(ABANDONED)
            if any(self.history.has_uncommitted(handle) for handle in self.connected):
                warn_once(LEFT_OPEN)
        for message in self.warnings:
            warn_once(message)

    def refuse(self, message: str) -> Exception:
        self.misuse = self.misuse or psycopg.ProgrammingError(message)
        return self.misuse

    @contextlib.contextmanager
    def use(self) -> Iterator[None]:
        self.check()
        try:
            yield
        except errors.SerializationFailure:
            self.conflict = True
            raise
        except (errors.InFailedSqlTransaction, errors.InvalidSavepointSpecification) as error:
            raise self.misuse or error      # the refusal is their cause
        except psycopg.transaction.OutOfOrderTransactionNesting:
            self.refuse(OVERLAP)
            raise
        finally:        # a longer statement may have hidden a ROLLBACK
            if self.connection.pgconn.transaction_status == TransactionStatus.IDLE:
                self.refuse(NOT_YOURS.format("COMMIT or ROLLBACK"))


class Handle:
    pgconn: Any
    _loan: Loan
    _autocommit: bool
    _savepoint_names: set[str]
    _nested: Savepoint | None = None    # it stands for the handle's transaction
    _block: Savepoint | None = None     # that of Django's atomic(), even before it is set
    _sql = ""                           # the statement that is about to start
    _status = property(lambda self: self.pgconn.transaction_status)

    def __del__(self) -> None:
        """The real connection stays open."""

    def cancel(self) -> None:
        if self._may_cancel():
            self._loan.connection.cancel()

    def _may_cancel(self) -> bool:
        """A cursor.stream() that is closed early reads on, since a cancel would abort the job."""
        return not (self._loan.ended or isinstance(sys.exception(), GeneratorExit))

    def _check_connection_ok(self) -> None:
        """The refusal is the same whether or not the real connection has been closed since."""
        self._loan.check()
        self._loan.connection._check_connection_ok()

    def _should_cancel(self) -> bool:
        return self._may_cancel() and bool(self._loan.connection._should_cancel())

    def _start_query(self) -> Commands:
        """psycopg runs this before each statement, to begin a transaction if there is none."""
        sql, self._sql, loan = self._sql, "", self._loan
        if end := END.fullmatch(sql):
            return (yield from self._finish(commit=bool(end[1])))
        if (begins := BEGIN.fullmatch(sql)) and self._nested:
            raise loan.refuse("the job's db already has a nested transaction")
        if begins or not (self._autocommit or self._nested):
            yield from self._begin()
        yield from self._follow(sql)

    def _new_transaction(self, is_atomic: bool = False) -> Savepoint:
        self._loan.savepoints += 1
        start = Savepoint(self, f"{NESTED}{self._loan.savepoints}", is_atomic=is_atomic)
        self._loan.history.enter(start)
        return start

    def _begin(self) -> Commands:
        start = self._block or self._new_transaction()
        yield from self._mark(f"SAVEPOINT {start.name}")
        self._nested = start
        self._loan.history.append(start)

    def _watched(self, commands: Any) -> Any:
        """Precedes whatever psycopg sends, so also the start of a pipeline."""
        if self in self._loan.collected:    # a pool has given it to another session
            self._loan.collected.remove(self)
            yield from self._mark()
            if self._loan.history.has_uncommitted(self):
                self._loan.refuse(ABANDONED)
            yield from self._end_gen(commit=False)
        for each in inside.get():           # job.db may send the first statement of atomic()
            if self._autocommit and self._status == TransactionStatus.INTRANS and (
                    each is each.owner._block and each.owner._loan is self._loan
                    and not each.owner._nested):
                yield from each.owner._begin()
        if self._loan.history.needs_mark(self) and self._status == TransactionStatus.INTRANS:
            yield from self._mark()
        return (yield from commands)

    def _mark(self, command: str = "") -> Any:
        """Asks the server if the active handle has written.  command shares the round trip."""
        if self.pgconn.pipeline_status:     # it would have no result yet
            self._loan.history.note(None)
            return (yield from self._run(command or "SELECT"))
        cursor: Any = psycopg.Cursor(self._loan.connection)     # ours may be starting a pipeline
        yield from cursor._execute_gen(f"{command}; SELECT stream.write_mark()", prepare=False)
        cursor.nextset()
        self._loan.history.note(cursor.pgresult.get_value(0, 0))

    def _run(self, command: Any, *args: Any, **kwargs: Any) -> Any:
        return getattr(super(), "_exec_command")(command, *args, **kwargs)

    def _exec_command(self, command: Any, *args: Any, **kwargs: Any) -> Any:
        """The savepoints of transaction() come this way, and a named cursor's FETCH."""
        yield from self._follow(self._text(command))
        return (yield from self._run(command, *args, **kwargs))

    def _text(self, query: Any) -> str:
        if isinstance(query, psycopg.sql.Composable):
            query = query.as_bytes(cast(Any, self))
        if isinstance(query, bytes):
            query = query.decode(errors="replace")
        return query if isinstance(query, str) else ""

    def _follow(self, sql: str) -> Commands:
        history, aborted = self._loan.history, self._status == TransactionStatus.INERROR
        if not (match := SAVEPOINT.fullmatch(sql)):
            if not aborted:
                history.run(self, pipelined=bool(self.pgconn.pipeline_status))
            return
        verb, name = match[1].upper(), match[2].strip('"') if '"' in match[2] else match[2].lower()
        ended = history.since(name) if verb != "SAVEPOINT" else []
        # Transactions end with a block in which they began, if it is their own or they only read.
        for inner in (each.owner for each in ended[1:] if each is each.owner._nested):
            only_read = verb == "RELEASE" and not history.has_uncommitted(inner)
            if not inner._autocommit and (inner is self is ended[0].owner or only_read):
                inner._nested = None
            elif self._autocommit and verb == "RELEASE":
                inner._nested.kept = inner._nested.actor is ended[0].actor
        if verb == "ROLLBACK" and ended:
            if ended[0].owner is not self and name in self._savepoint_names:
                self._loan.refuse(OVERLAP)      # the server would take the other's for its own
            yield from self._undo(name)
        elif verb == "RELEASE" and not aborted:
            history.release(ended)
        elif verb == "SAVEPOINT" and not aborted:
            if history:
                yield from self._mark()
            else:
                history.note(None)
            history.append(Savepoint(self, name))
            self._savepoint_names.add(name)

    def _undo(self, name: str) -> Commands:
        """Rolls back, and fails the attempt if that costs another a write, lock or transaction."""
        if self._loan.history.undo(name, self):
            self._loan.refuse(SHARED)
        yield from self._mark(f'ROLLBACK TO "{name}"')

    def _finish(self, commit: bool) -> Commands:
        """Stands for the handle's COMMIT or ROLLBACK."""
        start, history = self._nested, self._loan.history
        self._nested = self._block = None
        if not (start or self._autocommit) or commit and start and start.kept:
            return
        # Another handle's RELEASE may have taken its savepoint.
        if not start or start not in history or commit and (
                history.collides(start) or history.passes_lock(start)):
            refusal = self._loan.refuse(
                OVERLAP if start else NOT_YOURS.format("COMMIT" if commit else "ROLLBACK"))
            if commit:
                raise refusal
            return
        if not commit:
            yield from self._undo(start.name)
        # RELEASE would take the later savepoints of other handles with it.
        alone = (ended := history.since(start.name)) and all(each.owner is self for each in ended)
        history.release(ended if alone else ended[:1])
        yield from self._run(f"RELEASE {start.name}" if alone else "SELECT")

    def _end_gen(self, commit: bool) -> Commands:
        """An ORM rolls back a session that has only read, which need not undo others' writes.

        The rollback of atomic() is always meant, so it undoes what its own code wrote on job.db.
        """
        start, history = self._nested, self._loan.history
        if start and start.shared and not (commit or self._autocommit):
            if self._status != TransactionStatus.INERROR:
                yield from self._mark()
                commit = not (history.has_uncommitted(self) or
                              start.is_atomic and any(writer._autocommit for writer in start.own))
            writers = (writer for each in history.since(start.name) for writer in each.writers)
            if commit and any(writer._autocommit for writer in writers):
                self._loan.warnings.add(NOT_UNDONE)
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
    def wait(self, gen: Any, *args: Any, **kwargs: Any) -> Any:
        with self._loan.use():
            return super().wait(self._watched(gen), *args, **kwargs)

    def close(self) -> None:
        if self._nested and not self._loan.ended:
            self.rollback()

    def _end(self, commit: bool) -> None:
        """The garbage collector may call this for an old session while its thread has the lock."""
        if self._nested or self._autocommit:
            self._loan.check()
            if _collector.is_caller() and self.lock.locked() and not (commit or self._autocommit):
                self._loan.collected.add(self)
                return
            with self.lock:
                self.wait(self._end_gen(commit))
        self._block = None


class AsyncLent(Handle, psycopg.AsyncConnection[Any]):
    async def wait(self, gen: Any, *args: Any, **kwargs: Any) -> Any:
        with self._loan.use():
            return await super().wait(self._watched(gen), *args, **kwargs)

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


@functools.lru_cache    # OpenTelemetry has a class for each connection
def translating(cursor: type) -> type:
    return type(cursor.__name__, (Translating, cursor), {})
