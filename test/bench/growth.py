"""Searches for calls whose cost grows with the data, and for long holds of locks.

README.md describes the method.
"""

import os
import re
import select
import time
from contextlib import closing, contextmanager, nullcontext
from functools import cache
from pathlib import Path
from typing import Collection, ContextManager, Iterator, NamedTuple

import growth_large
from growth_caller import LOOP, TRANSACTIONS, in_transaction
from growth_states import APPEND, APPENDS, DIMENSIONS, State, matches
from holds import PROBED, forget_holds, probe_installed, take_holds
from meters import ON_REQUEST, collect, counter
from release import on_last_release
from servers import RESULTS, RUN, Session, connect, postgres
from small_calls import CHECKPOINTS, ROLE, SCHEMA, Call, all_calls, first_value, prepared

FLAT, LINEAR_MAX = 2, 15        # the most that ten times the data may multiply a cost by
SUSPECT = 1.3                   # CPU time that grows by this much more than it should is counted
SUSPECT_US = 75                 # less counts as this much
BEYOND_NOISE = 3                # CPU time this far over its bound needs no count of instructions
RUNS = 3
LONG_US = 25_000                # a longer call must obey a cancel
HOLD_US = 2200                  # the target is 2 ms; this much is accepted, for 2 GHz cores
CACHED_ROWS = 1000              # about the segment rows that a session keeps
CACHED_KB = 4096                # their size
LARGE_READS = "xreadgroup*.large xconsume.large xtake*.large xtrim*.large"
SETTINGS = ("autovacuum=off", "max_parallel_workers_per_gather=0", "stream.max_handlers=0",
            "shared_buffers=128MB", "full_page_writes=off")
# 0 turns background work off.  A short fold_age would also evict the streams of a slow build.
WORKER_SETTINGS = {"fold_size": "DEFAULT", "max_workers": "DEFAULT", "fold_age": "'1s'"}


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

    def delay_of_cancel(self, sql: str, other: "Backend") -> int:
        """The CPU time that the call uses after a cancel."""
        delay, start = 0, self.cpu()
        self.db.pgconn.send_query(sql.encode())
        while self.busy():
            if (now := self.cpu()) > start + LONG_US / 5:
                other.run(f"SELECT cancel({self.pid})")
                while self.busy():
                    pass
                delay = self.cpu() - now
        return delay


@contextmanager
def background_work(on: bool) -> Iterator[None]:
    """Switches it without a restart, which would evict the entries."""
    def switch(on: bool) -> None:
        with connect() as admin:
            admin.run(*(f"ALTER SYSTEM SET stream.{name} = {value if on else 0}"
                        for name, value in WORKER_SETTINGS.items()), "SELECT pg_reload_conf()")

    switch(on)
    try:
        yield
    finally:
        switch(not on)


@cache
def calls() -> dict[str, Call]:
    """In the order in which they run."""
    with connect() as admin:
        growth_large.require_large_calls(admin.value)
        return growth_large.RANGES | LOOP | all_calls(admin.value) | growth_large.LISTS


@cache
def prepare_cluster() -> None:
    with connect() as admin:
        admin.run(ROLE, "GRANT SET ON PARAMETER track_counts, stream.test_point TO app",
                  "CREATE DATABASE growth")


def is_large(name: str) -> bool:
    return ".large" in name


def build(dimension: str, factor: int) -> None:
    """Leaves the queue at its retention limit, with jobs for the calls to consume."""
    size, *statements = DIMENSIONS[dimension]
    with connect() as admin:
        admin.run("DROP DATABASE growth WITH (FORCE)", "CREATE DATABASE growth STRATEGY file_copy")
    with closing(Backend()) as db:
        db.run(f"SET ROLE NONE; {SCHEMA}; "
               f"{growth_large.SCHEMA.format(count=growth_large.COUNT * factor)}; SET ROLE NONE")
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
                          "SELECT xdeclare('q', jsonb_build_object('maxlen', xlen('q') - 200))",
                          "CALL fold()",
                          "SET ROLE NONE; ANALYZE delay, handler, shelf, state"):
            db.run(statement.replace(":n", str(size * factor)))


