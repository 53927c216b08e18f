"""Sentry: use Worker(on_error=on_error), and put the handler's body inside `with reported(job):`.

That works in `def` and `async def` handlers. Each report names the stream, the job and the attempt.
"""
from collections.abc import Iterator
from contextlib import contextmanager

import sentry_sdk
from pg_stream_worker import AsyncJob, Job


@contextmanager
def reported(job: Job | AsyncJob) -> Iterator[None]:
    with sentry_sdk.isolation_scope() as scope:
        scope.clear_breadcrumbs()
        try:
            yield
        except Exception as error:
            vars(error)['sentry_scope'] = scope     # on_error runs outside this block
            raise


def on_error(error: BaseException, id: str | None, job: Job | AsyncJob | None) -> None:
    scope = vars(error).get('sentry_scope') or sentry_sdk.get_isolation_scope()
    tags = {'stream': job.stream, 'job': id, 'attempt': job.attempt} if job else {}
    with sentry_sdk.scope.use_isolation_scope(scope):
        sentry_sdk.capture_exception(error, tags=tags)
