"""Searches for calls whose cost grows with the data.  README.md describes the method."""

import os
import re
import select
import time
from contextlib import closing, nullcontext
from functools import cache
from pathlib import Path
from typing import Collection, ContextManager, NamedTuple

from growth_states import APPEND, APPENDS, DIMENSIONS, is_linear
from meters import NO_BACKGROUND_WORK, ON_REQUEST, collect, counter
from release import on_last_release
from servers import RESULTS, RUN, Session, connect, postgres
from small_calls import CHECKPOINTS, ROLE, SCHEMA, Call, all_calls, first_value, prepared

FLAT, LINEAR_MAX = 2, 15        # the most that ten times the data may multiply a cost by
BEYOND_NOISE = 3                # CPU time this far over its bound needs no count of instructions
RUNS = 3
LONG_US = 25_000                # a longer call must obey a cancel, and let appends through
CACHED_ROWS = 1000              # about the segment rows that a session keeps
SETTINGS = (*NO_BACKGROUND_WORK, "stream.max_handlers=0", "shared_buffers=128MB",
            "full_page_writes=off")


class Cost(NamedTuple):
    work: int       # microseconds of CPU time, or thousands of instructions
    rows: int       # read from the extension's tables
    kB: int         # peak of private memory
    xids: int


NEGLIGIBLE = Cost(work=250, rows=30, kB=1500, xids=1)    # a lower cost counts as this much


class Backend:
    def __init__(self, counting: bool = False) -> None:
        self.db = Session.connect(f"host={RUN} dbname=growth options='-c role=app'")
        self.pid = self.db.info.backend_pid
        self.counting, self.profiles = counting, 0
        self.first_peak = self.peak()

    def close(self) -> None:
        self.db.close()

    def run(self, sql: str) -> str:
        return first_value(self.db.pgconn.exec_(sql.encode()))

    def cpu(self) -> int:
        return time.clock_gettime_ns(~self.pid << 3 | 2) // 1000    # as clock_getcpuclockid

    def peak(self) -> int:
        return int(Path(f"/proc/{self.pid}/status").read_text().split("VmPeak:")[1].split()[0])

    def work(self, sql: str, label: str) -> int:
        if self.counting:
            for statement in "SELECT counter_start()", sql, "SELECT counter_stop()":
                self.run(statement)
            self.profiles += 1
            return collect(RUN / f"profile.{self.pid}.{self.profiles}", label) // 1000
        start = self.cpu()
        self.run(sql)
        return self.cpu() - start

    def measure(self, sql: str, label: str) -> Cost:
        before = self.run("SELECT counters()").split()
        work = self.work(sql, label)
        after = self.run("SELECT counters()").split()
        rows, xids = (int(new) - int(old) for new, old in zip(after, before))
        return Cost(work, rows, self.peak() - self.first_peak, xids)

    def busy(self) -> bool:
        select.select([self.db.pgconn.socket], [], [], 0.001)
        self.db.pgconn.consume_input()
        while not self.db.pgconn.is_busy():
            if self.db.pgconn.get_result() is None:
                return False
        return True

    def delay_of(self, sql: str, other: "Backend", cancel: bool) -> int:
        """The CPU time that the call uses after a cancel, or at most during one append."""
        longest, start = 0, self.cpu()
        self.db.pgconn.send_query(sql.encode())
        while self.busy():
            if (now := self.cpu()) > start + LONG_US / 5:
                other.run(f"SELECT cancel({self.pid})" if cancel else APPEND)
                while cancel and self.busy():
                    pass
                longest = max(longest, self.cpu() - now)
        self.run("ROLLBACK")
        return longest


@cache
def calls() -> dict[str, Call]:
    """Also prepares the cluster."""
    postgres.use(*SETTINGS)
    with connect() as admin:
        admin.run(ROLE, "GRANT SET ON PARAMETER track_counts TO app", "CREATE DATABASE growth")
        return all_calls(admin.value)


def build(dimension: str, factor: int) -> None:
    """Leaves the queue at its retention limit, with jobs for the calls to consume."""
    size, *statements = DIMENSIONS[dimension]
    with connect() as admin:
        admin.run("DROP DATABASE growth WITH (FORCE)", "CREATE DATABASE growth STRATEGY file_copy")
    with closing(Backend()) as db:
        db.run(f"SET ROLE NONE; {SCHEMA}; SET ROLE NONE")
        relations = db.run("""SELECT array_agg(oid) FROM pg_class
            WHERE relnamespace = 'stream'::regnamespace AND relkind IN ('r', 'i')""")
        db.run(f"""CREATE FUNCTION counters() RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN
                sum(pg_stat_get_tuples_returned(r) + pg_stat_get_xact_tuples_returned(r))
                || ' ' || pg_snapshot_xmax(pg_current_snapshot())
                FROM unnest('{relations}'::oid[]) r; END $$;
            CREATE FUNCTION cancel(int) RETURNS bool SECURITY DEFINER RETURN pg_cancel_backend($1);
            CREATE FUNCTION counter_start() RETURNS void LANGUAGE C AS '{counter(False)}';
            CREATE FUNCTION counter_stop() RETURNS void LANGUAGE C AS '{counter(False)}';
            RESET ROLE; SET track_counts = off""")
        for statement in (*statements, f"{APPEND} FROM generate_series(1, 300)",
                          "SELECT xcfgset('q', maxlen => xlen('q') - 200)", "CALL fold()",
                          "SET ROLE NONE; ANALYZE delay, handler, shelf, state"):
            db.run(statement.replace(":n", str(size * factor)))