class Survey:
    """Builds a state, and measures the named calls on it."""

    STEPS: tuple[str, ...] = "load", "replay", "background"     # measured besides the calls
    ROLLBACK = "ROLLBACK"

    def __init__(self, state: State, factor: int, names: Collection[str],
                 counting: bool = False, once: Collection[str] = ()) -> None:
        dimension, place = state
        self.label, self.counting = f"growth_{dimension}.{place}.{factor}x", counting
        self.state, self.factor, self.append = state, factor, APPENDS.get(dimension, APPEND)
        self.costs: dict[str, Cost] = {}
        self.once = set(once)       # calls that are not repeated
        self.holds: dict[tuple[str, str], int] = {}     # the longest for each call and site
        postgres.use(*SETTINGS, wrapper=ON_REQUEST if counting and place != "evicted" else PROBED)
        build(dimension, factor)
        self.begin("load" if place == "evicted" else None)
        replays = place == "evicted" and "replay" in names
        for name in self.calls():
            if replays and name in CHECKPOINTS:
                replays = False
                self.begin("replay")
            if name in names:
                self.costs[name] = self.repeat(name)
            elif replays and not is_large(name):
                for _ in range(RUNS):
                    with self.prepared(name) as sql:
                        self.other.run(sql)

    @staticmethod
    def calls() -> dict[str, Call]:
        return calls()

    def begin(self, restart: str | None) -> None:
        """A restart evicts every checkpointed entry.  Its cost is recorded under the given name."""
        if restart:
            postgres.stop()
            postgres.use(*SETTINGS, wrapper=ON_REQUEST if self.counting else PROBED)
        self.caller, self.other = Backend(self.counting), Backend()
        if restart:
            self.costs[restart] = self.caller.measure("SELECT xlen('q')", f"{self.label}.{restart}")
        self.other.run("SET track_counts = off")

    @contextmanager
    def probing(self, name: str) -> Iterator[None]:
        forget_holds()
        yield
        for hold in take_holds(HOLD_US):
            if not self.state.may_hold(hold.callers, name):
                self.holds[name, hold.site] = max(hold.us, self.holds.get((name, hold.site), 0))

    def repeat(self, name: str) -> Cost:
        """The least work of some runs, and the other costs of the first."""
        label = f"{self.label}.{name}"
        if self.state.place == "evicted" and matches(name, LARGE_READS):
            self.reset_caller()     # or only the smaller queue would be read from its cache
        with self.prepared(name) as sql, self.probing(name):
            cost = self.caller.measure(sql, label)
        scans = cost.rows > CACHED_ROWS / 10    # another run would find its rows cached
        if scans or cost.work > 2 * LONG_US or name in growth_large.LISTS:
            self.once.add(name)
        for _ in range(0 if name in self.once else 1 if self.counting else RUNS - 1):
            with self.prepared(name) as sql, self.probing(name):
                cost = cost._replace(work=min(cost.work, self.caller.work(sql, label)))
        if scans or cost.kB > NEGLIGIBLE.kB and not self.counting:
            self.reset_caller()
        return cost

    def reset_caller(self) -> None:
        """Resets its cache of rows and its peak of memory."""
        self.caller.close()
        self.caller = Backend(self.counting)

    def prepared(self, name: str) -> ContextManager[str]:
        """Another session adds and finishes a job first, so that no cached result stays valid."""
        self.other.run(f"{self.append}; SELECT FROM xconsume('q', 'g', 'c', 1)")
        return prepared(self.call(name), self.other.run)

    def call(self, name: str) -> Call:
        return self.calls()[name]

    def ignores_cancel(self, name: str) -> bool:
        """Does a cancel wait for half of the call, each time?"""
        for _ in range(RUNS):
            with self.prepared(name) as sql:
                delay = self.caller.delay_of_cancel(sql, self.other)
                self.caller.run(self.ROLLBACK)
            if delay < max(LONG_US, self.costs[name].work / 2):
                return False
        return True

    def probe_workers(self) -> None:
        """Lets the background workers run, with a job that is due, until they have checkpointed."""
        since = self.other.run("SELECT now()")
        deadline = time.monotonic() + 120
        with self.probing("background"), background_work(True):
            self.other.run(f"{APPEND}, xschedule('q', payload(), now())")
            while self.other.run(f"SELECT last_round > '{since}' FROM folds") != "t":
                if time.monotonic() > deadline:
                    raise SystemExit(f"{self.label}: no background worker has checkpointed")
                time.sleep(0.05)


