"""The Redis port beside a Redis that syncs every write.  Both get the same clients, over TCP."""

import random
import resource
import selectors
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from statistics import median
from typing import Callable, ContextManager, Iterator

from queues import backlog
from rates import CLIENTS, ROUNDS, SECONDS, compare, outlasting, prepare, program, spread
from servers import CONNINFO, Redis, connect, output, pg_config, redis

IDLE_CLIENTS = 5000
WORKERS = 1000
CROWDS = 50, 500
JOBS = 100
READERS = 1000
ROLES = 8
CUSTOMERS = 200                 # streams of each role
PIPELINE = 50
WARMUP = 0.5                    # seconds, in which the port starts its backends
ROLE = """DO $$ BEGIN IF to_regrole('bench') IS NULL THEN
    CREATE ROLE bench LOGIN PASSWORD 'bench';
    CREATE ROLE second LOGIN PASSWORD 'second' IN ROLE bench;
    GRANT EXECUTE ON PROCEDURE redis_serve TO bench;
    GRANT INSERT ON stream.streams TO bench;
    END IF; END $$"""

Server = Callable[[int], ContextManager[int]]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


STREAM_PORT = free_port()       # the same in all runs, so that the server is not restarted


class Client(Redis):
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.file = self.socket.makefile("rwb")

    def send(self, line: str) -> None:
        self.socket.sendall(f"{line}\r\n".encode())

    def close(self) -> None:
        self.file.close()
        self.socket.close()


def first_client() -> Client:
    """Connects as soon as the listener has started."""
    while True:
        try:
            return Client(STREAM_PORT)
        except ConnectionRefusedError:
            time.sleep(0.02)


@contextmanager
def our_port(entries: int) -> Iterator[int]:
    """Like redis(): this many events wait for group g of stream q."""
    prepare((ROLE, *backlog(entries), "SELECT xowner('q', 'bench')"),
            ("max_connections=100", "stream.redis_user=bench", f"stream.redis_port={STREAM_PORT}",
             "stream.redis_address=127.0.0.1"))
    first_client().close()
    yield STREAM_PORT


@contextmanager
def redis_port(entries: int) -> Iterator[int]:
    with our_port(0), redis(entries) as client:
        port = free_port()
        client.call("CONFIG", "SET", "bind", "127.0.0.1", "port", port)
        client.call("ACL", "SETUSER", "second", "on", ">second", "~*", "+@all")
        yield port


SERVERS: dict[str, Server] = {"redis": redis_port, "stream": our_port}


def run_load(server: Server, clients: int, work: tuple[object, ...], entries: int = 0,
             options: tuple[str, ...] = ()) -> int:
    """redis_client.c describes the work."""
    with server(entries) as port:
        return int(output(program("redis_client"), *options, port, clients, WARMUP, SECONDS, *work))


@contextmanager
def connect_to(server: Server, entries: int) -> Iterator[tuple[int, Client]]:
    with server(entries) as port:
        client = Client(port)
        yield port, client
        client.close()


# The ratios to Redis 8.8 of the rows that miss their targets, by work and clients.  Most of the
# difference is the relay between the listener and a backend.
ACCEPTED = {("XADD", 1): 0.83, ("XADD", 50): 1.08, ("XADD", 500): 1.02,
            ("read 1 in 2", 1): 0.97, ("read 1 in 2", 8): 1.0, ("read 1 in 2", 50): 0.96,
            ("read 1 in 2", 500): 0.97, ("read 10 in 2", 8): 1.35, ("read 10 in 2", 50): 1.13,
            ("read 10 in 1", 8): 1.11}


def goal(target: float, work: str, clients: int) -> str:
    accepted = ACCEPTED.get((work, clients))
    return f" (target {target}, accepted at {accepted})" if accepted else f" (target {target})"


def add() -> None:
    with our_port(0), connect() as db:
        # redis_client splits a command at its spaces.
        event = db.value("""SELECT string_agg(key || ' ' || replace(value, ' ', '_'), ' ')
            FROM jsonb_each_text((SELECT payload FROM sample.event LIMIT 1))""")

    def row(title: str, clients: int, key: str = "q", pipeline: int = 1,
            options: tuple[str, ...] = ()) -> None:
        work = ("repeat", pipeline, f"XADD {key} * {event}")
        compare(f"Redis port: XADD, {clients} clients{title}",
                {name: partial(run_load, server, clients, work, options=options)
                 for name, server in SERVERS.items()})

    row(goal(0.9, "XADD", 1), 1)
    for clients in CLIENTS, *CROWDS:
        row(goal(1.1, "XADD", clients), clients)
    row(", 1,000 keys (accepted at 0.9)", CROWDS[0], key="{key}")
    row(" of two roles (accepted at 0.95)", CROWDS[0], options=("-u", "second"))
    row(", pipelines of 16 (target 0.8)", CLIENTS, pipeline=16)


