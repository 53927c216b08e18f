"""Reads with order_key and fair_key, beside the last release.  A job is read and acknowledged."""

import json
from typing import Iterator

from costs import Cost
from meters import Instructions
from queues import Script, read, stream, take
from release import Released

MILLION = 1_000_000
FAILING = 100_000
TENANTS = 100
OPTIONS = {"order": {"order_key": "endpoint"},
           "same": {"order_key": "endpoint", "fair_key": "endpoint"},
           "other": {"order_key": "endpoint", "fair_key": "tenant"},
           "fair": {"fair_key": "endpoint"}}
# Two fields are compared with one, which every release accepts.
PEER = {"other": "same"}
TARGETS = {5: {"order": 1.00, "same": 0.97, "other": 1.05, "fair": 1.05},
           1000: {"order": 0.85, "same": 0.96, "other": 0.80, "fair": 1.05},
           MILLION: {"order": 0.70, "same": 1.08, "other": 0.76, "fair": 1.05}}
FAILING_TARGETS = {"order": 1.07, "other": 0.80}


def append(jobs: int, key: str) -> Script:
    """key is an SQL expression in n.  Each endpoint belongs to one tenant."""
    return tuple(f"""SELECT count(xadd('q', fields('endpoint', k, 'tenant', k % {TENANTS}, 'n', n)))
        FROM generate_series({first}, {min(first + 100_000, jobs) - 1}) n, int4({key}) k"""
                 for first in range(0, jobs, 100_000))


def declare(kind: str) -> str:
    return f"SELECT xgroup_declare('q', 'g', '{json.dumps(OPTIONS[kind])}')"


def healthy(kind: str, keys: int, batch: int = 100) -> Instructions:
    setup = (stream(0)[0], *append(max(keys, 20_000), f"n % {keys}"), declare(kind))
    return Instructions(setup, take(batch), runs=60, warmup=20)


def beside_failing(kind: str) -> Instructions:
    """Every tenth key has a job that backs off, and another one among those that are read."""
    step = MILLION // FAILING
    fail = f"SELECT xnack('q', 'g', 'FAIL', array_agg(id), delay => '1 day') FROM {read(0)}"
    setup = (stream(0)[0], *append(FAILING, f"n * {step}"), fail, *append(MILLION, "n"),
             declare(kind))
    # The first reads after the declaration look at each failing key once, 2,000 in a batch.
    return Instructions(setup, take(100), runs=60, warmup=60)


def keys() -> Iterator[Cost]:
    def released(kind: str, count: int, batch: int = 100) -> Released:
        return Released(healthy(PEER.get(kind, kind), count, batch))

    for count, targets in TARGETS.items():
        for kind, target in targets.items():
            yield Cost(f"keys_{kind}{count}", healthy(kind, count),
                       "release", released(kind, count), target)
    for kind, target in FAILING_TARGETS.items():
        yield Cost(f"keys_{kind}_failing", beside_failing(kind),
                   "release", released(kind, MILLION), target)
    for kind in "order", "same":
        yield Cost(f"keys_{kind}_single", healthy(kind, 1000, 1),
                   "release", released(kind, 1000, 1), 1.07)
