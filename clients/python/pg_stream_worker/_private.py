"""What the library uses of other packages beyond their documented API, for lack of a public way.

If such a part changes, the worker goes on with one warning where jobs are still safe, and otherwise
refuses to start.  It uses nothing private of Sentry.

    package     part                                        used in             if it changes
    asgiref     the dictionary of a Local, in 3.8           _django_locals      refuses, if shared
    Django      the storage of caches and task backends     _django_locals      refuses
    Django      set_urlconf, set_script_prefix              _django_locals      refuses
    Django      a connection's members in WRAPPER           _django             refuses (*)
    Django      the methods of CursorWrapper                _django             refuses (*)
    Django      a connection's error state                  _django             warns
    Django      get_connection_params                       django/_backend     refuses
    Django      TaskResult._return_value                    django/_backend     warns
    psycopg     the members in PRIVATE and CALLS            _loan               refuses (*)
    psycopg     Connection.lock                             _link               refuses
    psycopg     generators.fetch_many, up to 3.1.8          _link               (not reached)
    psycopg     the counter of prepared statements          _prepared           warns
    SQLAlchemy  the dialect's adapters                      _sqlalchemy         job_engine() raises

    (*) only with a transactional handler
"""

import contextlib
import functools
import logging
import sys
from typing import Iterator

from ._job import StartupError

CHANGED = AttributeError, ImportError, LookupError, TypeError


@functools.cache
def warn_once(message: str) -> None:
    logging.getLogger("pg_stream_worker").warning(message)


def unsupported(feature: str, package: str, reason: object) -> str:
    version = getattr(sys.modules.get(package.lower()), "__version__", "of an unknown version")
    return f"{feature} does not work with {package} {version}: {reason}; update pg-stream-worker"


@contextlib.contextmanager
def required(feature: str, package: str) -> Iterator[None]:
    """For a block at startup that uses private parts without which jobs are not safe."""
    try:
        yield
    except CHANGED as error:
        raise StartupError(unsupported(feature, package, repr(error))) from error


@contextlib.contextmanager
def optional(feature: str, package: str) -> Iterator[None]:
    """For a block that uses private parts, and that jobs can do without."""
    try:
        yield
    except CHANGED:
        warn_once(unsupported(feature, package, "its internals have changed"))
