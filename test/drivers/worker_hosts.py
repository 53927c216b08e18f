"""Host names.  No resolver is asked: db.test is the loopback address, and others do not exist."""

import asyncio
import concurrent.futures
import os
import socket
import tempfile
from typing import Any
from unittest.mock import patch

import psycopg
from pg_stream_worker import StartupError, Worker, _external, _group, add
from worker_harness import db, expect, main, rows, test, until, until_drained

DIRECTORY, PORT = os.environ["PGHOST"], os.environ["PGPORT"]
ADDRESSES = {"db.test": ["127.0.0.1"], "twice.test": ["127.0.0.1"] * 2, "127.0.0.1": ["127.0.0.1"]}

# A connection string, and PGHOST.
LOGINS = {
    "a name": ("host=db.test", DIRECTORY),
    "a name in PGHOST": ("", "db.test"),
    "an address": ("host=127.0.0.1", DIRECTORY),
    "a name with hostaddr": ("host=missing.test hostaddr=127.0.0.1", DIRECTORY),
    "a missing name first": (f"host=missing.test,db.test port={PORT},{PORT}", DIRECTORY),
    "several addresses": (f"host=twice.test,db.test port={PORT},{PORT}", DIRECTORY),
    "a directory first": (f"host={DIRECTORY},db.test", DIRECTORY),
    "a service beside an address in PGHOST": ("service=shop", "127.0.0.1"),
    "a service beside a name in PGHOST": ("service=shop", "db.test"),
}


def getaddrinfo(host: str, port: Any, *ignored: Any, **more: Any) -> list[Any]:
    if host not in ADDRESSES:
        raise socket.gaierror(socket.EAI_NONAME, "no such test host")
    return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (address, port or 0))
            for address in ADDRESSES[host]]


def destination(connection: Any) -> tuple[str, str, int]:
    """The certificate and the password file are matched with the host."""
    return connection.info.host, connection.info.hostaddr, connection.info.port


@test(login=LOGINS)
def a_worker_logs_in_where_psycopg_would(stream: str, login: str) -> None:
    async def handle(job: Any) -> None:
        seen.append(destination(job.db))

    async def expected() -> tuple[str, str, int]:
        async with await psycopg.AsyncConnection.connect(conninfo) as connection:
            return destination(connection)

    seen: list[Any] = []
    conninfo, host = LOGINS[login]
    worker = Worker(conninfo)
    worker.handler(stream, "g", transactional=True, policy={})(handle)
    add(db, stream, 0)
    with tempfile.NamedTemporaryFile("w") as services, \
            patch.dict(os.environ, PGHOST=host, PGSERVICEFILE=services.name):
        print("[shop]\nhost=localhost", file=services, flush=True)
        worker.run(until_empty=True)
        expect.assertEqual(seen, [asyncio.run(expected())])


@test()
def a_missing_name_gives_the_error_of_psycopg(stream: str) -> None:
    worker = Worker("host=missing.test")
    worker.handler(stream, "g", policy={})(lambda job: None)
    with expect.assertRaisesRegex(StartupError, "no such test host"):
        worker.run(until_empty=True)


@test()
def heartbeats_can_log_in_while_handlers_fill_the_default_executor(stream: str) -> None:
    async def extend(group: Any, link: Any, ids: list[str]) -> Any:
        lost = await plain(group, link, ids)
        beating.add(link.connection.info.backend_pid)
        return lost

    def convert() -> None:
        ended = rows("SELECT pid FROM pg_stat_activity WHERE application_name = %s", stream)
        rows("SELECT pg_terminate_backend(pid) FROM unnest(%s::int[]) pid", ended)
        until(lambda: beating - set(ended))

    async def handle(job: Any) -> None:
        asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(1))
        await asyncio.to_thread(convert)
        attempts.append(job.attempt)

    beating: set[int] = set()
    attempts: list[int] = []
    plain = _group.Group.extend
    worker = Worker(f"host=db.test application_name={stream}", on_error=lambda error, id: None)
    worker.handler(stream, "g", policy={"retry": "1h", "max_deliveries": 1})(handle)
    add(db, stream, 0)
    with patch.object(_group.Group, "extend", extend), \
            patch.object(_external, "MAX_HEARTBEAT_SECONDS", 0.05):
        worker.run(until_empty=True)
    until_drained(stream)
    expect.assertEqual(attempts, [1])


with patch.object(socket, "getaddrinfo", getaddrinfo):
    main()
