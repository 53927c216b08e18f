"""The process runs one suspect at a time, so that a job that kills it dies alone.

A suspect is a job that was interrupted twice in a row, or in its last attempt; xtake reports it.

1. An ordinary read stops at suspects and reports their fewest deliveries: the queue's claim.
   From then on the queue skips suspects.
2. Once every queue has made its first read, the smallest claim gets the turn.  A job that keeps
   crashing thus cannot stay ahead of its victims.
3. The holder reads one suspect.  After the outcome, an ordinary read renews its claim.
4. That ends the turn, as does its time limit.

Another crash in its last attempt kills a suspect, so during that turn no other read starts, and
the holder first waits for the running jobs.  Afterwards the others get as much time as it took.
"""

import asyncio
import contextlib
import os
import threading
import time
from dataclasses import dataclass
from typing import Any, Callable, Literal, NamedTuple, Protocol

# A job that has run for this long holds no other back, or one that hangs would stop the process.
PATIENCE_SECONDS = 30
POLL_SECONDS = 0.02


class Claim(NamedTuple):
    """What xtake reports of the next suspect."""

    deliveries: int
    alone: bool


class Plan(NamedTuple):
    suspects: int | None    # for xtake


class Queue(Protocol):
    changed: asyncio.Event
    stopping: bool      # it reads no more

    def newest_start(self) -> float:
        """When the newest of its running reads and jobs began, or -inf.  For any thread."""

    def wake(self) -> None: ...


@dataclass
class Turn:
    holder: "Seat"
    plan: Plan
    alone: bool
    phase: Literal["clearing", "ready", "running", "renewing"] = "clearing"
    since: float | None = None      # when it was ready
    timer: asyncio.TimerHandle | None = None


class Gate:
    """Workers in several threads share it, so changes need the lock."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.seats: set[Seat] = set()
        self.unread: set[Seat] = set()
        self.claims: dict[Seat, Claim] = {}
        self.turn: Turn | None = None
        self.rest_until = 0.0       # the other jobs have their time after a last attempt

    def offer(self) -> None:
        with self.lock:
            if self.turn or self.unread or not self.claims:
                return
            seat, claim = min(self.claims.items(), key=lambda item: item[1].deliveries)
            if claim.alone and (rest := self.rest_until - time.monotonic()) > 0:
                seat.call_later(rest, self.offer)
                return
            self.turn = Turn(seat, Plan(claim.deliveries), claim.alone)
            seat.call_later(0, seat.clear, self.turn)

    def end(self, turn: Turn) -> None:
        self.turn = None
        if turn.timer:
            turn.timer.cancel()
        if turn.alone:
            now = time.monotonic()
            self.rest_until = now + now - (turn.since or now)
            self.notify()

    def notify(self) -> None:
        for seat in self.seats:
            seat.call_later(0, seat.queue.changed.set)


gate = Gate()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: Gate.__init__(gate))


class Seat:
    """A queue's place at the gate.  Only the holder's own thread changes or ends a turn."""

    def __init__(self, queue: Queue) -> None:
        self.queue = queue
        self.loop = asyncio.get_running_loop()
        with gate.lock:
            gate.seats.add(self)
            gate.unread.add(self)

    @property
    def turn(self) -> Turn | None:
        return turn if (turn := gate.turn) and turn.holder is self else None

    @property
    def skips(self) -> bool:
        return self in gate.claims

    @property
    def must_wait(self) -> bool:
        if (turn := gate.turn) and turn.holder is self:
            return turn.phase == "clearing" or turn.alone and turn.phase == "running"
        return bool(turn and turn.alone or gate.unread and self.skips)

    def plan(self) -> Plan:
        """For a read that is about to be sent."""
        if (turn := self.turn) and turn.phase == "ready":
            turn.phase = "running"
            return turn.plan
        return Plan(0 if (turn.phase != "renewing" if turn else self.skips) else None)

    def observe(self, plan: Plan, claim: Claim | None) -> None:
        """Takes the report of a read."""
        if plan.suspects is None:
            self.set_claim(claim, lambda turn: turn.phase == "renewing")

    def finish(self, plan: Plan) -> None:
        """The jobs of that read have their outcome, or there were none."""
        if (turn := self.turn) and turn.plan is plan:
            turn.phase = "renewing"
            if self.queue.stopping:
                self.withdraw()
            self.queue.wake()

    def withdraw(self, plan: Plan | None = None) -> None:
        """A queue that is idle or cannot read holds up no other.  A running suspect goes on."""
        self.set_claim(None, lambda turn: turn.phase != "running" or turn.plan is plan)

    def close(self) -> None:
        """It has given up its jobs."""
        with gate.lock:
            gate.seats.discard(self)
            self.set_claim(None, lambda turn: True)

    def set_claim(self, claim: Claim | None, ends: Callable[[Turn], bool]) -> None:
        with gate.lock:
            if gate.unread == {self}:
                gate.notify()
            gate.unread.discard(self)
            if claim and not self.queue.stopping:
                gate.claims[self] = claim
            else:
                gate.claims.pop(self, None)
            if (turn := self.turn) and ends(turn):
                gate.end(turn)
            gate.offer()

    def clear(self, turn: Turn) -> None:
        """Waits for the running jobs if the suspect must be alone, and starts the time limit."""
        with gate.lock:
            now = time.monotonic()
            if gate.turn is not turn:
                return
            if turn.alone and any(now - seat.queue.newest_start() < PATIENCE_SECONDS
                                  for seat in gate.seats):
                turn.timer = self.loop.call_later(POLL_SECONDS, self.clear, turn)
                return
        turn.phase, turn.since = "ready", now
        turn.timer = self.loop.call_later(PATIENCE_SECONDS, self.lose_patience, turn)
        self.queue.wake()

    def lose_patience(self, turn: Turn) -> None:
        self.withdraw(turn.plan)
        self.queue.wake()

    def call_later(self, seconds: float, function: Callable[..., object], *args: Any) -> None:
        """From any thread."""
        with contextlib.suppress(RuntimeError):     # its loop is closed
            self.loop.call_soon_threadsafe(self.loop.call_later, seconds, function, *args)
