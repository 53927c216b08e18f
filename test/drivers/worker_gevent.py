"""A process that gevent has patched.  Its threads share one, so none can run its own event loop."""

from gevent import monkey

monkey.patch_all()

import socket
from typing import Any
from unittest.mock import patch

from pg_stream_worker import Worker, add_many
from worker_harness import db, expect, main, test


def getaddrinfo(host: str, port: Any, *ignored: Any, **more: Any) -> list[Any]:
    """No resolver is asked."""
    return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", ("127.0.0.1", port or 0))]


@test(host=["a directory", "a name"])
def a_worker_runs_under_gevent(stream: str, host: str) -> None:
    done: list[int] = []
    worker = Worker("host=localhost" if host == "a name" else "")
    worker.handler(stream, "g", concurrency=3, policy={})(lambda job: done.append(job.data))
    add_many(db, stream, range(5))
    with patch.object(socket, "getaddrinfo", getaddrinfo):
        worker.run(until_empty=True)
    expect.assertEqual(sorted(done), list(range(5)))


main()
