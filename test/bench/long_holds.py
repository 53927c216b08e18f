"""The longest hold of a lock by the calls that could block appends, on a large stream."""

import os

from holds import PROBED, Hold, forget_holds, probe_installed, take_holds
from rates import ROUNDS
from servers import connect, postgres

ENTRIES = int(os.environ.get("START", 5)) * 1_000_000
STEP = 10_000           # entries in a transaction
UNSAVED = 70_000        # entries that nearly fill the default stream.fold_size
EPOCH = "timestamptz '2026-01-01'"


def in_steps(total: int, statement: str) -> str:
    """Runs a statement over generate_series n from 1 to total, in many transactions."""
    return f"""DO $$ BEGIN FOR done IN 0..{total - 1} BY {STEP} LOOP
        PERFORM {statement} FROM generate_series(done + 1, least(done + {STEP}, {total})) n;
        COMMIT; END LOOP; END $$"""


def at(n: object) -> str:
    return f"{EPOCH} + ({n}) * interval '1 s'"


def fill(key: str, entries: int, note: int, after: int = 0) -> str:
    return in_steps(entries, f"""count(xadd('{key}', {at(f"{after} + n")},
        fields('amount', n, 'note', repeat('x', {note}))))""")


def delete(key: str, entries: int, condition: str) -> tuple[str, ...]:
    return (f"SELECT xdrop('{key}')", fill(key, entries + 1, 0), "CALL fold()", in_steps(
        entries, f"xdel('{key}', array_agg(streamid({at('n')})) FILTER (WHERE {condition}))"))


def retrying(jobs: int, every: int) -> tuple[str, ...]:
    """A queue far above its limit, in which one job of so many is retrying."""
    settle = f"""(SELECT count(CASE (fields->>'amount')::int % {every}
        WHEN 1 THEN xnack('held', 'g', 'FAIL', id, delay => '1 day') ELSE xack('held', 'g', id) END)
        FROM xreadgroup('held', 'g', 'c', count => {STEP})), count(*)"""
    return ("SELECT xdrop('held')", "SELECT xgroup_declare('held', 'g')", fill("held", jobs, 0),
            in_steps(jobs, settle), "CALL fold()",
            """SELECT xdeclare('held', '{"maxlen": 1000}')""")


def cancelled(ranges: int) -> tuple[str, ...]:
    """Every other job is cancelled, and the others have finished."""
    cancel = f"xcancel('cut', 'g', array_agg(streamid({at('n')})) FILTER (WHERE n % 2 = 0))"
    finish = f"(SELECT count(*) FROM xconsume('cut', 'g', 'c', {STEP})), count(*)"
    return ("SELECT xdrop('cut')", "SELECT xgroup_declare('cut', 'g')", fill("cut", 2 * ranges, 0),
            in_steps(2 * ranges, cancel), in_steps(ranges, finish))


def tenants(count: int) -> tuple[str, ...]:
    """Each has a job waiting, and a read has indexed them."""
    return ("SELECT xdrop('fair')", fill("fair", count, 0),
            """SELECT xgroup_declare('fair', 'g', '{"fair_key": "amount"}')""",
            "SELECT count(*) FROM xconsume('fair', 'g', 'c', 100)")


