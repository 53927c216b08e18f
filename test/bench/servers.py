"""The private PostgreSQL and Redis servers of compare.sh, and connections to them."""

import os
import shutil
import signal
import socket
import subprocess
import time
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any, Callable, Iterator, Sequence

import psycopg

HERE = Path(__file__).resolve().parent
RESULTS = HERE.parent.parent / "build/compare-results"
RUN = Path(os.environ["RUN"])
CONNINFO = f"host={RUN} dbname=postgres"
REDIS_SOCKET = RUN / "redis.sock"
LAST_RELEASE, LAST_COMMIT = (HERE.parent / "releases/list").read_text().split()[-2:]


def output(*command: object, user: str | None = None) -> str:
    return subprocess.check_output([str(word) for word in command], text=True, user=user).strip()


def server_user() -> str | None:
    return os.environ["SERVER_USER"] if os.getuid() == 0 else None


@cache
def pg_config(option: str) -> str:
    return output(os.environ["PG_CONFIG"], f"--{option}")


@cache
def version(peer: str) -> str | None:
    """The version of Redis, an extension or the last release, or None if it is not installed."""
    if peer == "release":       # which is built from the git history
        found = shutil.which("git") and not subprocess.call(
            ["git", "-C", HERE, "cat-file", "-e", LAST_COMMIT], stderr=subprocess.DEVNULL)
        return LAST_RELEASE if found else None
    if peer == "redis":
        program = shutil.which("redis-server")
        return program and output(program, "--version").split()[2].removeprefix("v=")
    control = Path(pg_config("sharedir"), "extension", f"{peer}.control")
    if not control.exists():
        return None
    return control.read_text().split("default_version")[1].split("'")[1]


def launch(command: Sequence[str], ready: Callable[[], bool]) -> subprocess.Popen[bytes]:
    with open(RESULTS / "server.log", "a") as log:
        process = subprocess.Popen(command, cwd=RUN, user=server_user(), stdout=log, stderr=log)
    while not ready():
        if process.poll() is not None:
            raise SystemExit(f"{command[0]} did not start: see {log.name}")
        time.sleep(0.02)
    return process


class Postgres:
    """A cluster in RUN, restarted whenever a workload needs other settings."""

    def __init__(self, directory: str = "data") -> None:
        self.directory = directory
        self.bindir = Path(pg_config("bindir"))
        self.process: subprocess.Popen[bytes] | None = None
        self.command: list[str] = []

    def use(self, *settings: str, wrapper: Sequence[str] = ()) -> None:
        command = [*wrapper, f"{self.bindir}/postgres", "-D", self.directory, "-k", str(RUN),
                   *(f"--{setting}" for setting in settings)]
        if command != self.command or not self.process:
            self.command = command
            self.restart()

    def restart(self) -> None:
        self.stop()
        pid = RUN / self.directory / "postmaster.pid"
        self.process = launch(self.command, lambda: pid.exists() and "\nready" in pid.read_text())

    def stop(self) -> None:
        if self.process:
            self.process.send_signal(signal.SIGINT)
            self.process.wait()
        self.process = None


postgres = Postgres()


class Session(psycopg.Connection[Any]):
    def run(self, *statements: str) -> None:
        for statement in statements:
            self.execute(statement)

    def value(self, query: str) -> Any:
        return self.execute(query).fetchall()[0][0]

    def hold_snapshot(self) -> None:
        self.run("BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT count(*) FROM pg_class")

    def reset(self) -> None:
        """Removes what the previous workload left."""
        self.run("SELECT xdrop(stream) FROM stream.streams", "CALL fold()",
                 "DROP EXTENSION IF EXISTS pgq, pgmq CASCADE",
                 "DROP SCHEMA IF EXISTS public, pgq, pgmq CASCADE", "CREATE SCHEMA public")


def connect(port: int | None = None) -> Session:
    return Session.connect(CONNINFO, port=port, autocommit=True, prepare_threshold=None)


class Redis:
    def __init__(self) -> None:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(REDIS_SOCKET))
            self.file = connection.makefile("rwb")

    def call(self, *words: object) -> Any:
        bulks = "".join(f"${len(str(word).encode())}\r\n{word}\r\n" for word in words)
        self.file.write(f"*{len(words)}\r\n{bulks}".encode())
        self.file.flush()
        return self.reply()

    def reply(self) -> Any:
        line = self.file.readline().decode().rstrip()
        kind, rest = line[:1], line[1:]
        if kind == "*":
            return [self.reply() for _ in range(int(rest))]
        if kind == "$":
            return None if rest == "-1" else self.file.read(int(rest) + 2)[:-2].decode()
        if kind not in ("+", ":"):
            raise SystemExit(f"Redis: {rest or 'connection closed'}")
        return rest


def redis_listens() -> bool:
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(REDIS_SOCKET)) == 0


@contextmanager
def redis(entries: int, wrapper: Sequence[str] = ()) -> Iterator[Redis]:
    """A Redis that syncs every write, with this many events waiting for group g of stream q."""
    with connect() as db:
        events = db.value("""SELECT json_agg(ARRAY(SELECT unnest(ARRAY[key, value])
            FROM jsonb_each_text(payload)))::text FROM sample.event""")
    process = launch([*wrapper, "redis-server", "--port", "0", "--unixsocket", str(REDIS_SOCKET),
                      "--save", "", "--appendonly", "yes", "--appendfsync", "always",
                      "--auto-aof-rewrite-percentage", "0", *(["--hz", "1"] if wrapper else [])],
                     redis_listens)
    try:
        client = Redis()
        client.call("XGROUP", "CREATE", "q", "g", 0, "MKSTREAM")
        for added in range(0, entries, 20_000):
            client.call("EVAL", """local events = cjson.decode(ARGV[1])
                redis.set_repl(redis.REPL_NONE)     -- the backlog need not be in the AOF
                for i = 1, ARGV[2] do
                    redis.call('XADD', 'q', '*', unpack(events[1 + i % #events]))
                end""", 0, events, min(entries - added, 20_000))
        yield client
    finally:
        process.terminate()
        process.wait()
        shutil.rmtree(RUN / "appendonlydir", ignore_errors=True)
