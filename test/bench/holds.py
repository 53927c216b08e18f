"""Long holds of the extension's locks, as lock_probe.c logs them."""

import os
import shutil
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Iterator, NamedTuple

from release import RELEASED, ROOT
from servers import RUN, output, postgres

LOG = RUN / "holds.log"
PROBED = ("env", f"STREAM_HOLDS={LOG}")     # starts a server whose probe is on
PLUMBING = {"log_hold", "__wrap_LWLockRelease", "strm_unlock", "strm_unlock_and_yield"}


class Hold(NamedTuple):
    us: int                     # of CPU time
    callers: tuple[str, ...]    # at the release, innermost first

    @property
    def site(self) -> str:
        return " < ".join(self.callers[:3])


def library() -> Path:
    return Path(output(postgres.bindir / "pg_config", "--pkglibdir"), "stream.so")


@contextmanager
def probe_installed(released: bool = False) -> Iterator[None]:
    """Replaces the library of the private server."""
    if not released:
        output("make", "-s", "-C", ROOT, "-f", "Makefile", "-f", "test/bench/probe.mk",
               "build/stream_probed.so", f"PG_CONFIG={os.environ['PG_CONFIG']}")
    postgres.stop()
    plain = library().read_bytes()
    shutil.copyfile((RELEASED if released else ROOT / "build") / "stream_probed.so", library())
    try:
        yield
    finally:
        postgres.stop()
        library().write_bytes(plain)


@cache
def functions_at(offsets: tuple[str, ...]) -> tuple[str, ...]:
    """Includes the functions that were inlined.  Drops the suffixes of the compiler's clones."""
    if not offsets:
        raise SystemExit("the probe has logged a hold without its callers")
    lines = output("addr2line", "--functions", "--inlines", "--exe", library(), *offsets)
    names = (name.partition(".")[0] for name in lines.splitlines()[::2])
    return tuple(name for name in names if name not in PLUMBING)


def forget_holds() -> None:
    LOG.unlink(missing_ok=True)


def take_holds(over_us: int) -> list[Hold]:
    """The longer holds since the last call."""
    lines = [line.split() for line in LOG.read_text().splitlines()] if LOG.exists() else []
    forget_holds()
    return [Hold(int(us), functions_at(tuple(offsets)))
            for us, *offsets in lines if int(us) > over_us]
