"""manage.py check --database"""

import re
from typing import Any, Sequence

from django.core import checks
from django.db import connections
from django.tasks import task_backends

from .._errors import NEEDS_VERSION
from ._backend import StreamBackend


def numbers(version: str) -> list[int]:
    return [int(each) for each in re.findall(r"\d+", version)]


def check_extension(databases: Sequence[str] | None = None, **_: Any) -> list[Any]:
    """It only warns: an error would stop migrate, which may be about to install the extension."""
    used = {backend.options["database"] for backend in task_backends.all()
            if isinstance(backend, StreamBackend)}
    return [warning for alias in databases or () if alias in used
            if (warning := check_database(connections[alias]))]


def check_database(db: Any) -> Any:
    needs = f'StreamBackend needs version {NEEDS_VERSION} or later of extension "stream"'
    found = None
    if db.vendor == "postgresql":
        with db.cursor() as cursor:
            cursor.execute("SELECT extversion FROM pg_extension WHERE extname = 'stream'")
            found = cursor.fetchone()
    if not found:
        return checks.Warning(f'{needs}, which database "{db.alias}" lacks.',
                              hint="Run CREATE EXTENSION stream.", id="pg_stream_worker.W001")
    if numbers(found[0]) < numbers(NEEDS_VERSION):
        return checks.Warning(f'{needs}, but database "{db.alias}" has {found[0]}.',
                              hint="Run ALTER EXTENSION stream UPDATE.", id="pg_stream_worker.W002")
    return None
