"""The dimensions along which growth.py enlarges a queue, and the calls that may notice."""

from fnmatch import fnmatch
from typing import NamedTuple

from growth_caller import OWN, TRANSACTIONS
from small_calls import options

APPEND = "SELECT xadd('q', payload())"
EACH = "FROM generate_series(1, :n) i"
ADD = f"SELECT count(xadd('q', payload())) {EACH}"
READ = "FROM xreadgroup('q', 'g', 'other', count => :n)"
FINISH = "SELECT count(*) FROM xconsume('q', 'g', 'other', :n)"
FAIL = f"SELECT xnack('q', 'g', 'FAIL', array_agg(id), reason => 'failed') {READ}"
TENANTS = f"SELECT count(xadd('q', payload(i + 10))) {EACH}"
QUEUES = f"SELECT xqueue('q' || i, 'g'), xadd('q' || i, now() - interval '1h', payload()) {EACH}"
BACKLOG = ADD.replace(":n", "1500")     # more than all calls consume

# The smaller size, and the statements that build :n items.  Ten times 4,000 entries take 8 MB,
# which is twice a session's cache of segment rows.
DIMENSIONS = {
    "finished": (4000, ADD, FINISH),
    "waiting": (4000, ADD),
    # About as many nodes as the default memory holds.  They are not measured evicted.
    "nodes": (700, """SELECT xdeclare('q', '{"node_max_entries": 1}')""", *[ADD] * 10),
    "gaps": (200, options('"priority_key": "k"'),
             "SELECT count(xadd('q', payload(5 * least(i % 40, 1)))) "
             "FROM generate_series(1, 40 * :n) i", FINISH),
    "pending": (4000, ADD, f"SELECT count(*) {READ}"),
    "retrying": (4000, ADD, FAIL),
    # growth.py rolls them back after the restart.  The newest 16,384 cost less (engine/idmap.c).
    "rolled_back": (50_000, ADD),
    "delayed": (2000, f"SELECT count(xadd('q', payload(), delay => '1 day')) {EACH}"),
    "dead": (2500, ADD, FAIL.replace("FAIL", "FATAL"), "SELECT xreclaim('q', 'g', count => :n)"),
    "tombstones": (2000, ADD, ADD, "CALL fold()", """SELECT xdel('q', array_agg(id))
        FROM xrange('q') WITH ORDINALITY WHERE ordinality % 2 = 0"""),
    "keys": (1000,
             """SELECT xdeclare('q', '{"idmp_duration": "1 hour", "idmp_maxsize": :n}')""",
             f"SELECT count(xadd('q', payload(), producer => 'p', iid => i::text)) {EACH}"),
    "job_keys": (2000, """SELECT xdeclare('q', '{"idmp_duration": "1 hour"}')""",
                 f"SELECT count(xadd_once('q', payload(), i::text)) {EACH}"),
    "consumers": (200, *[ADD] * 10,
                  f"SELECT count(*) {EACH}, xreadgroup('q', 'g', 'c' || i, count => 10)"),
    "groups": (100, f"SELECT xqueue('q', 'g' || i) {EACH}", APPEND,
               f"SELECT count(*) {EACH}, xconsume('q', 'g' || i, 'c', count => 100)"),
    "tenants": (4000, options('"fair_key": "k"'), TENANTS),
    "streams": (200, QUEUES),
    "handlers": (500, QUEUES, f"SELECT xhandle('q' || i, 'g', 'handle') {EACH}"),
    # Here the caller's transaction grows; see growth_caller.py.
    "snapshot_age": (2000, BACKLOG),
    "own_read": (300, ADD, BACKLOG),
    "own_nacked": (300, ADD, BACKLOG),
    "own_deleted": (300, ADD, BACKLOG),
}

# The append that precedes each call.  A cap trims through gaps if it outruns the consumer.
APPENDS = {"gaps": "SELECT xadd_many('q', array_fill(payload(), '{3}'), maxlen => xlen('q'))"}

OF_QUEUE = " ".join(DIMENSIONS.keys() - {"streams", "handlers"})

