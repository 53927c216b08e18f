"""What it costs to find, list or correct one job among many."""

from dataclasses import replace
from typing import Iterator

from costs import Cost
from meters import Instructions
from queues import Script, read, stream, table

ENTRIES = 20_000
ORDERS = f"""(SELECT payload || jsonb_build_object('order', n) AS payload
    FROM sample.events({ENTRIES})) orders"""
SEARCH = "SELECT id, true FROM {} WHERE {}->>'order' = '4711'"


def once(setup: Script, query: str) -> Instructions:
    """The query must return a row of at least two columns."""
    return Instructions(setup, (query,), runs=2, warmup=1, per_run=True)


def dead_letters(entries: int) -> Script:
    return (*stream(entries),
            """SELECT xgroup_declare('q', 'g',
                '{"max_deliveries": 3, "dead_letter": "dead"}')""",
            f"SELECT xnack('q', 'g', 'FATAL', array_agg(id)) FROM {read(0)}",
            "SELECT xreclaim('q', 'g', '1 hour')")


def retrying(entries: int) -> Script:
    return (*stream(entries), f"SELECT xnack('q', 'g', 'FAIL', array_agg(id)) FROM {read(0)}")


def delayed(groups: int) -> Script:
    return (f"SELECT xgroup_declare('q', 'g' || n) FROM generate_series(1, {groups}) n",
            "SELECT count(xschedule('q', fields, '2100-01-01')) FROM sample.events(2000)")


def searching() -> Iterator[Cost]:
    ours = once(stream(0, "payload", ORDERS), SEARCH.format("xrange('q')", "fields"))
    theirs = once(table(0, ORDERS), SEARCH.format("q", "payload"))
    yield Cost("find_order", ours, "table", theirs, 0.2)
    yield Cost("find_evicted", replace(ours, evicted=True), "table", theirs, 1.1)
    waiting = SEARCH.format("xjobs_range('q', 'g', 'waiting')", "fields")
    overtaken = (*ours.setup, "SELECT xrun('q', 'g', xtail('q'))")
    yield Cost("find_waiting", once(ours.setup, waiting), "xrange", ours, 1.1)
    yield Cost("find_overtaken", once(overtaken, waiting), "xrange", ours)
    yield Cost("find_dead", once(dead_letters(ENTRIES), """
        SELECT xreplace('q', 'g', (fields->>'dead-id')::streamid, '{"order": 0}'), true
        FROM xrevrange('dead', count => 1)"""), "all read", once(
            dead_letters(ENTRIES), "SELECT count(*), true FROM xfailures('q', 'g')"), 0.1)


def listing() -> Iterator[Cost]:
    page = "SELECT * FROM xjobs_range('q', 'g', 'waiting') LIMIT 25"
    yield Cost("find_page", once(stream(ENTRIES), page),
               "tenth", once(stream(ENTRIES // 10), page), 1.5)
    other = " UNION ALL ".join(f"SELECT count(*), true FROM xjobs('q', 'g', '{state}', 25)"
                               for state in ("waiting", "active", "dead"))
    yield Cost("find_state", once(retrying(ENTRIES), other),
               "tenth", once(retrying(ENTRIES // 10), other), 1.5)
    count = "SELECT grp, delayed FROM stream.queues"
    yield Cost("find_delayed", once(delayed(5), count), "one group", once(delayed(1), count), 1.5)


def finding() -> Iterator[Cost]:
    yield from searching()
    yield from listing()
