"""manage.py stream_worker"""

import argparse
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError
from django.db import connections
from django.tasks import task_backends

from .... import StartupError
from ... import StreamBackend


class Command(BaseCommand):     # type: ignore[misc]
    help = "Runs the tasks of a StreamBackend until SIGTERM or SIGINT."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument("queues", nargs="*", help="the queues to work on; by default all")
        parser.add_argument("--backend", default="default", help="an alias in the TASKS setting")
        parser.add_argument("--concurrency", type=int, help="tasks that run at once in each queue")

    def handle(self, *args: Any, **options: Any) -> None:
        try:
            backend = task_backends[options["backend"]]
            if not isinstance(backend, StreamBackend):
                raise CommandError(f'task backend "{backend.alias}" is not a StreamBackend')
            worker = backend.worker(*options["queues"], concurrency=options["concurrency"])
            connections.close_all()     # tasks run in other threads, which have their own
            if options["verbosity"]:
                queues = ", ".join(options["queues"] or sorted(backend.queues))
                self.stdout.write(f"Starting a worker for: {queues}")
                self.stdout.flush()
            worker.run()
        except (ImproperlyConfigured, StartupError, ValueError) as error:
            raise CommandError(str(error)) from error
