"""The times at which a periodic job is due, in milliseconds since 1970.

Node's library must compute the same slots.  Cron parsers differ in their extensions and in their
rules for daylight saving time, so the parser gets only lists of numbers, and only wall-clock time.
"""

import importlib
import re
import zoneinfo
from datetime import datetime, timedelta, timezone
from typing import Callable, NamedTuple, cast

from ._options import Duration, seconds

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
DAY = timedelta(days=1)

TERM = re.compile(r"(?:\*|(\w+)-(\w+))(?:/(\d+))?|(\w+)", re.ASCII)
MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "sun mon tue wed thu fri sat".split()
FIELDS: list[tuple[int, int, list[str]]] = [
    (0, 59, []), (0, 23, []), (1, 31, []), (1, 12, MONTHS), (0, 7, WEEKDAYS)]


def to_datetime(time: int) -> datetime:
    return EPOCH + timedelta(milliseconds=time)


def to_milliseconds(time: datetime) -> int:
    return (time - EPOCH) // timedelta(milliseconds=1)


class Slots(NamedTuple):
    definition: str                 # the same in all processes that have this schedule
    next: Callable[[int], int]      # the first slot after a time

    def latest(self, after: int, now: int) -> int | None:
        """The last slot in between, if any.  It bisects, since an outage may span millions."""
        slot, high = self.next(after), now
        if slot > now:
            return None
        while self.next(slot) <= now:
            middle = (slot + high) // 2
            if (later := self.next(middle)) <= now:
                slot = later
            else:
                high = middle
        return slot


def slots_of(every: Duration | None, cron: str | None, time_zone: str | None) -> Slots:
    if every is None and isinstance(cron, str):
        return cron_slots(cron, "UTC" if time_zone is None else time_zone)
    if every is None or cron is not None:
        raise TypeError("a schedule needs either every, a duration, or cron, a string")
    if time_zone is not None:
        raise TypeError("time_zone applies only to cron")
    if (period := round(seconds("every", every) * 1000)) < 1000:
        raise ValueError("every must be at least 1 second")
    return Slots(f"every {period}", lambda time: (time // period + 1) * period)


def cron_slots(cron: str, time_zone: str) -> Slots:
    """A skipped time has the offset before the change.  A repeated one runs once, unless hourly."""
    def offsets(time: datetime) -> list[timedelta]:
        return [(time + days).astimezone(zone).utcoffset() or timedelta() for days in (-DAY, DAY)]

    def ask(wall: datetime) -> datetime:
        return cast(datetime, parser.croniter(lists, wall).get_next(datetime))

    def next_wall(wall: datetime) -> datetime:
        """Looking for 30 February, croniter 1.3 passes 1 March, so ask again for the new month."""
        month = (found := ask(wall)).replace(day=1, hour=0, minute=0)
        return ask(month - timedelta(minutes=1)) if month > wall else found

    def next_slot(after: int) -> int:
        start, found = to_datetime(after), list[int]()
        wall = start + min(offsets(start))      # labelled as UTC
        while True:
            wall = next_wall(wall)
            if found and to_milliseconds(wall - max(offsets(wall))) >= min(found):
                return min(found)
            first, second = (to_milliseconds(wall.replace(tzinfo=zone, fold=n)) for n in (0, 1))
            instants = [first, second] if second > first and fields[1] == "*" else [first]
            found += [each for each in instants if each > after]

    fields = cron.lower().split()
    lists = as_lists(cron, fields)
    try:
        zone = timezone.utc if time_zone == "UTC" else zoneinfo.ZoneInfo(time_zone)
    except (KeyError, OSError, TypeError, ValueError):
        raise ValueError("time_zone must be a name such as 'Europe/Berlin', "
                         f"not {time_zone!r}") from None
    try:
        parser = importlib.import_module("croniter")
    except ModuleNotFoundError as error:
        raise RuntimeError("cron needs the package croniter; run pip install croniter") from error
    try:
        next_slot(to_milliseconds(datetime.now(timezone.utc)))
    except ValueError as error:
        raise ValueError(f"cron expression {cron!r} never matches") from error
    return Slots(f"cron {' '.join(fields)} {time_zone.lower()}", next_slot)


def as_lists(cron: str, fields: list[str]) -> str:
    """The same expression, in which each field is * or a list of numbers."""
    if len(fields) != len(FIELDS):
        raise ValueError(f"cron expression {cron!r} must have five fields")
    if "*" not in (fields[2], fields[4]):
        raise ValueError(f"cron expression {cron!r} must have * as its day of the month or week")
    lists = []
    for field, limits in zip(fields, FIELDS):
        values: set[int] = set()
        for term in field.split(","):
            if not (more := values_of(term, *limits)):
                raise ValueError(f"cron expression {cron!r} has the invalid term {term!r}; use *, "
                                 "*/STEP, a value, or an ascending range with an optional /STEP")
            values.update(more)
        lists.append("*" if field == "*" else ",".join(map(str, sorted(values))))
    return " ".join(lists)


def values_of(term: str, low: int, high: int, names: list[str]) -> list[int]:
    """An invalid term has none.  Sunday is 0 or 7; by name, it is 7 at the end of a range."""
    if not (match := TERM.fullmatch(term)):
        return []
    ends = match[1] or match[4] or str(low), match[2] or match[4] or str(high)
    first, last = (int(each) if each.isdigit() else names.index(each) + low if each in names else -1
                   for each in ends)
    if names is WEEKDAYS and ends[0] != ends[1] == "sun":
        last = 7
    if not (low <= first <= last <= high and 0 < (step := int(match[3] or 1)) <= high - low + 1):
        return []
    return [each % 7 if names is WEEKDAYS else each for each in range(first, last + 1, step)]
