"""Producers and workers for the stream extension of PostgreSQL."""

from ._add import add, add_async
from ._job import AsyncJob, Fatal, Job, StartupError
from ._worker import Worker

__all__ = ["AsyncJob", "Fatal", "Job", "StartupError", "Worker", "add", "add_async"]