class TransactionSurvey(Survey):
    """The calls share one transaction, and each is rolled back to a savepoint."""

    STEPS = ()
    ROLLBACK = "ROLLBACK TO call"

    @staticmethod
    @cache
    def calls() -> dict[str, Call]:
        return in_transaction({name: call for name, call in calls().items()
                               if name not in growth_large.LISTS})

    def begin(self, restart: str | None) -> None:
        super().begin(restart)
        size = str(DIMENSIONS[self.state.dimension][0] * self.factor)
        opening, meanwhile, _ = TRANSACTIONS[self.state.transaction]
        self.own = self.caller.run(opening.replace(":n", size))
        self.caller.run("SAVEPOINT call")
        self.other.run(meanwhile.replace(":n", size))
        self.other.run("SET lock_timeout = '10s'")      # the caller would never let it through

    def reset_caller(self) -> None:
        self.caller.first_peak = self.caller.peak()

    def call(self, name: str) -> Call:
        call = super().call(name)
        return call._replace(sql=call.sql.replace(":own", f"'{self.own}'"))

    @contextmanager
    def prepared(self, name: str) -> Iterator[str]:
        with super().prepared(name) as sql:
            # This rebuilds what the last rollback has invalidated.
            self.caller.run("SELECT FROM xpending('q', 'g', '0-1', '0-1')")
            yield sql
            self.caller.run(self.ROLLBACK)


class RollbackSurvey(Survey):
    """One large batch is rolled back after the restart, which would forget that.

    Only the views run, because a group read would record its jobs as retrying.
    """

    STEPS = ()

    @staticmethod
    @cache
    def calls() -> dict[str, Call]:
        return {name: call for name, call in calls().items()
                if matches(name, "view.* xinfo_* xpending_summary") and not is_large(name)}

    def begin(self, restart: str | None) -> None:
        super().begin(restart)
        size = DIMENSIONS[self.state.dimension][0] * self.factor
        self.other.run(f"BEGIN; SELECT count(*) FROM xconsume('q', 'g', 'c', {size}); ROLLBACK")
        if (failing := int(self.other.run("SELECT failing FROM groups"))) != size:
            raise SystemExit(f"{self.label}: {failing} jobs are rolled back instead of {size}")

    def prepared(self, name: str) -> ContextManager[str]:
        self.other.run(self.append)
        return prepared(self.call(name), self.other.run)


def survey_of(state: State) -> type[Survey]:
    if state.dimension == "rolled_back":
        return RollbackSurvey
    return TransactionSurvey if state.transaction else Survey


