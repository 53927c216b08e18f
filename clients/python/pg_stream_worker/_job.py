"""What a handler sees."""

import json
import threading
from typing import Any, Generic, TypeVar

import psycopg

Connection = TypeVar("Connection")


class Fatal(Exception):
    """Raised by a handler, it skips the job's remaining attempts."""


class StartupError(Exception):
    """The worker cannot connect, or cannot use a group."""


class Cancellation(threading.Event):
    watched = False     # the handler may return early because of it


class BaseJob(Generic[Connection]):
    def __init__(self, id: str, text: str, attempt: int, cancellation: Cancellation,
                 db: Connection | None) -> None:
        self.id = id
        self.data: Any = json.loads(text)
        self.text = text                # the payload as JSON text, in which numbers are exact
        self.attempt = attempt          # 1 for the first delivery
        self._cancellation = cancellation
        self._db = db

    @property
    def cancelled(self) -> threading.Event:
        """Set when the worker has lost the job, or when stop() gives up on it."""
        self._cancellation.watched = True
        return self._cancellation

    @property
    def db(self) -> Connection:
        """The connection whose transaction acknowledges the job.  Do not commit it."""
        if self._db is None:
            raise AttributeError("job.db needs transactional=True")
        return self._db


class Job(BaseJob[psycopg.Connection[Any]]):
    """The argument of a plain function, which runs in a thread."""


class AsyncJob(BaseJob[psycopg.AsyncConnection[Any]]):
    """The argument of a coroutine function, whose task is cancelled if the job is lost."""