class Survey:
    """Builds a state, and measures the named calls on it."""

    def __init__(self, dimension: str, place: str, factor: int, names: Collection[str],
                 counting: bool) -> None:
        self.label, self.counting = f"growth_{dimension}.{place}.{factor}x", counting
        self.append = APPENDS.get(dimension, APPEND)
        self.costs: dict[str, Cost] = {}
        postgres.use(*SETTINGS, wrapper=ON_REQUEST if counting and place == "memory" else ())
        build(dimension, factor)
        self.begin("load" if place == "evicted" else None)
        replays = place == "evicted" and "replay" in names
        for name in calls():
            if replays and name in CHECKPOINTS:
                replays = False
                self.begin("replay")
            if name in names:
                self.costs[name] = self.repeat(name)
            elif replays:
                for _ in range(RUNS):
                    with self.prepared(name) as sql:
                        self.other.run(sql)

    def begin(self, restart: str | None) -> None:
        """A restart evicts every checkpointed entry.  Its cost is recorded under the given name."""
        if restart:
            postgres.stop()
            postgres.use(*SETTINGS, wrapper=ON_REQUEST if self.counting else ())
        self.caller, self.other = Backend(self.counting), Backend()
        if restart:
            self.costs[restart] = self.caller.measure("SELECT xlen('q')", f"{self.label}.{restart}")
        self.other.run("SET track_counts = off")

    def repeat(self, name: str) -> Cost:
        """The least work of some runs, and the other costs of the first."""
        label = f"{self.label}.{name}"
        with self.prepared(name) as sql:
            cost = self.caller.measure(sql, label)
        scans = cost.rows > CACHED_ROWS / 10    # another run would find its rows cached
        for _ in range(0 if scans or cost.work > 2 * LONG_US else RUNS - 1):
            with self.prepared(name) as sql:
                cost = cost._replace(work=min(cost.work, self.caller.work(sql, label)))
        if scans or cost.kB > NEGLIGIBLE.kB and not self.counting:      # resets cache and peak
            self.caller.close()
            self.caller = Backend(self.counting)
        return cost

    def prepared(self, name: str) -> ContextManager[str]:
        """Another session adds and finishes a job first, so that no cached result stays valid."""
        self.other.run(f"{self.append}; SELECT FROM xconsume('q', 'g', 'c', 1)")
        return prepared(calls()[name], self.other.run)

    def stalls_on(self, name: str, cancel: bool) -> bool:
        """Does a cancel or an append wait for half of the call, each time?"""
        for _ in range(RUNS):
            with self.prepared(name) as sql:
                delay = self.caller.delay_of(sql, self.other, cancel)
            if delay < max(LONG_US, self.costs[name].work / 2):
                return False
        return True


def search(dimension: str, place: str) -> list[str]:
    """Returns the findings."""
    def compare(names: Collection[str], counting: bool) -> tuple[dict[str, Cost], Survey]:
        small = Survey(dimension, place, 1, names, counting).costs
        large = Survey(dimension, place, 10, names, counting)
        if "replay" in small:       # both sides are charged for loading the larger checkpoint
            small["replay"] = Cost(*(max(both - load, 0) + larger for both, load, larger in
                                     zip(small["replay"], small["load"], large.costs["load"])))
        return small, large

    def excess(name: str, unit: str = "work") -> float:
        bound, least = FLAT, NEGLIGIBLE
        if is_linear(name, dimension):     # a second pass is free while the rows are cached
            bound, least = LINEAR_MAX, least._replace(rows=CACHED_ROWS)
        floor, before, after = (getattr(c, unit) for c in (least, small[name], large.costs[name]))
        return float(after / max(before, floor) / bound)

    def finding(name: str, unit: str, label: str) -> str:
        before, after = (getattr(costs[name], unit) for costs in (small, large.costs))
        return f"{name}: {before:,} -> {after:,} {label}"

    names = [name for name in (*calls(), "load", "replay")
             if re.search(os.environ.get("GROWTH_CALLS", ""), name)]
    small, large = compare(names, False)
    (RESULTS / f"growth_{dimension}.{place}.txt").write_text(
        "".join(f"{name} {small[name]} {large.costs[name]}\n" for name in small))
    linear = [name for name in small if is_linear(name, dimension)]
    print(f"{dimension}, {place}: {len(small)} calls, of which {len(linear)} may be linear")
    found = [finding(name, unit, unit) for name in small for unit in Cost._fields[1:]
             if excess(name, unit) > 1]
    found += [f"{name}: delays {'a cancel' if cancel else 'an append'}" for name in linear
              if name in calls() and large.costs[name].work > LONG_US
              for cancel in (True, False) if large.stalls_on(name, cancel)]
    suspects = [name for name in small if excess(name) > 1]
    if suspects:
        small_again, large_again = compare(suspects, False)
        for costs, again in (small, small_again), (large.costs, large_again.costs):
            costs.update({name: min(costs[name], again[name]) for name in suspects})    # by work
        found += [finding(name, "work", "µs") for name in suspects if excess(name) > BEYOND_NOISE]
    if suspects := [name for name in suspects if 1 < excess(name) <= BEYOND_NOISE]:
        print("  counting the instructions of", *suspects)
        small, large = compare(suspects, True)
        found += [finding(name, "work", "thousand instructions") for name in suspects
                  if excess(name) > 1]
    return found


def growth(dimension: str) -> int:
    """Prints the findings, and returns their number."""
    missed = 0
    with on_last_release() if os.environ.get("GROWTH_RELEASE") else nullcontext():
        for place in "memory", "evicted":
            for finding in search(dimension, place):
                print(f"  MISSED {finding}")
                missed += 1
    return missed
