"""The process runs one suspect at a time, so that a job that kills it dies alone.

A suspect is a job whose last attempt ended without an outcome; xtake sets those apart.

1. A queue reads normally until xtake reports a suspect.  Its deliveries are the queue's claim.
2. The gate goes to the smallest claim among the queues that have a free slot, once every queue has
   made its first read.  The neighbours of a poison job thus come before its next attempt.
3. The holder takes one suspect.  Meanwhile all claimants read past their suspects.
4. After the outcome, the holder reads normally to renew its claim, and then frees the gate.
"""

import asyncio
import contextlib
import os
import threading
from typing import Callable, NamedTuple


class Gate:
    """Workers in several threads share it."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self.lock = threading.Lock()
        self.unread: set[Seat] = set()
        self.claims: dict[Seat, int] = {}
        self.holder: Seat | None = None

    def wake_claimants(self) -> None:
        for seat in self.claims:
            with contextlib.suppress(RuntimeError):     # its loop is closed
                seat.loop.call_soon_threadsafe(seat.wake)


gate = Gate()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=gate.reset)


class Plan(NamedTuple):
    suspects: int | None    # for xtake
    frees_gate: bool = False


class Seat:
    """A queue's place at the gate."""

    def __init__(self, has_room: Callable[[], bool], wake: Callable[[], None]) -> None:
        self.has_room = has_room
        self.wake = wake
        self.loop = asyncio.get_running_loop()
        self.taking: Plan | None = None     # step 3
        self.renewing = False               # step 4
        with gate.lock:
            gate.unread.add(self)

    @property
    def skips(self) -> bool:
        return self in gate.claims

    @property
    def must_wait(self) -> bool:
        return bool(gate.unread) and self in gate.claims and gate.holder is not self

    def plan(self) -> Plan:
        """For a read that is about to be sent."""
        with gate.lock:
            if self.renewing:
                self.renewing = False
                return Plan(None, frees_gate=True)
            if self not in gate.claims:
                return Plan(None)
            claim = gate.claims[self]
            if gate.holder or any(other < claim and seat.has_room()
                                  for seat, other in gate.claims.items()):
                return Plan(0)
            gate.holder, self.taking = self, Plan(claim)
            return self.taking

    def observe(self, plan: Plan, suspect: int | None) -> None:
        """Takes the report of a read."""
        with gate.lock:
            changed = plan.frees_gate or self in gate.unread
            gate.unread.discard(self)
            if plan.frees_gate and gate.holder is self:
                gate.holder = None
            if plan.suspects is None and suspect:
                gate.claims[self] = suspect
            elif plan.suspects is None and gate.holder is not self:
                changed |= gate.claims.pop(self, None) is not None
            if changed and not gate.unread:
                gate.wake_claimants()

    def finish(self, plan: Plan) -> None:
        """The jobs of that read have their outcome, or there were none."""
        if plan is self.taking:
            self.taking, self.renewing = None, True
            self.wake()

    def withdraw(self, plan: Plan | None = None) -> None:
        """After that read has failed, or for good.  A running suspect keeps the gate."""
        frees = plan is None or plan.frees_gate or plan is self.taking
        if frees:
            self.taking, self.renewing = None, False
        self.observe(Plan(None, frees), None)
