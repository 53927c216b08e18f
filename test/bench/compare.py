"""Selects workloads and reports on them.  Run it through compare.sh."""

import os
import sys
from fnmatch import fnmatch
from typing import Callable

import beside
import cluster
import costs
import dashboards
import everyday
import finding
import growth
import growth_states
import handlers
import keys
import libraries
import long_holds
import repairs
import port
import preload
import rates
import refreshes
import release
import scale
import search
import snapshots
import stall
import standby
import steady
import storage
import windows
from meters import Meter
from servers import RESULTS, pg_config, postgres, version

PEERS = ("redis", "pgq", "pgmq", "release")
SUITES = {"instructions": list(costs.instructions()), "cliffs": list(costs.cliffs()),
          "storage": list(storage.storage()), "finding": list(finding.finding()),
          "repairs": list(repairs.repairs()), "handlers": list(handlers.instructions()),
          "dashboards": [*dashboards.dashboards(), *refreshes.refreshes()],
          "release": list(release.release()), "libraries": list(libraries.libraries()),
          "scale": list(scale.scale()), "search": list(search.search()),
          "preload": list(preload.preload()), "windows": list(windows.windows()),
          "everyday": list(everyday.everyday()), "keys": list(keys.keys()),
          "snapshots": list(snapshots.snapshots())}
# A workload that returns True has missed its target.
TIMED: dict[str, Callable[[], bool | None]] = {
    "batches": rates.batches, "peers": rates.peers, "fanout": rates.fanout,
    "clients": rates.clients, "steady": steady.steady, "port_add": port.add,
    "port_consume": port.consume, "port_crowd": port.crowd, "port_roles": port.roles,
    "port_mixed": port.mixed, "port_readers": port.separate_readers,
    "stall": stall.stall, "shards": cluster.shards, "follower": cluster.follower,
    "standby_add": standby.add, "standby_range": standby.ranges,
    "standby_wakeup": standby.wakeup, "standby_promotion": standby.promotion,
    "handler_start": handlers.start, "handler_memory": handlers.memory,
    "history": dashboards.history, "holds": long_holds.long_holds, "beside": beside.beside}
GROWTH = {f"growth_{name}": states for name, states in growth_states.SEARCHES.items()}
# Short names for the rows that measure one kind of work.
ALIASES = {"million": ["add_jsonb1000"], "range": ["xrange"], "groups": ["batches", "peers"],
           "loop": ["worker", "worker_*"], "held": ["steady", "cliff_old_snapshot"],
           "wal": ["wal_*"], "disk": ["disk_*"], "table_ids": ["foreign_range", "foreign_sent"],
           "table_count": ["dash_ends*"], "table_filter": ["dash_filter*"],
           "table_sums": ["foreign_group"]}
# Rows that miss their target for reasons that are understood, and their ratios.  In the dashboards,
# most of the cost is PostgreSQL's own.  Such a row fails only if it gets worse.
ACCEPTED = {"dash_trunc_x_typed": 1.03, "dash_p95_x_typed": 1.14, "dash_p95_f_typed": 0.92,
            "dash_gapless_x_typed": 1.53, "dash_group_x_typed": 2.14, "dash_latest_x_jsonb": 0.92,
            "typed100_evicted_json": 0.702, "take100_delete": 0.463, "large_cpu_ms": 12.25,
            "take10": 0.64, "take100": 0.46, "consume1": 0.73, "consume10": 0.41, "order_few": 1.13,
            "library_add_json": 0.82, "typed10_json": 0.67, "typed100_json": 0.53,
            "wal_document": 2.08, "redis10": 0.554,
            # Rebuilding whole nodes from a block costs more than decompressing a plain row.
            "search_no_field": 1.19, "search_contains_rows": 1.19,
            # One factor hardly repeats, so its values are converted and cached one by one.
            "refresh_events_product_f_first": 0.71, "refresh_events_product_x_first": 0.70,
            "refresh_readings_product_f_first": 0.57, "refresh_readings_product_x_first": 0.60,
            # A delayed job's three index entries alone cost 0.38 of the table's job.
            "library_node_add_many": 0.655, "library_node_add_many_last": 0.493}
TOLERANCE = 1.01        # for the rounding of those ratios, and differences between runs
measured: dict[Meter, float] = {}


def measure(meter: Meter, label: str) -> float:
    if meter not in measured:
        measured[meter] = meter.measure(label)
    return measured[meter]


def report(cost: costs.Cost) -> bool:
    """Prints a line, and returns False if a target is missed."""
    if cost.peer in PEERS and not version(cost.peer):
        print(f"{cost.name:32} skipped: {cost.peer} is not installed")
        return True
    ours, theirs = measure(cost.ours, cost.name), measure(cost.theirs, f"{cost.name}.peer")
    ratio = ours / theirs
    met = cost.target is None or ratio <= cost.target
    verdict = f"{cost.target:7.2f} {'met' if met else 'MISSED'}" if cost.target else ""
    if not met and ratio <= ACCEPTED.get(cost.name, 0) * TOLERANCE:
        met, verdict = True, f"{cost.target:7.2f} accepted at {ACCEPTED[cost.name]:g}"
    print(f"{cost.name:32}{ours:11,.0f}{theirs:11,.0f} {cost.peer:9}{ratio:6.3f}{verdict}")
    return met


def main(patterns: list[str]) -> int:
    def chosen(*names: str) -> bool:
        return any(fnmatch(name, pattern) for name in names for pattern in patterns)

    if patterns in ([], ["list"]):
        for suite, members in SUITES.items():
            print(f"{suite}:", *(cost.name for cost in members))
        print("timed:", *TIMED)
        print("growth:", *GROWTH)
        for alias, rows in ALIASES.items():
            print(f"{alias}:", *rows)
        return 0
    patterns = [row for pattern in patterns for row in ALIASES.get(pattern, [pattern])]
    known = ["timed", *TIMED, "growth", *GROWTH, *SUITES,
             *(cost.name for members in SUITES.values() for cost in members)]
    for pattern in patterns:
        if not any(fnmatch(name, pattern) for name in known):
            raise SystemExit(f'no such workload: {pattern} ("list" prints their names)')

    RESULTS.mkdir(exist_ok=True)
    print(pg_config("version"), f"{os.cpu_count()} cores",
          *(f"{name} {version(name) or 'not installed'}" for name in ("stream", *PEERS)), sep=", ")
    missed = 0
    for suite, members in SUITES.items():
        if selected := [cost for cost in members if chosen(suite, cost.name)]:
            print(f"\n{suite:32}{'stream':>11}{'peer':>11}{'ratio':>16} target")
            missed += sum(not report(cost) for cost in selected)
    missed += sum(growth.growth(GROWTH[name]) for name in GROWTH if chosen("growth", name))
    for name, workload in TIMED.items():
        if chosen("timed", name):
            missed += bool(workload())
    return 1 if missed and os.environ.get("CHECK") else 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    finally:
        postgres.stop()