def run_role(role: str, keys: int) -> float:
    def send(customers: list[int]) -> None:
        client.send("\r\n".join(f"XADD {role}:{n} MAXLEN 10 * n 1" for n in customers))
        for _ in customers:
            client.reply()

    def send_for(seconds: float) -> float:
        began, sent = time.monotonic(), 0
        while time.monotonic() < began + seconds:
            send(random.sample(range(CUSTOMERS), keys) * (PIPELINE // keys))
            sent += PIPELINE
        return sent / (time.monotonic() - began)

    client = Client(STREAM_PORT)
    client.call("AUTH", role, role)
    send(list(range(CUSTOMERS)))
    send_for(WARMUP)
    rate = send_for(SECONDS)
    client.close()
    return rate


def run_roles(keys: int, flush_ms: int) -> int:
    names = [f"tenant{n}" for n in range(ROLES)]
    with our_port(0), connect() as db, ThreadPoolExecutor(ROLES) as threads:
        for role in names:
            db.run(f"DROP ROLE IF EXISTS {role}",
                   f"CREATE ROLE {role} LOGIN PASSWORD '{role}'",
                   f"GRANT EXECUTE ON PROCEDURE redis_serve TO {role}",
                   f"GRANT INSERT ON stream.streams TO {role}",
                   f"ALTER ROLE {role} SET commit_delay = {flush_ms * 1000}",
                   f"ALTER ROLE {role} SET commit_siblings = 0")
        rate = sum(threads.map(partial(run_role, keys=keys), names))
        db.run("SELECT xdrop(stream) FROM stream.streams WHERE stream LIKE 'tenant%'",
               "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity "
               "WHERE usename LIKE 'tenant%'",
               f"DROP OWNED BY {', '.join(names)}", f"DROP ROLE {', '.join(names)}")
        return int(rate)


def roles() -> None:
    """commit_delay stands for a slow flush, which roles share unless they wait for each other."""
    for flush_ms, title in (30, "flushes of 30 ms (target 0.8)"), (0, "no added delay"):
        compare(f"Redis port: {ROLES} roles, pipelines of {PIPELINE} XADD, {title}",
                {"one key": partial(run_roles, 1, flush_ms),
                 f"{PIPELINE} keys": partial(run_roles, PIPELINE, flush_ms)})


def consume() -> None:
    runs = [*((n, 1, 2, 1.1) for n in (1, CLIENTS, *CROWDS)),
            *((n, 10, 2, 1.4) for n in (CLIENTS, *CROWDS)), (CLIENTS, 10, 1, 1.3)]
    for clients, count, trips, target in runs:
        how = "then acknowledge" if trips == 2 else "XACK pipelined with the next read"
        compare(f"Redis port: read {count}, {how}, {clients} clients"
                + goal(target, f"read {count} in {trips}", clients),
                {name: outlasting(partial(run_load, server, clients, ("consume", count, trips)),
                                  count, WARMUP + SECONDS)
                 for name, server in SERVERS.items()})


def mixed() -> None:
    add_entry = "XADD q {} n 1"
    jobs = {
        "XADD, XTRIM": (add_entry, "XTRIM q MAXLEN 1000"),
        "XADD, XREADGROUP, XACK, XDEL": (
            add_entry, "XREADGROUP GROUP g c COUNT 1 STREAMS q >", "XACK q g {}", "XDEL q {}"),
        "MULTI, XADD, EXPIRE, EXEC": ("MULTI", add_entry, "EXPIRE q 1000", "EXEC")}
    for what, job in jobs.items():
        compare(f"Redis port: pipelines of {JOBS} times {what}, one client",
                {name: partial(run_load, server, 1, ("repeat", JOBS, *job))
                 for name, server in SERVERS.items()})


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


def compare_times(title: str, run: Callable[[Server], dict[str, float]]) -> None:
    raise_file_limit()
    rounds = [{name: run(server) for name, server in SERVERS.items()} for _ in range(ROUNDS)]
    print(f"\nRedis port: {title}, max_connections = 100: ms, median of {ROUNDS}")
    for what in rounds[0]["stream"]:
        times = {name: [figures[name][what] for figures in rounds] for name in SERVERS}
        print(f"  {what:24}", *(f"{name} {median(values):6.2f} {spread(values, '.2f'):18}"
                                for name, values in times.items()))


def crowd() -> None:
    compare_times(f"{IDLE_CLIENTS:,} idle clients, {WORKERS:,} blocked workers of one group",
                  run_crowd)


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
    compare_times(f"{READERS:,} blocked readers of different streams (target for idle CPU 30)",
                  run_readers)
