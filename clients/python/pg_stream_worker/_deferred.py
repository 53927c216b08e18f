"""Fires a job's deferred triggers before the next job of its batch, or before Django's signal.

They then have the job's settings, and their errors fail the right job.
"""

import weakref
from typing import Any

from ._link import Link
from ._private import warn_once

FIRE_DEFERRED = "SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED"

# FIRE_DEFERRED would defer such a constraint for the later jobs, which could not catch its error.
FIND_IMMEDIATE = """SELECT format('%I on %s', conname, conrelid::regclass)
    FROM pg_constraint WHERE condeferrable AND NOT condeferred ORDER BY oid LIMIT 1"""

allowed: weakref.WeakKeyDictionary[Any, bool] = weakref.WeakKeyDictionary()


async def allows_batches(db: Link) -> bool:
    """Whether jobs may share a transaction.  Asking costs several jobs, so it is done once."""
    if (connection := db.connection) not in allowed:
        if found := await db.query(FIND_IMMEDIATE):
            warn_once(f"batch is ignored, because constraint {found[0][0]} is DEFERRABLE "
                      "INITIALLY IMMEDIATE; make it INITIALLY DEFERRED or NOT DEFERRABLE")
        allowed[connection] = not found
    return allowed[connection]
