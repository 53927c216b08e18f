"""Repairs and other calls on many jobs in one transaction, beside three other groups.

Each row compares the instructions per job, commit included, with those at a tenth the size.
"""

from dataclasses import dataclass, replace
from typing import Callable, Iterator

from costs import Cost
from meters import Instructions
from queues import Script
from servers import Session, connect

SIZE = 1000
EVERY_OTHER = "FROM xrange('q') WHERE fields->>'k' = '0'"
KILL = ("SELECT xnack('q', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('q', 'g', 'c', count => 0)",
        "SELECT xreclaim('q', 'g', '0', count => 1000000)")


def once(jobs: int, statement: str, *setup: str) -> Instructions:
    groups: Script = (
        """SELECT xgroup_declare('q', 'g', '{"max_deliveries": 5, "dead_letter": "dead"}')""",
        "SELECT xgroup_declare('q', 'other' || n) FROM generate_series(1, 3) n",
        # Ids from the clock take more bytes on a busy machine, which changes counts by a tenth.
        "SELECT xdeclare(key), xsetid(key, '4000000000000-0') FROM unnest('{q,dead}'::text[]) key",
        f"SELECT count(xadd('q', fields('k', n % 2))) FROM generate_series(1, {jobs}) n",
        "CREATE TABLE done(jobs bigint)")
    return Instructions((*groups, *setup), (f"INSERT INTO done {statement}",), runs=1, warmup=0,
                        progress="SELECT coalesce(sum(jobs), 0)::bigint FROM done")


def drained_table(jobs: int) -> Script:
    """Delayed jobs, while the statistics of their table say that it is empty."""
    schedule = f"""SELECT count(xschedule('q', fields('n', n), '2999-01-01'))
        FROM generate_series(1, {jobs}) n"""
    return schedule, "DELETE FROM stream.delayed", "VACUUM ANALYZE stream.delay", schedule


def keyed(jobs: int) -> str:
    return f"""SELECT count(xadd_once('q', fields('k', n), n::text))
        FROM generate_series(1, {jobs}) n"""


def cancel_alone(keys: int) -> Instructions:
    """One cancellation in its own transaction, in a stream that remembers so many keys."""
    setup = ("SELECT xgroup_declare('q', 'g')", keyed(keys))
    cancel = "SELECT xcancel('q', 'g', id) FROM xjobs_range('q', 'g', 'waiting', count => 1)"
    return Instructions(setup, (cancel,), runs=20,
                        progress=f"SELECT {keys} - lag FROM xinfo_groups('q')")


@dataclass(frozen=True)
class BesideProducer(Instructions):
    """A producer has committed so often since the script's snapshot, and is appending again."""

    commits: int = 0

    def profile(self, db: Session) -> int:
        add = "xadd('q', fields('k', 1))"
        db.hold_snapshot()
        with connect() as producer:
            producer.run(f"DO $$ BEGIN FOR n IN 1..{self.commits} LOOP PERFORM {add}; COMMIT; "
                         "END LOOP; END $$", "BEGIN", f"SELECT {add}")
            return super().profile(db)


def cancel_beside_producer(jobs: int) -> Instructions:
    alone = once(jobs, f"SELECT sum(xcancel('q', 'g', id)) {EVERY_OTHER}")
    return BesideProducer(alone.setup, (*alone.script, "COMMIT"), runs=1, warmup=0,
                          progress=alone.progress, commits=jobs // 10)


def replays(jobs: int = 100_000) -> Iterator[Cost]:
    """A handler runs evicted jobs again.  The lock is compared for the call and its commit."""
    handler = """CREATE FUNCTION handle(job stream.job) RETURNS void LANGUAGE sql AS
        $$ INSERT INTO done VALUES (1) $$"""
    work, again = "CALL work('q', 'g', 'handle')", "xreplay('q', 'g', '-', '+')"
    finish = "SELECT count(*) FROM xconsume('q', 'g', 'c', count => 0)"
    first = replace(once(jobs, "", handler), script=(work,), evicted=True)
    yield Cost("replay", replace(first, setup=(*first.setup, finish),
                                 script=(f"SELECT {again}", work)), "first run", first, 1.5)
    yield Cost("replay_locked",
               replace(once(jobs, f"SELECT {again}", finish), evicted=True, locked_only=True),
               "xredrive", replace(once(jobs, "SELECT xredrive('q', 'g')", *KILL), evicted=True,
                                   locked_only=True), 1.0)


def repairs() -> Iterator[Cost]:
    dead = "FROM xjobs_range('q', 'g', 'dead')"
    workloads: dict[str, Callable[[int], Instructions]] = {
        "cancel": lambda n: once(
            n, f"SELECT xcancel('q', 'g', array_agg(id), all_groups => true) {EVERY_OTHER}"),
        "run": lambda n: once(n, f"SELECT xrun('q', 'g', array_agg(id)) {EVERY_OTHER}"),
        "redrive": lambda n: once(n, "SELECT xredrive('q', 'g')", *KILL, "SELECT xtrim('q', 0)"),
        "replay": lambda n: once(n, "SELECT xreplay('q', 'g', '-', '+')",
                                 "SELECT xgroup_setid('q', 'g', '$')"),
        "cancel_delayed": lambda n: once(
            1, """SELECT xcancel('q', 'g', array_agg(id), all_groups => true)
                FROM xjobs_range('q', 'g', 'delayed')""", *drained_table(n)),
        "cancel_each": lambda n: once(
            n, f"SELECT sum(xcancel('q', 'g', id, all_groups => true)) {EVERY_OTHER}"),
        "cancel_producer_each": cancel_beside_producer,
        "cancel_keyed_each": lambda n: once(
            0, "SELECT sum(xcancel('q', 'g', id)) FROM xrange('q')",
            keyed(n)),
        "cancel_keyed_alone": cancel_alone,
        "add_cancel_each": lambda n: once(
            0, f"""SELECT sum(xcancel('q', 'g', xadd_once('q', fields('k', n), n::text)))
                FROM generate_series(1, {n}) n"""),
        "replace_each": lambda n: once(
            n, f"SELECT count(xreplace('q', 'g', id, fields('k', 2))) {EVERY_OTHER}"),
        "replace_dead_each": lambda n: once(
            n, f"SELECT count(xreplace('q', 'g', id, fields('k', 2))) {dead}", *KILL),
        "redrive_each": lambda n: once(n, f"SELECT sum(xredrive('q', 'g', id)) {dead}", *KILL),
        "read_each": lambda n: once(
            n, f"""SELECT count(*) FROM generate_series(1, {n}) i,
                xreadgroup('q', 'g', 'c', count => least(i, 1))""",
            *KILL, "SELECT xredrive('q', 'g')"),
        "maxlen_each": lambda n: once(
            10 * n, f"""SELECT count(xadd('q', fields('k', n), maxlen => {10 * n}))
                FROM generate_series(1, {10 * n}) n""")}
    for name, workload in workloads.items():
        yield Cost(f"growth_{name}", workload(10 * SIZE), f"at {SIZE}", workload(SIZE), 1.5)
    yield from replays()
