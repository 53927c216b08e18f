"""One engine of SQLAlchemy for all transactional jobs."""

import importlib
from typing import Any

from ._loan import Loan, current
from ._private import required
from ._threads import resolved

URL = "postgresql+psycopg://"


def job_engine(*, is_async: bool = False, **options: Any) -> Any:
    """An engine of SQLAlchemy 2 that works in the transaction of whichever job uses it."""
    def connect() -> Any:
        loan = current_loan()
        loan.sessions.append(handle := loan.lend(autocommit=False))
        # Not a copy: another job's first connection may be about to add hstore to them.
        handle._adapters = adapters
        return handle

    if options.get("connect_args"):
        raise TypeError("job_engine() opens no connection, so it cannot apply connect_args; "
                        "put them in the Worker's connection string")
    sqlalchemy = importlib.import_module("sqlalchemy")
    if sqlalchemy.__version__.startswith("1."):     # it has no dialect for psycopg 3
        raise RuntimeError(f"job_engine() needs SQLAlchemy 2, not {sqlalchemy.__version__}; "
                           "upgrade it, or write through job.db")
    # A pool would give one job's connection to another.  Closing a handle rolls it back.
    options["poolclass"] = sqlalchemy.NullPool
    options.setdefault("pool_reset_on_return", None)
    if is_async:
        engine = importlib.import_module("sqlalchemy.ext.asyncio").create_async_engine(
            URL, async_creator=lambda: resolved(connect()), **options)
    else:
        engine = sqlalchemy.create_engine(URL, creator=connect, **options)
    with required("job_engine()", "SQLAlchemy"):
        adapters = engine.dialect.create_connect_args(engine.url)[1]["context"]
    sqlalchemy.event.listen(engine.pool, "checkout", keep_alive)
    return engine


def current_loan() -> Loan:
    if not (loan := current.get()):
        raise RuntimeError("job_engine() works only in a transactional handler's own thread; "
                           "in another, use create_engine(..., creator=job.connect)")
    return loan


def keep_alive(handle: Any, record: Any, checkout: Any) -> None:
    """SQLAlchemy rolls back an open transaction when its checkout is garbage collected."""
    current_loan().kept_alive.append(checkout)
