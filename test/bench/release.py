"""The same work on this tree and on the last release, each with its own libraries.

The workloads use only what that release offered.  A row that costs a tenth more misses its target.
"""

import re
import shutil
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Callable, Iterator

import costs
import port
import queues
import repairs
from costs import BACKLOG, EVENT, RUNS, Cost
from meters import CALLGRIND, NO_BACKGROUND_WORK, Instructions, Meter, calls_of
from queues import Script, stream
from servers import HERE, LAST_RELEASE, RESULTS, RUN, connect, output, postgres

ROOT = HERE.parent.parent
RELEASED = ROOT / "build/optimized" / LAST_RELEASE
TARGET = 1.1
FEW, MANY = 50, 250             # entries in the two runs of a client


@cache
def released_server() -> Path:
    """Builds the release into a copy of the server, creates a cluster, and returns the bindir."""
    output(ROOT / "test/releases/build.sh", "--optimized")
    config = output(ROOT / "test/own-server.sh", "released-server")
    for part in "pkglibdir", "sharedir":
        shutil.copytree(RELEASED / part, output(config, f"--{part}"), dirs_exist_ok=True)
    postgres.stop()
    output("env", f"PG_CONFIG={config}", HERE / "create-cluster.sh", RUN / "released")
    return Path(config).parent


@contextmanager
def on_last_release() -> Iterator[None]:
    current = postgres.bindir, postgres.directory
    postgres.bindir, postgres.directory = released_server(), "released/data"
    try:
        yield
    finally:
        postgres.bindir, postgres.directory = current


@dataclass(frozen=True)
class Released:
    """A meter that runs on the last release."""

    meter: Meter

    def measure(self, label: str) -> float:
        with on_last_release():
            return self.meter.measure(label)


@dataclass(frozen=True)
class Client:
    """Work that a client does on its own connections.  run gets the entries and an event."""

    run: Callable[["Client", int, str], None]
    mode: str
    setup: Callable[[int], Script]
    released: bool = False


def start_profiled(client: Client) -> None:
    """Each process leaves a profile when it exits.  A backend's starts after the fork."""
    settings = (f"stream.redis_port={port.STREAM_PORT}", "stream.redis_address=127.0.0.1")
    postgres.use(*NO_BACKGROUND_WORK, *(settings if client.run is redis_client else ()), wrapper=(
        *CALLGRIND, "--trace-children=yes", "--zero-before=PostgresMain",
        f"--callgrind-out-file={RUN}/whole.%p"))


def totals(client: Client, entries: int, label: str) -> tuple[int, int]:
    """Instructions of the client's backends and the listener, and requests to those backends."""
    postgres.use(*NO_BACKGROUND_WORK)
    with connect() as db:
        db.reset()
        db.run(port.ROLE, *client.setup(entries), "SELECT xowner('q', 'bench')")
        event = db.value(EVENT)
    start_profiled(client)
    client.run(client, entries, event)
    postgres.stop()

    request = "channel_end" if client.run is redis_client else "ReadyForQuery"
    instructions = requests = 0
    for old in RESULTS.glob(f"{label}.[0-9]*.callgrind"):
        old.unlink()
    for profile in sorted(RUN.glob("whole.*")):
        text = profile.read_text()
        total = re.search(r"^totals: (\d+)", text, re.MULTILINE)
        if total and re.search(r" PostgresMain$|^cmd: .*/stream_listener", text, re.MULTILINE):
            instructions += int(total[1])
            requests += calls_of(request, profile) if f" {request}\n" in text else 0
            shutil.copy(profile, RESULTS / f"{label}{profile.suffix}.callgrind")
        profile.unlink()
    if not requests:
        raise SystemExit(f"{label}: Callgrind counted nothing")
    return instructions, requests


measured: dict[Client, list[float]] = {}


@dataclass(frozen=True)
class Served:
    """The server's instructions per entry, or round trips per 100 entries.

    Both are the difference between a long and a short run, which leaves out connecting.
    """

    client: Client
    trips: bool

    def measure(self, label: str) -> float:
        if self.client not in measured:
            few, many = (totals(self.client, entries, label) for entries in (FEW, MANY))
            measured[self.client] = [(b - a) / (MANY - FEW) for a, b in zip(few, many)]
        instructions, trips = measured[self.client]
        return 100 * trips if self.trips else instructions


