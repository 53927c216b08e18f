"""The transactions in which growth.py runs its calls: with an old snapshot, or after changes."""

import re
from typing import NamedTuple

from small_calls import Call

OWN = ".own"            # ends the name of a call whose ids are those of Transaction.opening
ID_ARGUMENT = re.compile(r"(?<= ):(waiting|active|retrying|finished|oldest|second)\b")
READ = "FROM xreadgroup('q', 'g', 'c', count => :n)"


class Transaction(NamedTuple):
    opening: str            # returns the id of an entry that it has seen or changed
    meanwhile: str = ""     # what another session does next
    refused: str = "xexport xreplace.*.own"     # patterns of the calls that raise an error in it


# By dimension or place.
TRANSACTIONS = {
    "snapshot_age": Transaction(
        "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT id FROM xrevrange('q', count => 1)",
        "DO $$ BEGIN FOR i IN 1..:n LOOP PERFORM xadd('q', payload()); COMMIT; END LOOP; END $$",
        # Retention has removed the oldest entries of the snapshot, so removing them raises 40001.
        refused="xreplace.waiting xreplace.delayed xtrim.* table.trim* xdrop"),
    "own_read": Transaction(f"BEGIN; SELECT min(id) {READ}"),
    "own_nacked": Transaction(
        f"BEGIN; SELECT min(id), xnack('q', 'g', 'FAIL', array_agg(id), reason => 'no') {READ}",
        refused="xexport"),
    "own_deleted": Transaction(
        "BEGIN; SELECT min(id), xdel('q', array_agg(id)) FROM xrange('q', count => :n)"),
    "changed": Transaction("""BEGIN; SELECT id, xack('q', 'g', id), xadd('q', payload())
        FROM xpending('q', 'g', count => 1)"""),
}

# Its later transactions have changed the group before they finish their job.
LOOP = {"loop": Call("""DO $$ DECLARE job record; BEGIN
    FOR job IN SELECT * FROM xconsume('q', 'g', 'c', 2) LOOP COMMIT; END LOOP; END $$""",
                     "SELECT xadd('q', payload()), xadd('q', payload())")}

# These commit, or refuse a transaction block.
OUTSIDE = "loop work xwait xwaitgroup xwaitgroup_many fold compact erase".split()


def in_transaction(calls: dict[str, Call]) -> dict[str, Call]:
    """The calls for a transaction block.  Each that takes an id gets a variant with :own."""
    inside = {}
    for name, call in calls.items():
        if name not in OUTSIDE and f"{name}.q" not in calls:    # one form of a view is enough
            sql = call.sql.removeprefix("BEGIN; ").removesuffix("; ROLLBACK")
            sql = sql.replace(", block => '1 hour'", "")        # an old snapshot cannot wait
            if name == "xdeclare":      # it is rolled back, and another would wait for the caller
                call = call._replace(after="")
            inside[name] = call._replace(sql=sql)
            if ID_ARGUMENT.search(sql):
                inside[name + OWN] = call._replace(sql=ID_ARGUMENT.sub(":own", sql))
    return inside
