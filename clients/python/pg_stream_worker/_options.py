"""Durations and policies."""

import json
import re
from datetime import datetime, timedelta
from typing import Any, Mapping, Sequence, TypedDict

Duration = float | timedelta | str      # a number counts seconds, and a string needs a unit

MAX_SECONDS = 100 * 365 * 86400
UNITS = {name: size for names, size in [
    ("ms msec msecs millisecond milliseconds", 0.001), ("s sec secs second seconds", 1),
    ("m min mins minute minutes", 60), ("h hr hrs hour hours", 3600), ("d day days", 86400),
    ("w week weeks", 7 * 86400)] for name in names.split()}
TERM = r"\s*(\d+(?:\.\d+)?)\s*([a-z]+)"


class Policy(TypedDict, total=False):
    """The options of stream.xgroup_declare.  None resets one."""

    start: str | datetime
    retry: str | timedelta | None
    backoff: Sequence[str | timedelta] | None
    jitter: float | None
    max_deliveries: int | None
    dead_letter: str | None
    order_key: str | None
    fair_key: str | None
    priority_key: str | None
    max_active: int | None
    max_active_per_key: int | None
    rate: int | None
    burst: int | None
    rate_per_key: int | None
    burst_per_key: int | None
    rate_period: str | timedelta | None
    in_order: bool | None
    paused: bool | None
    paused_until: str | datetime | None
    consumer_ttl: str | timedelta | None
    target: str | timedelta | None


def seconds(name: str, duration: Duration) -> float:
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    elif isinstance(duration, str):
        terms = re.findall(TERM, duration)
        if not re.fullmatch(f"({TERM})+", duration) or any(unit not in UNITS for _, unit in terms):
            raise ValueError(f"{name} must be a duration such as '30s' or '2 hours', "
                             f"not {duration!r}")
        duration = sum(float(number) * UNITS[unit] for number, unit in terms)
    elif isinstance(duration, bool) or not isinstance(duration, (int, float)):
        raise TypeError(f"{name} must be a number of seconds, a timedelta or a string")
    if not 0 <= duration <= MAX_SECONDS:
        raise ValueError(f"{name} must be between 0 and 100 years")
    return float(duration)


def check_counts(**counts: object) -> None:
    for name, value in counts.items():
        if not isinstance(value, int) or value < 1:
            raise ValueError(f"{name} must be a positive integer")


def interval(seconds: float) -> str:
    return f"{seconds:f} seconds"


def to_json(policy: Mapping[str, Any]) -> str:
    def convert(value: object) -> str:
        if isinstance(value, timedelta):
            return interval(value.total_seconds())
        if isinstance(value, datetime):
            return value.astimezone().isoformat()
        raise TypeError(f"a policy cannot contain a {type(value).__name__}")

    return json.dumps(dict(policy), default=convert)
