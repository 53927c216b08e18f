"""Payloads as JSON text."""

import dataclasses
import enum
import json
import re
import sys
import uuid
from datetime import date, time
from decimal import Decimal
from typing import Any


def is_model(value: Any) -> bool:
    """Whether it is a model of Pydantic 2.  This does not import Pydantic."""
    base = getattr(sys.modules.get("pydantic"), "BaseModel", ())
    return isinstance(value, base) and hasattr(value, "model_dump")


def dumps(data: Any, escape: bool = True) -> str:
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
        if isinstance(value, enum.Enum):
            return value.value
        if is_model(value):     # in the form that model_validate_json() reads
            return value.model_dump(mode="json", by_alias=True, round_trip=True)
        raise TypeError(f"a payload cannot contain a {type(value).__name__}")

    text = json.dumps(data, ensure_ascii=escape, allow_nan=False, default=convert)
    if not mark:
        return text
    return re.sub(r'"(\w{32})=([-+.\dEe]+)"', lambda m: m[2] if m[1] == mark else m[0], text)
