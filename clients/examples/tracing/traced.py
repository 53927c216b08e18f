"""OpenTelemetry: add with_trace(payload), and put the handler's body inside `with traced(job):`.

That works in `def` and `async def` handlers. Each attempt gets a span under the span that added
the job. A job without a context starts a new trace.
"""
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from opentelemetry import propagate, trace
from pg_stream_worker import AsyncJob, Job, Snooze

tracer = trace.get_tracer('jobs')


def with_trace(data: dict[str, Any]) -> dict[str, Any]:
    carrier: dict[str, str] = {}
    propagate.inject(carrier)
    return {**data, 'trace': carrier}


@contextmanager
def traced(job: Job | AsyncJob) -> Iterator[None]:
    carrier = job.data.get('trace') if isinstance(job.data, dict) else None
    with tracer.start_as_current_span(
            f'process {job.stream}', propagate.extract(carrier or {}), trace.SpanKind.CONSUMER,
            {'messaging.message.id': job.id},
            record_exception=False, set_status_on_exception=False) as span:
        try:
            yield
        except BaseException as error:
            if not isinstance(error, Snooze):
                span.record_exception(error)
                span.set_status(trace.StatusCode.ERROR)
            raise