def scattered(count: int) -> tuple[str, ...]:
    """Half of the tenants wait for a retry.  They were served in an order of their own."""
    fail = f"""(SELECT xnack('fair', 'g', 'FAIL', array_agg(id), delay => '1 day')
        FROM xreadgroup('fair', 'g', 'c', count => {STEP})), count(*)"""
    return (*tenants(count), """SELECT xgroup_declare('fair', 'g', '{"rate_per_key": 1000}')""",
            in_steps(count // 2, fail))


def rolled_back(statement: str) -> str:
    return f"BEGIN; {statement}; ROLLBACK"


SETUP = ("SELECT xgroup_declare('acked', 'g')", fill("acked", 500_001, 90),
         in_steps(500_000, f"(SELECT count(*) FROM xconsume('acked', 'g', 'c', {STEP})), count(*)"),
         "SET stream.test_point = 'leave'", "CALL fold()", "RESET stream.test_point",
         "CREATE FOREIGN TABLE sales(id streamid, at timestamptz, amount int) SERVER stream",
         fill("sales", ENTRIES - UNSAVED, 380), "ALTER SYSTEM SET stream.fold_size = 0",
         "SELECT pg_reload_conf()", "CALL fold()",
         fill("sales", UNSAVED, 380, after=ENTRIES - UNSAVED))
KEYS = ("""SELECT xdeclare('keys', '{"idmp_duration": "1 day"}')""",
        in_steps(300_000, "count(xadd_once('keys', fields('n', n), n::text))"))
LATEST = "SELECT amount FROM sales WHERE at > {} ORDER BY id DESC LIMIT 1"

# The last statement of each is measured, in a new session.
CALLS = {
    "ACKED trim of 500,000 evicted entries": (rolled_back(
        f"SELECT xtrim('acked', minid => {at(600_000)}, refs => 'ACKED')"),),
    "planning a time range": (LATEST.format(at(1000)),),
    "counting it": (f"SELECT count(*) FROM sales WHERE at > {at(1000)}",),
    "counting up to a moment ago": (f"SELECT xcount('sales', {at(1000)}, {at(ENTRIES - 99)})",),
    "counting half of what is not checkpointed": (
        f"SELECT xcount('sales', {at(ENTRIES - UNSAVED // 2)})",),
    "a new group": ("SELECT xgroup_destroy('sales', 'g')",
                    f"SELECT xgroup_create('sales', 'g', {at(1000)})"),
    "deciding an exact trim": (rolled_back(f"SELECT xtrim('sales', {2 * UNSAVED})"),),
    "upkeep among 100,000 retrying jobs": (*retrying(200_000, 2), "CALL upkeep()"),
    "an append behind them": (*retrying(200_000, 2), "SELECT xadd('held', fields('amount', 0))"),
    "upkeep behind a few": (*retrying(200_000, STEP), "CALL upkeep()"),
    "a purge that fills its part of the ring": (
        "SELECT xdrop('purged')", fill("purged", UNSAVED, 90), "SELECT xtrim('purged', 0)"),
    "clearing that ring": ("CALL compact('purged')",),
    "a replay among 100,000 cancelled ranges": (
        *cancelled(100_000), f"SELECT xreplay('cut', 'g', {at(1000)}, {at(1100)})"),
    "a checkpoint of them": (*cancelled(100_000), "CALL fold()"),
    "a rewind past them": (*cancelled(100_000), "SELECT xgroup_setid('cut', 'g', '0')"),
    "the first read with 100,000 tenants": tenants(100_000),
    "health, when half of them are retrying": (
        *scattered(100_000), "SELECT * FROM health WHERE stream = 'fair'"),
    "the counts of that queue": ("SELECT * FROM queues WHERE stream = 'fair'",),
    "a rewind with 100,000 tenants": (*tenants(100_000), "SELECT xgroup_setid('fair', 'g', '0')"),
    "destroying that group": (*tenants(100_000), "SELECT xgroup_destroy('fair', 'g')"),
    "ANALYZE": ("ANALYZE sales",),
    "a parallel scan": ("SELECT sum(amount) FROM sales",),
    "a checkpoint": ("SELECT xadd('sales', fields('amount', 0))", "CALL fold()"),
    "one that joins 40,000 tombstones": (*delete("joined", 50_000, "n % 10 > 1"), "CALL fold()"),
    "one that drops 300,000 tombstones": (*delete("dropped", 300_000, "true"), "CALL fold()"),
    "one that copies 300,000 keys": ("SELECT xadd('keys', fields('n', 0))", "CALL fold()")}

# These are measured under a snapshot that is so many commits old.
COMMITS = 20_000
QUEUE = ("SELECT xqueue('live', 'any'), xgroup_create('live', 'g', '0')",
         "SELECT xadd('live', fields('n', n)) FROM generate_series(1, 10) n")
OLD_SNAPSHOT_CALLS = {
    "the length": "SELECT xlen('live')",
    "counting a time range": "SELECT xcount('live', now() - interval '1 hour')",
    "the latest entry": "SELECT * FROM xrevrange('live', count => 1)",
    "health": "SELECT * FROM health WHERE stream = 'live'",
    "the counts of queues": "SELECT * FROM queues WHERE stream = 'live'",
    "a group's read": "SELECT * FROM xconsume('live', 'g', 'c', 100)",
    "an unordered group's read": "SELECT * FROM xconsume('live', 'any', 'c', 100)"}


def longest_holds(*statements: str) -> tuple[Hold, int]:
    with connect() as db:
        db.run(*statements[:-1])
    with connect() as db:
        db.run("SELECT xlen('sales')")
        forget_holds()
        db.run(statements[-1])
    return longest_logged()


def longest_logged() -> tuple[Hold, int]:
    """The longest hold, and the number of holds of over half of that."""
    holds = take_holds(0)
    longest = max(holds, default=Hold(0, ()))
    return longest, sum(hold.us > longest.us / 2 for hold in holds)


def print_row(name: str, runs: list[tuple[Hold, int]]) -> None:
    (us, callers), times = min(runs)
    print(f"  {name:44}", f"{us / 1000:6.1f} in {callers[0]}, {times} times" if us else "   < 1")


def old_snapshot_holds() -> None:
    print(f"under a snapshot that is {COMMITS:,} commits old (target 2)")
    with connect() as producer, connect() as reader:
        producer.run(*QUEUE, "SET synchronous_commit = off")
        reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT xlen('live')", "SAVEPOINT s")
        producer.run(f"""DO $$ BEGIN FOR n IN 1..{COMMITS} LOOP
            PERFORM xadd('live', fields('n', n)); COMMIT; END LOOP; END $$""")
        for name, statement in OLD_SNAPSHOT_CALLS.items():
            runs = []
            for _ in range(ROUNDS):
                forget_holds()
                reader.run(statement, "ROLLBACK TO s")
                runs.append(longest_logged())
            print_row(name, runs)
        reader.run("ROLLBACK")


def long_holds() -> None:
    with probe_installed():
        for memory in "256MB", "2GB":
            postgres.use(f"stream.memory={memory}", "autovacuum=off", wrapper=PROBED)
            with connect() as db:
                db.reset()
                db.run(*SETUP)
                print(f"\nlongest hold in ms of CPU time, {ENTRIES:,} entries in {memory}, "
                      f"lowest of {ROUNDS} runs (target 2, except for the last)")
                for name, statements in CALLS.items():
                    db.run(*(KEYS if "keys" in name else ()))
                    print_row(name, [longest_holds(*statements) for _ in range(ROUNDS)])
                old_snapshot_holds()
                db.run("ALTER SYSTEM RESET stream.fold_size")
                db.reset()
