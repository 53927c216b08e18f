"""Payloads as JSON text."""

import dataclasses
import json
import re
import uuid
from datetime import date, time
from decimal import Decimal
from typing import Any


def dumps(data: Any) -> str:
    """json cannot write a Decimal as a number, so it writes a marked string, which is unquoted."""
    mark = ""

    def convert(value: Any) -> Any:
        nonlocal mark
        if isinstance(value, Decimal):
            if not value.is_finite():
                raise ValueError(f"JSON has no number {value}")
            mark = mark or uuid.uuid4().hex
            return f"{mark}={value}"
        if isinstance(value, (date, time)):
            return value.isoformat()
        if isinstance(value, uuid.UUID):
            return str(value)
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        raise TypeError(f"a payload cannot contain a {type(value).__name__}")

    text = json.dumps(data, allow_nan=False, default=convert)
    if not mark:
        return text
    return re.sub(r'"(\w{32})=([-+.\dEe]+)"', lambda m: m[2] if m[1] == mark else m[0], text)