def redis_client(client: Client, entries: int, _event: str) -> None:
    with closing(port.first_client()) as redis:
        redis.call("AUTH", "bench", "bench")
        if client.mode == "job":
            for _ in range(entries):
                [(_, [(entry, _)])] = redis.call(
                    "XREADGROUP", "GROUP", "g", "c0", "COUNT", 1, "STREAMS", "q", ">")
                redis.call("XACK", "q", "g", entry)
            return
        if client.mode.startswith("range"):
            start = "-"
            for _ in range(entries):
                page = redis.call("XRANGE", "q", start, "+", "COUNT", client.mode[len("range"):])
                start = f"({page[-1][0]}"
            return
        depth = port.PIPELINE if client.mode == "pipeline" else 1
        for _ in range(entries // depth):
            redis.send("\r\n".join(["XADD q * customer Ada amount 12.5"] * depth))
            for _ in range(depth):
                redis.reply()


def library(client: Client, entries: int, event: str, *command: object) -> None:
    output("env", f"PGHOST={RUN}", "PGDATABASE=postgres", "PGUSER=bench", *command, client.mode,
           entries, event)


def node(client: Client, entries: int, event: str) -> None:
    output(ROOT / "clients/build.sh", "node")
    folder = (RELEASED if client.released else ROOT / "build") / "clients/node"
    library(client, entries, event, f"NODE_PATH={ROOT}/clients/node/node_modules", "node",
            HERE / "release_client.mjs", folder)


def python(client: Client, entries: int, event: str) -> None:
    folder = (RELEASED if client.released else ROOT) / "clients/python"
    library(client, entries, event, f"PYTHONPATH={folder}", "/usr/bin/python3", "-B",
            HERE / "release_client.py")


def clients() -> Iterator[tuple[str, Client]]:
    def empty(_entries: int) -> Script:
        return stream(0)

    def packed(entries: int) -> Script:
        """Without the group, which the worker declares."""
        return stream(entries, "pack_json(payload)")[1:]

    def keyed(option: str) -> Callable[[int], Script]:
        declare = f"SELECT xgroup_declare('q', 'g', jsonb_build_object('{option}', 'sku'))"
        return lambda entries: (*stream(entries, "pack_json(payload)"), declare)

    yield "port_add", Client(redis_client, "add", empty)
    yield "port_pipe", Client(redis_client, "pipeline", empty)
    yield "port_job", Client(redis_client, "job", stream)
    yield "port_order", Client(redis_client, "job", keyed("order_key"))
    yield "port_fair", Client(redis_client, "job", keyed("fair_key"))
    for name, run in ("node", node), ("py", python):
        yield f"{name}_order", Client(run, "job", keyed("order_key"))
        yield f"{name}_add", Client(run, "add", empty)
        yield f"{name}_job", Client(run, "job", packed)
        yield f"{name}_txn", Client(run, "transactional", packed)


def statements() -> dict[str, Instructions]:
    def reading(script: Script, runs: int) -> Instructions:
        return Instructions(stream(BACKLOG // 4), script, runs)

    def keyed(option: str) -> Instructions:
        return costs.keyed(option, BACKLOG // 4, "n % 100")

    take = "SELECT id, fields FROM xtake('q', 'g', 'c0', count => 10)"
    return {
        "add_text": costs.stream_add("$1::streamfields"),
        "add_packed": costs.stream_add("pack_text($1::json)"),
        "add_many": replace(
            costs.stream_add(""), runs=5,
            script=("SELECT xadd_many('q', array_fill($1::streamfields, '{100}'))",)),
        "range1": reading(("SELECT id, fields FROM xrange('q', count => 1)",), RUNS[1]),
        "range1000": reading(("SELECT id, fields FROM xrange('q', count => 1000)",), 3),
        "consume1": reading(queues.consume(1), RUNS[1]),
        "consume100": reading(queues.consume(100), 10),
        "take1": reading(queues.take(1), RUNS[1]),
        "read_ack10": reading(queues.read_ack(10), RUNS[10]),
        "xtake10": reading((take, queues.read_ack(10)[1]), RUNS[10]),
        "order": keyed("order_key"),
        "fair": keyed("fair_key"),
        "priority": keyed("priority_key"),
        # 0.5.0 crashes on about 350 jobs.
        "cancel": repairs.once(
            400, f"SELECT xcancel('q', 'g', array_agg(id)) {repairs.EVERY_OTHER}"),
        "redrive": repairs.once(200, "SELECT xredrive('q', 'g')", *repairs.KILL)}


def release() -> Iterator[Cost]:
    for name, work in statements().items():
        yield Cost(f"last_{name}", work, "release", Released(work), TARGET)
    for name, client in clients():
        for suffix, trips in ("", False), ("_trips", True):
            yield Cost(f"last_{name}{suffix}", Served(client, trips), "release",
                       Released(Served(replace(client, released=True), trips)), TARGET)
