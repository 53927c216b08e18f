"""A job's savepoints and who has written or locked in them, so that no rollback harms another."""

from dataclasses import dataclass, field
from typing import Any

NESTED = "stream_nested_"       # begins the name of a savepoint that stands for a transaction


@dataclass(eq=False)
class Savepoint:
    owner: Any
    name: str
    shared: bool = False    # another handle has run a statement since
    writers: set[Any] = field(default_factory=set)      # after it, and before the next
    lockers: set[Any] = field(default_factory=set)      # likewise, but they have only taken locks


def same_writes(before: bytes | None, after: bytes | None) -> bool:
    """The first word of write_mark() stands for writes, and the second for locks."""
    return bool(before and after and before.split()[0] == after.split()[0])


class History(list[Savepoint]):
    """One handle runs between two results of write_mark().  Their difference shows what it did."""

    mark: bytes | None = None
    active: Any = None      # the handle that has run a statement since the mark

    def since(self, name: str) -> list[Savepoint]:
        """The newest savepoint of that name, and those after it."""
        return next((self[at:] for at in reversed(range(len(self))) if self[at].name == name), [])

    def note(self, mark: bytes | None) -> None:
        if self and self.active and (mark is None or mark != self.mark):
            only_locked = same_writes(self.mark, mark)
            (self[-1].lockers if only_locked else self[-1].writers).add(self.active)
        self.mark, self.active = mark, None

    def run(self, handle: Any, pipelined: bool) -> None:
        if self.active not in (None, handle):
            self.note(None)
        self.active = handle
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
        savepoints cover the ORM's statements, and the ORM's savepoints cover its own.  A savepoint
        may also release the locks of a transaction that has ended.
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
            lost |= not (covers and (handle._autocommit or other._autocommit))
        self[-len(undone):] = [start]
        start.writers, start.lockers, self.active = set(), set(), None
        return lost
