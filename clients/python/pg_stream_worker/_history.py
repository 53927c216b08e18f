"""A job's savepoints and who has written or locked in them, so that no rollback harms another.

A transaction's own code is the thread or task that has begun it, and whatever inherits that context
afterwards, such as a new task.  All other code runs beside the transaction.
"""

import asyncio
import contextvars
import threading
from dataclasses import dataclass, field
from typing import Any

from . import _collector

NESTED = "stream_nested_"       # begins the name of a savepoint that stands for a transaction

# The transactions whose own code is running.
inside: contextvars.ContextVar[tuple["Savepoint", ...]] = contextvars.ContextVar(
    "inside", default=())


def current_actor() -> object:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return threading.current_thread()


@dataclass(eq=False)
class Savepoint:
    owner: Any
    name: str
    shared: bool = False    # another handle has run a statement since
    actor: object = field(default_factory=current_actor)    # the task or thread that has set it
    kept: bool = False      # that actor has released it with a block of job.db; it can only commit
    is_atomic: bool = False     # it stands for a block of Django
    rollbacks: int = 0      # that have reached or passed it
    writers: set[Any] = field(default_factory=set)      # after it, and before the next
    lockers: set[Any] = field(default_factory=set)      # likewise, for locks
    own: set[Any] = field(default_factory=set)      # the handles on which its own code has written
    beside: set[Any] = field(default_factory=set)   # those on which other code has, or has locked


class History(list[Savepoint]):
    """One handle runs between two results of write_mark().  Their difference shows what it did."""

    mark: bytes | None = None
    active: Any = None      # the handle that has run a statement since the mark
    scope: tuple[Savepoint, ...] = ()       # the value of inside for that statement

    def enter(self, start: Savepoint) -> None:
        """Makes the caller the transaction's own code."""
        still_open = (each for each in inside.get() if each in self or each is each.owner._block)
        inside.set((*still_open, start))

    def since(self, name: str) -> list[Savepoint]:
        """The newest savepoint of that name, and those after it."""
        return next((self[at:] for at in reversed(range(len(self))) if self[at].name == name), [])

    def note(self, mark: bytes | None) -> None:
        """The first word of write_mark() stands for writes, and the second for locks."""
        if self and self.active:
            if wrote := not (mark and self.mark) or mark.split()[0] != self.mark.split()[0]:
                self[-1].writers.add(self.active)
            if locked := mark and self.mark and mark.split()[1] != self.mark.split()[1]:
                self[-1].lockers.add(self.active)
            for each in self:
                if each not in self.scope and (wrote or locked):
                    each.beside.add(self.active)
                elif wrote:
                    each.own.add(self.active)
        self.mark, self.active = mark, None

    def run(self, handle: Any, pipelined: bool) -> None:
        if self.active not in (None, handle):
            self.note(None)
        self.active, self.scope = handle, inside.get()
        if pipelined:
            self.note(None)
        for each in self:
            each.shared |= each.owner is not handle

    def needs_mark(self, handle: Any) -> bool:
        """Before it runs a statement.  A handle that has the connection to itself needs none."""
        return bool(self and (self.active or not self.mark)) and (
            self.active not in (None, handle) or any(each.owner is not handle for each in self))

    def collides(self, start: Savepoint) -> bool:
        """Whether this transaction has written or locked, and so has a later one that is open."""
        since = self.since(start.name)
        busy = {handle for each in since for handle in each.writers | each.lockers}
        return start.owner in busy and any(
            each is each.owner._nested and each.owner in busy for each in since[1:])

    def passes_lock(self, start: Savepoint) -> bool:
        """Whether this transaction has written, while another that is open has taken a lock."""
        return any(start.owner in each.writers for each in self.since(start.name)) and any(
            other.owner in each.lockers for other in self if other is other.owner._nested
            for each in self.since(other.name))

    def has_uncommitted(self, handle: Any) -> bool:
        """Whether the handle's open transaction has written, as of the last mark.

        Only one that has written stays open when another handle releases its savepoint.
        """
        return bool(start := handle._nested) and (
            start not in self or any(handle in each.writers for each in self.since(start.name)))

    def release(self, ended: list[Savepoint]) -> None:
        if ended and (at := self.index(ended[0])):
            self[at - 1].writers.update(*(each.writers for each in ended))
            self[at - 1].lockers.update(*(each.lockers for each in ended))
        self[:] = (each for each in self if each not in ended)

    def undo(self, name: str, handle: Any) -> bool:
        """Returns whether that costs another handle a write, a lock or its open transaction.

        job.db, the handle with autocommit, is the connection that an ORM borrows.  So its
        savepoints cover the ORM's statements, and the ORM's savepoints cover its own.  So do its
        transactions and Django's atomic(), but only for their own code, and not if the garbage
        collector ends them.
        A savepoint may also release the locks of a transaction that has ended.
        """
        start = (undone := self.since(name))[0]
        if self.active is start.owner:      # any other has a mark before its last, failed statement
            self.note(None)
        covers = start.owner is handle and not name.startswith(NESTED)
        lost = any(each.owner is not handle and each is each.owner._nested for each in undone[1:])
        writers = {other for each in undone for other in each.writers}
        lockers = {other for each in undone for other in each.lockers
                   if other._nested or not covers}
        for other in (writers | lockers) - {handle}:
            is_own = start.owner is handle and (handle._autocommit or start.is_atomic) and not (
                other in start.beside or _collector.is_caller())
            lost |= not ((covers or is_own) and (handle._autocommit or other._autocommit))
        for each in undone:
            each.rollbacks += 1
        self[-len(undone):] = [start]
        start.writers, start.lockers, self.active = set(), set(), None
        return lost