def search(state: State) -> list[str]:
    """Returns the findings."""
    def compare(names: Collection[str], counting: bool) -> tuple[dict[str, Cost], Survey]:
        if counting:    # a repeated call finds work done, so repeat it on both sides or on neither
            large = survey(state, 10, names, True)
            small = survey(state, 1, names, True, large.once).costs
        else:           # the larger state must stay
            small = survey(state, 1, names).costs
            large = survey(state, 10, names)
        if "replay" in small:       # both sides are charged for loading the larger checkpoint
            small["replay"] = Cost(*(max(both - load, 0) + larger for both, load, larger in
                                     zip(small["replay"], small["load"], large.costs["load"])))
        return small, large

    def excess(name: str, unit: str = "work") -> float:
        bound, least = FLAT, NEGLIGIBLE
        if state.is_linear(name):     # a second pass is free while the rows are cached
            bound, least = LINEAR_MAX, least._replace(rows=CACHED_ROWS)
        elif name == "replay":        # hundreds of calls may fill the cache on the larger queue
            least = least._replace(kB=(least.kB + CACHED_KB) // FLAT)
        floor, before, after = (getattr(c, unit) for c in (least, small[name], large.costs[name]))
        return float(after / max(before, floor) / bound)

    def is_suspect(name: str) -> bool:
        expected = max(small[name].work, SUSPECT_US)
        if state.is_linear(name):
            expected = 10 * max(expected, NEGLIGIBLE.work)
        return large.costs[name].work >= SUSPECT * expected

    def finding(name: str, unit: str, label: str) -> str:
        before, after = (getattr(costs[name], unit) for costs in (small, large.costs))
        return f"{name}: {before:,} -> {after:,} {label}"

    def confirm_holds(again: Survey) -> None:
        """Keeps those that a new state shows too, since some can happen only once on each."""
        if any(name == "background" for name, _ in holds):
            again.probe_workers()
        for key in list(holds):
            holds[key] = min(holds[key], again.holds.get(key, 0))
            if holds[key] == 0:
                del holds[key]

    dimension, place = state
    survey = survey_of(state)
    names = [name for name in (*survey.calls(), *survey.STEPS)
             if re.search(os.environ.get("GROWTH_CALLS", ""), name) and not state.refuses(name)
             and (dimension in growth_large.DIMENSIONS or not is_large(name))]
    small, large = compare(names, False)
    (RESULTS / f"growth_{dimension}.{place}.txt").write_text(
        "".join(f"{name} {small[name]} {large.costs[name]}\n" for name in small))
    linear = [name for name in small if state.is_linear(name)]
    print(f"{dimension}, {place}: {len(small)} calls, of which {len(linear)} may be linear")
    found = [finding(name, unit, unit) for name in small for unit in Cost._fields[1:]
             if excess(name, unit) > 1]
    found += [f"{name}: delays a cancel" for name in linear
              if name in survey.calls() and name not in growth_large.LISTS
              # These may hold the lock, which defers a cancel.
              and not name.startswith("xcheck") and dimension != "rolled_back"
              and large.costs[name].work > LONG_US and large.ignores_cancel(name)]
    if "background" in names:
        large.probe_workers()
    holds = large.holds

    suspects = [name for name in small if is_suspect(name)]
    if suspects or holds:
        small_again, large_again = compare({*suspects, *(name for name, _ in holds)}, False)
        for costs, again in (small, small_again), (large.costs, large_again.costs):
            costs.update({name: min(costs[name], again[name]) for name in suspects})    # by work
        found += [finding(name, "work", "µs") for name in suspects if excess(name) > BEYOND_NOISE]
        confirm_holds(large_again)
    if holds:
        confirm_holds(survey(state, 10, {name for name, _ in holds}))
    found += [f"{name}: holds a lock for {us:,} µs in {site}" for (name, site), us in holds.items()]

    if suspects := [name for name in suspects if is_suspect(name) and excess(name) <= BEYOND_NOISE]:
        print("  counting the instructions of", *suspects)
        small, large = compare(suspects, True)
        found += [finding(name, "work", "thousand instructions") for name in suspects
                  if excess(name) > 1]
    return found


def growth(states: list[State]) -> int:
    """Prints the findings, and returns their number."""
    missed = 0
    released = bool(os.environ.get("GROWTH_RELEASE"))
    postgres.use(*SETTINGS)
    calls()     # they are checked against this tree's routines, which the last release may lack
    with on_last_release() if released else nullcontext(), probe_installed(released):
        postgres.use(*SETTINGS, wrapper=PROBED)
        prepare_cluster()
        with background_work(False):
            for state in states:
                for finding in search(state):
                    print(f"  MISSED {finding}")
                    missed += 1
        with connect() as admin:
            admin.run("ALTER SYSTEM RESET stream.fold_age")
    return missed
