"""The application's label, which would be "django", and its system check."""

from django.apps import AppConfig
from django.core import checks

from ._checks import check_extension


class StreamConfig(AppConfig):      # type: ignore[misc]
    name = "pg_stream_worker.django"
    label = "pg_stream_worker"

    def ready(self) -> None:
        checks.register(check_extension, checks.Tags.database)
