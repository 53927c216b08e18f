"""The schedules of the worker for Django's tasks."""

import asyncio
import threading
from datetime import datetime
from unittest.mock import patch

import django.conf
from pg_stream_worker import _periodic
from worker_harness import db, expect, main, test, until

django.conf.settings.configure(
    INSTALLED_APPS=["pg_stream_worker.django"],
    TASKS={"default": {"BACKEND": "pg_stream_worker.django.StreamBackend"}},
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": db.info.dbname}})
django.setup()

from django.tasks import default_task_backend as backend


@test()
def overdue_data_of_a_coroutine_function_is_cancelled(name: str) -> None:
    async def data(slot: datetime) -> None:
        try:
            await asyncio.Future()
        except asyncio.CancelledError:
            cancelled.set()
            raise

    async def run() -> None:
        async with worker:
            await asyncio.to_thread(until, lambda: cancelled.is_set() and errors)

    errors: list[str] = []
    cancelled = threading.Event()
    worker = backend.worker(on_error=lambda error, id: errors.append(str(error)))
    worker.schedule("tasks:default", name, every=1, data=data)
    with patch.object(_periodic, "IDLE_SECONDS", 1):
        asyncio.run(run())
    expect.assertIn("data has not returned in 1 s", errors)


main()
