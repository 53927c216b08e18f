"""Every routine that changes a stream or group is in the generator, or listed here."""
import re

from arguments import Arguments
from calls import CALLS
from server import Lab

LEFT_OUT = {
    'changes no stream or group':
        'fatal held_for lacks_token last_change retry snooze table_validator undo_settings '
        'write_mark '
        'xexists xfailures xinfo_consumers xlisten xread_bounded xread_many xunlisten xwait '
        'xwaitgroup xwaitgroup_many xwake',
    'covers the whole database, so it runs in the pauses or in parts': 'add_due fold upkeep',
    'is a step of history.py': 'compact xcheck xqueue',
    'changes only privileges': 'xgrant xgrant_default xowner xrevoke xrevoke_default',
    'needs other processes or a running clock; the ledger test has it': 'redis_serve work xhandle',
    'is xcancel without its record, for the tests of applications': 'xskip',
    'is xtake_text with consume, whose guard a history would have to lift': 'xtake_one',
    'is for followers': 'fence follow force_promote promote unfence',
}

# Without callbacks and the rows of views.
ROUTINES = """
SELECT DISTINCT proname FROM pg_proc p
WHERE pronamespace = 'stream'::regnamespace AND provolatile = 'v' AND proname !~ '_rows$'
    AND prorettype <> ALL ('{trigger, internal, fdw_handler}'::regtype[])
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_rewrite'::regclass
                    AND (refclassid, refobjid) = (p.tableoid, p.oid))
"""


def coverage_problems(lab: Lab) -> list[str]:
    server = lab.new_server()
    try:
        routines = set(server.admin.must(ROUTINES))
    finally:
        server.stop()
    sql = [call.write(a) for a in map(Arguments, map(str, range(100))) for call in CALLS.values()]
    generated = set(re.findall(r'\b(\w+)\(', ' '.join(sql)))
    listed = {name for names in LEFT_OUT.values() for name in names.split()}
    return [f'{name} is neither in calls.py nor listed in routines.py'
            for name in sorted(routines - generated - listed)] + \
        [f'{name} need not be listed' for name in sorted(listed - (routines - generated))]
