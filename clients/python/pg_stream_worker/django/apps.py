"""Without this, the application's label would be "django"."""

from django.apps import AppConfig


class StreamConfig(AppConfig):      # type: ignore[misc]
    name = "pg_stream_worker.django"
    label = "pg_stream_worker"
