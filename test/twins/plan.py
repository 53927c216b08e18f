"""The terms of the twin test.

A *history* is a list of steps on one stream.  It is divided into *epochs* by *pauses*, in which the
clock advances and a twin is disturbed.  A *batch* of histories shares a server, and so a *plan* of
pauses.  In a step, "@" stands for the history's name: that of its stream, foreign table and role.
"""
import random
from typing import NamedTuple

START_MS = 1_900_000_000_000
PAUSES = 18
BATCH = 50
SPILLED_MEMORY = '12MB'     # stream.memory of the twin that spills


class Pause(NamedTuple):
    checkpoint: str         # '', 'save', 'leave' (evict) or 'leave-all' (also the last node)
    seconds: int            # the clock advances by this much
    restart: str = ''       # 'kill', 'stop' or 'quiet'; the last also ends prepared transactions
    erasing: bool = False   # the next epoch is for erase, which waits for other transactions


class Step(NamedTuple):
    epoch: int
    session: str            # '-' is never in a transaction
    call: str               # a name in calls.py, or a kind of step of history.py
    sql: str
    group: str = ''         # the ids in the answer are accounted for in this group, or in all: '*'


Plan = list[Pause]
History = list[Step]


def make_plan(seed: int) -> Plan:
    rng = random.Random(f'plan {seed}')
    checkpoints, ticks = ['', 'save', 'leave', 'leave'], [0, 0, 3, 3, 9, 27]
    if rng.random() < 0.8:
        checkpoints += ['leave-all'] * rng.choice([4, 12])
        ticks += [3600] * rng.randrange(2)
    plan = [Pause(rng.choice(checkpoints), rng.choice(ticks)) for _ in range(PAUSES)]
    first, last = sorted(rng.sample(range(1, PAUSES), 2))
    for i in first, last:
        plan[i] = plan[i]._replace(restart=rng.choice(['kill', 'stop', 'quiet', 'quiet']),
                                   checkpoint=rng.choice(['', plan[i].checkpoint]))

    # erase makes a checkpoint, so it comes after the last replay.
    if plan[last].restart == 'quiet':
        plan[last:last + 1] = [plan[last]._replace(erasing=True), Pause('', 0)]
    return plan
