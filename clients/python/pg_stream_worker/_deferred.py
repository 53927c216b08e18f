"""Fires a job's deferred triggers before the next job of its batch, or before Django's signal.

They then have the job's settings, and their errors fail the right job.
"""

import weakref
from typing import Any, Awaitable, Callable

FIRE = "SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED"

# FIRE would also defer the constraints that are DEFERRABLE INITIALLY IMMEDIATE.  Only a rollback
# restores each one's own mode, but the triggers then fire again at every later check.
FIRE_AND_UNDO = """SAVEPOINT stream_check; SET CONSTRAINTS ALL IMMEDIATE;
    ROLLBACK TO stream_check; RELEASE stream_check"""
FIND_IMMEDIATE = "SELECT 1 FROM pg_constraint WHERE condeferrable AND NOT condeferred LIMIT 1"

chosen: weakref.WeakKeyDictionary[Any, str] = weakref.WeakKeyDictionary()


async def deferred_check(connection: Any, query: Callable[[str], Awaitable[Any]]) -> str:
    """The statements that suit the database.  Asking costs several jobs, so it is done once."""
    if connection not in chosen:
        chosen[connection] = FIRE_AND_UNDO if await query(FIND_IMMEDIATE) else FIRE
    return chosen[connection]
