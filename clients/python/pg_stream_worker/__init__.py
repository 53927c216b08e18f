"""Producers and workers for the stream extension of PostgreSQL."""

from ._add import add, add_async, add_many, add_many_async
from ._drain import drain, drain_async
from ._job import AsyncJob, Fatal, Job, Retry, Snooze, StartupError
from ._options import Policy
from ._sqlalchemy import job_engine
from ._worker import Worker

__all__ = ["AsyncJob", "Fatal", "Job", "Policy", "Retry", "Snooze", "StartupError", "Worker", "add",
           "add_async", "add_many", "add_many_async", "drain", "drain_async", "job_engine"]
