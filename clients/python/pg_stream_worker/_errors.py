"""The text that a job's error is stored as, and the error for an old extension."""

import contextlib
import os
import re
import traceback
from typing import Iterator

# The server keeps the end of a longer reason, which would lose the first line.
REASON_BYTES = 500
FIRST_LINE_BYTES = 440
MOST_CAUSES = 4
FRAMES = 3

NEEDS_VERSION = "0.16.0"
TOO_OLD = (f'pg_stream_worker needs version {NEEDS_VERSION} or later of extension "stream"; run '
           "CREATE EXTENSION stream, or ALTER EXTENSION stream UPDATE")


class TimedOut(TimeoutError):
    """A handler has exceeded its timeout."""


def clip(text: str, size: int) -> str:
    return text.encode(errors="replace")[:size].decode(errors="ignore")


def causes(error: BaseException) -> list[BaseException]:
    chain = [error]
    for each in chain:
        cause = each.__cause__ if each.__suppress_context__ else each.__context__
        for other in cause, *(each.exceptions if isinstance(each, BaseExceptionGroup) else ()):
            if other is not None and other not in chain and len(chain) < MOST_CAUSES:
                chain.append(other)
    return chain


def lines(error: BaseException) -> list[str]:
    """The first line of one cause, and its other lines.  A SyntaxError's source is left out."""
    parts = traceback.format_exception_only(type(error), error)
    text = "".join(part for part in parts if not part.startswith(" "))
    first, *rest = (re.sub("^DETAIL: +", "", line.strip()) for line in
                    re.sub(r"^(\S+: )\s+", r"\1", text.strip()).split("\n") if line.strip())
    if first.endswith(("{", "[")):      # indented JSON
        first, rest = " ".join([first, *rest]), []
    for label, name in ("SQLSTATE", "sqlstate"), ("SQLSTATE", "pgcode"), ("code", "code"):
        if isinstance(code := getattr(error, name, None), (str, int)):
            return [f"{first} ({label} {code})", *rest]
    return [first, *rest]


def describe(error: BaseException) -> str:
    """Never raises, although any attribute or method of the application's exception may."""
    try:
        text = in_full(error)
    except Exception:
        text = type(error).__name__
        with contextlib.suppress(Exception):
            text += f": {error}"
    return re.sub(r"\n\w*$|\0", "", clip(text, REASON_BYTES))


def in_full(error: BaseException) -> str:
    """The causes and their codes on the first line, by which errors are grouped, then details."""
    if isinstance(error, TimedOut):
        return str(error)
    chain = [lines(each) for each in causes(error)]
    text = "; caused by ".join(clip(each[0], FIRST_LINE_BYTES // len(chain)) for each in chain)
    details = ""
    for rest in (" ".join(each[1:]) for each in chain):
        details += "" if rest in details else f" {rest}"    # a wrapper may quote its cause
    if details:
        text += f"\nDETAIL:{clip(details, REASON_BYTES // 2)}"
    if frames := list(traceback.walk_tb(error.__traceback__))[:-FRAMES - 1:-1]:
        text += "\nSTACK: " + ", ".join(
            f"{frame.f_code.co_name} ({os.path.basename(frame.f_code.co_filename)}:{line})"
            for frame, line in frames)
    return text


@contextlib.contextmanager
def needs_extension(kind: type[Exception] = RuntimeError) -> Iterator[None]:
    """Names the version, if a statement fails for an undefined function or schema."""
    try:
        yield
    except Exception as error:
        if not re.search("SQLSTATE (42883|3F000)", describe(error)):
            raise
        raise kind(TOO_OLD) from error
