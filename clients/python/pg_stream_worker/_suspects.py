"""The process runs one suspect at a time, so that a job that kills it dies alone.

A suspect is a job whose last attempt ended without an outcome; xtake sets those apart.

1. A queue reads normally until xtake reports a suspect.  Its deliveries are the queue's claim.
2. The gate goes to the smallest claim among the queues that have a free slot, once every queue has
   made its first read.  The neighbours of a poison job thus come before its next attempt.
3. The holder takes one suspect.  Meanwhile all claimants read past their suspects.
4. After the outcome, the holder reads normally to renew its claim, and then frees the gate.

Another crash in its last attempt kills a suspect, so that attempt runs alone: from step 2 on no
queue reads, and the holder first waits for the running jobs.  Afterwards the other jobs get as much
time as the attempt took.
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
    frees_gate: bool = False


class Queue(Protocol):
    changed: asyncio.Event

    def has_room(self) -> bool: ...

    def newest_start(self) -> float:
        """When the newest of its running reads and jobs began, or -inf.  For any thread."""

    def wake(self) -> None: ...


@dataclass
class Solo:
    """An attempt that runs alone."""

    deliveries: int
    phase: Literal["clearing", "ready", "running"] = "clearing"
    since: float | None = None      # when it was ready


class Gate:
    """Workers in several threads share it.  Its methods need the lock."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self.lock = threading.Lock()
        self.seats: set[Seat] = set()
        self.unread: set[Seat] = set()
        self.claims: dict[Seat, Claim] = {}
        self.holder: Seat | None = None
        self.solo: Solo | None = None       # the holder's
        self.rest_until = 0.0               # the other jobs have their time after a solo

    def is_next(self, seat: "Seat") -> bool:
        mine = self.claims[seat].deliveries
        return not self.holder and not any(claim.deliveries < mine and other.queue.has_room()
                                           for other, claim in self.claims.items())

    def offer(self) -> None:
        """A solo does not wait for a read, since its queue may never have a free slot."""
        if self.holder or self.unread or time.monotonic() < self.rest_until:
            return
        for seat, claim in self.claims.items():
            if claim.alone and self.is_next(seat):
                self.holder, self.solo = seat, Solo(claim.deliveries)
                seat.call_later(POLL_SECONDS, seat.clear, self.solo)

    def end_solo(self) -> None:
        if not self.solo:
            return
        now = time.monotonic()
        rest = now - (self.solo.since or now)
        self.solo, self.rest_until = None, now + rest
        for seat in self.seats:
            seat.call_later(0, seat.queue.changed.set)
            seat.call_later(rest + POLL_SECONDS, seat.after_rest)


gate = Gate()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=gate.reset)


class Seat:
    """A queue's place at the gate."""

    def __init__(self, queue: Queue) -> None:
        self.queue = queue
        self.loop = asyncio.get_running_loop()
        self.taking: Plan | None = None     # step 3
        self.renewing = False               # step 4
        self.left = False
        with gate.lock:
            gate.seats.add(self)
            gate.unread.add(self)

    @property
    def skips(self) -> bool:
        return self in gate.claims

    @property
    def must_wait(self) -> bool:
        if solo := gate.solo:
            return not (gate.holder is self and (solo.phase == "ready" or self.renewing))
        return bool(gate.unread) and self in gate.claims and gate.holder is not self

    def plan(self) -> Plan:
        """For a read that is about to be sent."""
        with gate.lock:
            if self.renewing:
                self.renewing = False
                return Plan(None, frees_gate=True)
            if gate.holder is self and gate.solo and gate.solo.phase == "ready":
                gate.solo.phase, self.taking = "running", Plan(gate.solo.deliveries)
                return self.taking
            if self not in gate.claims:
                return Plan(None)
            if gate.claims[self].alone or not gate.is_next(self):
                return Plan(0)
            gate.holder, self.taking = self, Plan(gate.claims[self].deliveries)
            return self.taking

    def observe(self, plan: Plan, claim: Claim | None) -> None:
        """Takes the report of a read."""
        with gate.lock:
            changed = plan.frees_gate or self in gate.unread
            frees = plan.frees_gate and gate.holder is self
            gate.unread.discard(self)
            if frees:
                gate.holder = None
            if plan.suspects is None and claim and not self.left:
                gate.claims[self] = claim
            elif plan.suspects is None and gate.holder is not self:
                changed |= gate.claims.pop(self, None) is not None
            if frees:
                gate.end_solo()
            gate.offer()
            if changed and not gate.unread:
                for seat in gate.claims:
                    seat.call_later(0, seat.queue.wake)

    def finish(self, plan: Plan) -> None:
        """The jobs of that read have their outcome, or there were none."""
        if plan is self.taking and self.left:
            self.withdraw(plan)
        elif plan is self.taking:
            self.taking, self.renewing = None, True
            self.queue.wake()

    def withdraw(self, plan: Plan | None = None) -> None:
        """After that read has failed, or for good.  A running suspect keeps the gate."""
        frees = plan is None or plan.frees_gate or plan is self.taking
        if frees:
            self.taking, self.renewing = None, False
        self.observe(Plan(None, frees), None)

    def leave(self) -> None:
        """The queue reads no more."""
        self.left = True
        if not self.taking:
            self.withdraw()

    def close(self) -> None:
        """It has given up its jobs."""
        self.left = True
        self.withdraw()
        with gate.lock:
            gate.seats.discard(self)

    def clear(self, solo: Solo) -> None:
        """Waits for the running jobs of the process."""
        with gate.lock:
            now = time.monotonic()
            if gate.solo is not solo:
                return
            if any(now - seat.queue.newest_start() < PATIENCE_SECONDS for seat in gate.seats):
                self.loop.call_later(POLL_SECONDS, self.clear, solo)
                return
            solo.phase, solo.since = "ready", now
        self.loop.call_later(PATIENCE_SECONDS, self.lose_patience, solo)
        self.queue.wake()

    def lose_patience(self, solo: Solo) -> None:
        if gate.solo is not solo:
            return
        if solo.phase == "ready":       # all its slots hang
            self.withdraw()
            return
        with gate.lock:
            gate.end_solo()

    def after_rest(self) -> None:
        with gate.lock:
            gate.offer()

    def call_later(self, seconds: float, function: Callable[..., object], *args: Any) -> None:
        """From any thread."""
        with contextlib.suppress(RuntimeError):     # its loop is closed
            self.loop.call_soon_threadsafe(self.loop.call_later, seconds, function, *args)
