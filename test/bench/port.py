"""The Redis port beside a Redis that syncs every write.  Both get the same clients, over TCP."""

import resource
import selectors
import socket
import time
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from pathlib import Path
from statistics import median
from typing import Callable, ContextManager, Iterator

from queues import stream
from rates import BATCHES, CLIENTS, SECONDS, compare, program
from servers import CONNINFO, Redis, connect, output, pg_config, postgres, redis

IDLE_CLIENTS = 5000
WORKERS = 1000
CROWDS = 50, 500
JOBS = 100
READERS = 1000

Server = Callable[[int], ContextManager[int]]


@cache
def free_port(name: str) -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


class Client(Redis):
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.file = self.socket.makefile("rwb")

    def send(self, line: str) -> None:
        self.socket.sendall(f"{line}\r\n".encode())

    def close(self) -> None:
        self.file.close()
        self.socket.close()


@contextmanager
def our_port(entries: int) -> Iterator[int]:
    """Like redis(): this many events wait for group g of stream q."""
    port = free_port("stream")
    postgres.use("fsync=on", "min_wal_size=2GB", "max_connections=100", "stream.redis_user=bench",
                 f"stream.redis_port={port}", "stream.redis_address=127.0.0.1")
    with connect() as db:
        db.reset()
        if not db.value("SELECT to_regrole('bench') IS NOT NULL"):
            db.run("CREATE ROLE bench LOGIN PASSWORD 'bench'",
                   "GRANT EXECUTE ON PROCEDURE redis_serve TO bench")
        db.run("CHECKPOINT", *stream(entries), "SELECT xowner('q', 'bench')", "CALL fold()")
    while True:
        try:
            Client(port).close()
            break
        except ConnectionRefusedError:
            time.sleep(0.02)
    yield port


@contextmanager
def redis_port(entries: int) -> Iterator[int]:
    with our_port(0), redis(entries) as client:
        client.call("CONFIG", "SET", "bind", "127.0.0.1", "port", free_port("redis"))
        yield free_port("redis")


SERVERS: dict[str, Server] = {"redis": redis_port, "stream": our_port}


def run_add(server: Server, clients: int, pipeline: int) -> int:
    requests = int(SECONDS * 10_000 * pipeline ** 0.75) // pipeline * pipeline
    with connect_to(server, 0) as (port, client), connect() as db:
        event = db.value("""SELECT ARRAY(SELECT unnest(ARRAY[key, value])
            FROM jsonb_each_text((SELECT payload FROM sample.event LIMIT 1)))""")
        began = time.monotonic()
        output("redis-benchmark", "-q", "-p", port, "-c", clients, "-P", pipeline, "-n", requests,
               "XADD", "q", "*", *event)
        return int(int(client.call("XLEN", "q")) / (time.monotonic() - began))


@contextmanager
def connect_to(server: Server, entries: int) -> Iterator[tuple[int, Client]]:
    with server(entries) as port:
        client = Client(port)
        yield port, client
        client.close()


def add() -> None:
    runs = [(CLIENTS, 1, 1.0), (CLIENTS, 16, 0.8), *((n, 1, 1.0) for n in CROWDS)]
    for clients, pipeline, target in runs:
        compare(f"Redis port: XADD, {clients} clients, pipelines of {pipeline} (target {target})",
                {name: partial(run_add, server, clients, pipeline)
                 for name, server in SERVERS.items()})


def run_consume(server: Server, clients: int, count: int, trips: int) -> int:
    with server(BATCHES[100]) as port:
        return int(output(program("peers"), "consume", port, "q", "g", clients, count, trips,
                          SECONDS))


def consume() -> None:
    for trips, how in (1, "pipelined"), (2, "in two round trips"):
        compare(f"Redis port: read 10 and acknowledge, {how}, {CLIENTS} clients (target 1.3)",
                {name: partial(run_consume, server, CLIENTS, 10, trips)
                 for name, server in SERVERS.items()})
    for clients in CROWDS:
        for count, target in (1, 1.0), (10, 1.5):
            compare(f"Redis port: read {count}, then acknowledge, {clients} clients "
                    f"(target {target})",
                    {name: partial(run_consume, server, clients, count, 2)
                     for name, server in SERVERS.items()})


def run_mixed(server: Server, job: tuple[str, ...]) -> int:
    """Jobs per second.  In the job's commands, {} stands for a new id."""
    with connect_to(server, 0) as (_, client):
        client.call("XADD", "q", "1-0", "n", 1)
        done, began = 0, time.monotonic()
        while time.monotonic() - began < SECONDS:
            commands = [command.format(f"2-{done + n}") for n in range(JOBS) for command in job]
            client.send("\r\n".join(commands))
            for _ in commands:
                client.reply()
            done += JOBS
        return int(done / (time.monotonic() - began))