# After own changes or a rollback, these recount a group.
SUMMARIES = "view.* xinfo_* xpending_summary xdump xcopy xhandle xrename xsetid"
GROUP_READS = "xreadgroup* xconsume xtake*"
# These read entries or need the stream's length, as an append does at maxlen.
LENGTHS = ("xlen xcount* xtail xrange xread* xtrim* xqueue xgroup_create* xgroup_setid* table.* "
           "keep_limits upkeep xadd* append xcapture add_due xreplace.*")

# Patterns of calls, and the dimensions in which they are linear: docs/internals/costs.md.
LINEAR = {
    "xexport xdump xcopy xcheck view.memory_use view.streams*": OF_QUEUE,
    "xcheck.all fold compact erase upkeep load": "*",
    "view.pending* view.health*": "pending retrying consumers",
    "view.handlers.q view.health.q view.stalled.q": "handlers",
    "xreclaim*": "retrying",
    "xjobs xjobs_range.delayed xdrop ximport view.delayed view.queues*": "delayed",
    "*.dead xredrive xreplay* xdiscard xfailures xjob.finished view.queues* view.health*": "dead",
    "xpending_summary xinfo_consumers xinfo_stream_full view.consumers* keep_limits": "consumers",
    "xpending_summary xjob xjob.* xinfo_groups xinfo_stream* xgroup_setid xreclaim_all "
    "xhandle view.* replay": "gaps",
    "xgroup_keys": "gaps tenants",
    "xadd* append xcapture table.* add_due xdel* xackdel xtrim* xjob xjob.* xreplace.* "
    "xcancel.delayed xrun.delayed xinfo_groups xinfo_stream* xsetid xgroup_setid view.* "
    "replay": "groups",
    "xreclaim_all keep_limits xrename view.*[!q] view.activity.q": "groups streams handlers",
    "*.large": "*",
    SUMMARIES: "own_* changed rolled_back",
    f"{GROUP_READS} xautoclaim xreclaim* xreplay xpending* xjobs* xgroup_delconsumer": "own_*",
    LENGTHS: "own_deleted",
}

# The holds that appends may wait for, as in docs/internals/costs.md: a function that is among the
# callers when the lock is released, or "*", and patterns of the calls and dimensions.
LONG_HOLDS = (
    ("check_stream", "xcheck*", "*"),
    ("commit_at_xact", "xcopy table.*.large x[!g]*.large", "*"),    # xgroup_* change no entry
    ("commit_at_xact", "xreplace.*", "groups"),                     # one change for each group
    ("strm_handlers_set", "background", "handlers"),                # it is not a stream's lock
    ("strm_registry_all", "*", "handlers"),                         # nor is this, and it is shared
    ("take_pairs", "xexport xdump xcopy", "keys job_keys"),
    ("copy_state", "*", "gaps pending retrying tombstones keys job_keys consumers groups"),
    ("*", SUMMARIES, "own_* changed"),
    ("strm_queue_ages", SUMMARIES, "rolled_back"),                  # it counts them in one hold
    ("*", LENGTHS, "own_deleted"),
)


def matches(name: str, patterns: str) -> bool:
    return any(fnmatch(name, pattern) for pattern in patterns.split())


class State(NamedTuple):
    """The patterns of dimensions above also match a place."""

    dimension: str
    place: str

    @property
    def transaction(self) -> str:
        """Its key in TRANSACTIONS, or "" if each call has its own transaction."""
        return next((name for name in self if name in TRANSACTIONS), "")

    def refuses(self, call: str) -> bool:
        return bool(self.transaction) and matches(call, TRANSACTIONS[self.transaction].refused)

    def is_listed(self, call: str, calls: str, dimensions: str) -> bool:
        return (matches(call.removesuffix(OWN), calls)
                and any(matches(name, dimensions) for name in self))

    def is_linear(self, call: str) -> bool:
        return any(self.is_listed(call, *row) for row in LINEAR.items())

    def may_hold(self, callers: tuple[str, ...], call: str) -> bool:
        return any(function in (*callers, "*") and self.is_listed(call, *row)
                   for function, *row in LONG_HOLDS)


def places(dimension: str) -> list[str]:
    if dimension == "rolled_back":
        return ["evicted"]
    return ["memory"] if dimension in ("nodes", *TRANSACTIONS) else ["memory", "evicted"]


SEARCHES = {name: [State(name, place) for place in places(name)] for name in DIMENSIONS}
SEARCHES["changed"] = [State("pending", "changed"), State("retrying", "changed")]
