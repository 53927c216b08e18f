"""The latency of an append beside dashboards and checkpoints, for a stream and an outbox table."""

import subprocess
import time
from statistics import median

from rates import ROUNDS, SECONDS, prepare, spread
from release import on_last_release
from servers import CONNINFO, LAST_RELEASE, RUN, connect, postgres, version
from steady import percentile

ENTRIES, STEP = 400_000, 10_000     # they fill most of the default stream.memory
RATE = 200                          # appends a second
DASHBOARDS = 3                      # sessions
TARGET = 2                          # for the ratio of the p99s
NOTE = "repeat('x', 380)"
TIME = f"now() - interval '20 hours' + n * interval '19 hours' / {ENTRIES}"
RECENT = "WHERE at > now() - interval '19 hours'"

SETUP = (
    "CREATE FOREIGN TABLE sales(id streamid, at timestamptz, amount int) SERVER stream",
    f"""DO $$ BEGIN FOR done IN 0..{ENTRIES - 1} BY {STEP} LOOP
        PERFORM count(xadd('sales', {TIME}, fields('amount', n, 'note', {NOTE})))
        FROM generate_series(done + 1, done + {STEP}) n; COMMIT; END LOOP; END $$""",
    """CREATE TABLE outbox_table(id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
        at timestamptz NOT NULL DEFAULT now(), amount int, note text)""",
    f"""INSERT INTO outbox_table(at, amount, note)
        SELECT {TIME}, n, {NOTE} FROM generate_series(1, {ENTRIES}) n""",
    "CREATE INDEX ON outbox_table(at)", "VACUUM ANALYZE outbox_table", "CHECKPOINT")

# For each side: the table that dashboards read, the append, and what runs once a second.
SIDES = {
    "outbox table": ("outbox_table", f"INSERT INTO outbox_table(amount, note) VALUES (1, {NOTE})",
                     ("CHECKPOINT",)),
    "stream": ("sales", f"SELECT xadd('sales', fields('amount', 1, 'note', {NOTE}))",
               ("CALL fold()", "CHECKPOINT"))}


def pgbench(name: str, script: str, *options: str) -> subprocess.Popen[bytes]:
    (RUN / name).write_text(script)
    return subprocess.Popen([postgres.bindir / "pgbench", "-n", "-f", RUN / name, *options,
                             "-T", str(round(2 * SECONDS)), CONNINFO], stdout=subprocess.DEVNULL)


def latencies(table: str, append: str, checkpoint: tuple[str, ...]) -> tuple[float, float]:
    """The p99 and the maximum in ms.  A stall counts against every append that it delays."""
    panels = f"""SELECT count(*) FROM {table} {RECENT};
        SELECT amount FROM {table} {RECENT} ORDER BY id DESC LIMIT 1;
        SELECT sum(amount) FROM {table} {RECENT};"""
    with connect() as db, pgbench("panels.sql", panels, "-c", str(DASHBOARDS)) as dashboards, \
            pgbench("append.sql", append, "-M", "prepared", "-c", "4", "-R", str(RATE), "-l",
                    f"--log-prefix={RUN}/appends") as producer:
        while producer.poll() is None:
            db.run(*checkpoint)
            time.sleep(1)
    if dashboards.returncode or producer.returncode:
        raise SystemExit("pgbench failed")
    log = RUN / f"appends.{producer.pid}"
    values = [int(line.split()[2]) / 1000 for line in log.read_text().splitlines()]
    return percentile(values, 0.99), max(values)


def beside() -> bool:
    """Returns whether the target is missed."""
    prepare(SETUP)
    rounds = [[latencies(*side) for side in SIDES.values()] for _ in range(ROUNDS)]
    sides = dict(zip(SIDES, zip(*rounds)))
    if version("release"):
        with on_last_release():
            prepare(SETUP)
            sides[LAST_RELEASE] = tuple(latencies(*SIDES["stream"]) for _ in range(ROUNDS))
    print(f"\n{RATE} appends a second beside {DASHBOARDS} dashboards and checkpoints: ms, "
          f"median of {ROUNDS} runs of {2 * SECONDS:g} s")
    medians = {}
    for name, runs in sides.items():
        p99s, maxima = zip(*runs)
        medians[name] = median(p99s)
        print(f"  {name:16}p99 {median(p99s):7.1f} {spread(p99s, '.1f'):20}"
              f"maximum {median(maxima):7.1f} {spread(maxima, '.1f')}")
    ratio = float(medians["stream"] / medians["outbox table"])
    print(f"  stream ÷ table, p99 {ratio:7.2f} (target {TARGET})",
          "met" if ratio <= TARGET else "MISSED")
    return ratio > TARGET