def mixed() -> None:
    add_entry = "XADD q {} n 1"
    jobs = {
        "XADD, XTRIM": (add_entry, "XTRIM q MAXLEN 1000"),
        "XADD, XREADGROUP, XACK, XDEL": (
            add_entry, "XREADGROUP GROUP g c COUNT 1 STREAMS q >", "XACK q g {}", "XDEL q {}"),
        "MULTI, XADD, EXPIRE, EXEC": ("MULTI", add_entry, "EXPIRE q 1000", "EXEC")}
    for what, job in jobs.items():
        compare(f"Redis port: pipelines of {JOBS} times {what}, one client",
                {name: partial(run_mixed, server, job) for name, server in SERVERS.items()})


def milliseconds(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return (time.monotonic() - began) * 1000


def run_crowd(server: Server) -> dict[str, float]:
    with connect_to(server, 0) as (port, producer), ExitStack() as stack:
        waiting = stack.enter_context(selectors.DefaultSelector())

        def join() -> Client:
            client = Client(port)
            stack.callback(client.close)
            client.call("PING")
            return client

        def block(worker: Client) -> None:
            worker.send(f"XREADGROUP GROUP g c{worker.socket.fileno()} COUNT 1 BLOCK 0 STREAMS q >")

        def deliver() -> None:
            entry = producer.call("XADD", "q", "*", "n", 1)
            ready = waiting.select(10)
            if not ready or ready[0][0].data.reply()[0][1][0][0] != entry:
                raise SystemExit("no worker has received the entry")
            block(ready[0][0].data)

        figures = {"connect and PING, mean": milliseconds(
            lambda: [join() for _ in range(IDLE_CLIENTS)]) / IDLE_CLIENTS}
        for _ in range(WORKERS):
            worker = join()
            block(worker)
            waiting.register(worker.socket, selectors.EVENT_READ, worker)
        while f"blocked_clients:{WORKERS}\r" not in producer.call("INFO", "clients"):
            time.sleep(0.02)
        figures["new client's PING"] = milliseconds(join)
        figures["psql, SELECT 1"] = milliseconds(
            lambda: output(f"{pg_config('bindir')}/psql", "-Xc", "SELECT 1", CONNINFO))
        times = sorted(milliseconds(deliver) for _ in range(2 * WORKERS))
        figures["XADD to worker, median"] = median(times)
        figures["XADD to worker, p99"] = times[len(times) * 99 // 100]
        return figures


def raise_file_limit() -> None:
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))


def print_figures(figures: dict[str, dict[str, float]]) -> None:
    print(f"  {'':24}{'redis':>10}{'stream':>10}")
    for what in figures["stream"]:
        print(f"  {what:24}{figures['redis'][what]:10.2f}{figures['stream'][what]:10.2f}")


def crowd() -> None:
    raise_file_limit()
    figures = {name: run_crowd(server) for name, server in SERVERS.items()}
    print(f"\nRedis port: {IDLE_CLIENTS:,} idle clients, {WORKERS:,} blocked workers of one group, "
          "max_connections = 100: ms")
    print_figures(figures)


def cpu_ms(pid: int) -> float:
    """Of a process and its living descendants."""
    try:
        tasks = list(Path(f"/proc/{pid}/task").iterdir())
        return sum(int((task / "schedstat").read_text().split()[0]) / 1e6
                   + sum(cpu_ms(int(child)) for child in (task / "children").read_text().split())
                   for task in tasks)
    except OSError:
        return 0


def server_pid(client: Client) -> int:
    for line in client.call("INFO", "server").split():
        if line.startswith("process_id:"):
            return int(line.split(":")[1])
    with connect() as db:
        return int(db.value("SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)"))


def run_readers(server: Server) -> dict[str, float]:
    with connect_to(server, 0) as (port, producer), ExitStack() as stack:
        with connect() as db:
            db.run("GRANT INSERT ON stream.streams TO bench")
        readers = [Client(port) for _ in range(READERS)]

        def deliver(n: int) -> None:
            entry = producer.call("XADD", f"user{n}", "*", "n", 1)
            if readers[n].reply()[0][1][0][0] != entry:
                raise SystemExit("a reader has not received its entry")
            readers[n].send(f"XREAD BLOCK 0 STREAMS user{n} {entry}")

        for n, reader in enumerate(readers):
            stack.callback(reader.close)
            reader.send(f"XREAD BLOCK 0 STREAMS user{n} 0")
        while f"blocked_clients:{READERS}\r" not in producer.call("INFO", "clients"):
            time.sleep(0.02)
        pid = server_pid(producer)
        time.sleep(4)       # until spare backends have exited
        before = cpu_ms(pid)
        time.sleep(SECONDS)
        figures = {"idle CPU per second": (cpu_ms(pid) - before) / SECONDS}
        times = sorted(milliseconds(partial(deliver, n)) for n in range(READERS))
        figures["XADD to reader, median"] = median(times)
        figures["XADD to reader, p99"] = times[len(times) * 99 // 100]
        return figures


def separate_readers() -> None:
    raise_file_limit()
    figures = {name: run_readers(server) for name, server in SERVERS.items()}
    print(f"\nRedis port: {READERS:,} blocked readers of different streams, "
          "max_connections = 100: ms (target for idle CPU 30)")
    print_figures(figures)
