"""Producers at a fixed rate and polling consumers; from the middle on, a snapshot is held."""

import json
import math
import os
import subprocess
import time

import chart
from queues import DELETE_ACKED, Script, consume, stream, table, table_take
from rates import prepare, program
from servers import CONNINFO, RESULTS, connect

SECONDS = int(os.environ.get("STEADY_SECONDS", 120))
RATE = int(os.environ.get("RATE", 10_000))
PAIRS = 4                       # of a producer and a consumer
ADD_BATCH = 50
READ_BATCH = 100
PAYLOAD = "payload || jsonb_build_object('due', $1::text)"
EVENTS = f"""sample.event WHERE n = ANY(ARRAY(
    SELECT generate_series(1, {ADD_BATCH}) + (SELECT (random() * 900)::int)))"""


def percentile(values: list[float], fraction: float) -> float:
    return sorted(values)[math.ceil(len(values) * fraction) - 1] if values else math.nan


def run(name: str, setup: Script, add: str, takes: list[str], status: str) -> chart.Series:
    prepare(setup)
    scripts = [script for take in takes for script in (add, take)]
    latencies: list[list[float]] = [[] for _ in range(SECONDS)]
    # A plan made while the table is empty would scan all of its dead rows later.
    conninfo = f"{CONNINFO} options='-c enable_seqscan=off -c enable_bitmapscan=off'"
    with connect() as db, open(os.memfd_create("latencies")) as log:
        with subprocess.Popen([program("client"), conninfo, str(SECONDS),
                               str(RATE / PAIRS / ADD_BATCH), *scripts], stdout=log) as client:
            time.sleep(SECONDS // 2)
            db.hold_snapshot()
        if client.returncode != 0:
            raise SystemExit("the load generator failed")
        db.run("COMMIT")
        print(f"  {name}: {db.value(status)}")
        log.seek(0)
        for line in log:
            acknowledged, due = map(float, line.split())
            if acknowledged < SECONDS:
                latencies[int(acknowledged)].append((acknowledged - due) * 1000)

    for phase, seconds in (("first half", latencies[:SECONDS // 2]),
                           ("old snapshot", latencies[SECONDS // 2:])):
        values = [value for second in seconds for value in second]
        print(f"    {phase:14}{len(values) / len(seconds):8,.0f} entries/s",
              *(f"{label} {percentile(values, fraction):8,.1f} ms"
                for label, fraction in (("p50", 0.5), ("p99", 0.99), ("max", 1))), sep="   ")
    return chart.Series(name, [len(second) for second in latencies],
                        [percentile(second, 0.99) for second in latencies])


def steady() -> None:
    print(f"\n{RATE:,} events/s for {SECONDS} s: time from add to acknowledgement")
    series = [
        run("SKIP LOCKED table", table(0),
            f"INSERT INTO q(payload) SELECT {PAYLOAD} FROM {EVENTS}",
            [f"{table_take(READ_BATCH)[0]}, payload->>'due'"] * PAIRS,
            """SELECT format('%s entries left, %s autovacuum runs', count(*),
                pg_stat_get_autovacuum_count('q'::regclass)) FROM q"""),
        run("stream", (*stream(0), DELETE_ACKED),
            f"SELECT count(xadd('q', pack_json({PAYLOAD}))) FROM {EVENTS}",
            [consume(READ_BATCH, f"c{c}", payload="unpack_text(fields), fields->>'due'")[0]
             for c in range(PAIRS)],
            """SELECT format('%s entries left, last stream checkpoint %s s ago', xlen('q'),
                extract(epoch FROM now() - last_round)::int) FROM stream.folds""")]
    (RESULTS / "steady.json").write_text(json.dumps(series))
    (RESULTS / "steady.svg").write_text(chart.draw(series))
    print(f"  chart: {RESULTS / 'steady.svg'}")
