#!/usr/bin/python3
"""Reads stream.info in the given folder, and writes three lists beside it.

folders.txt has the share of lines and functions that ran, and is also printed.  functions.txt has
the functions that never ran, and blocks.txt the long stretches of other functions.
"""
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path

BLOCK_LINES = 10


@dataclass
class Source:
    path: Path
    starts: dict[int, str] = field(default_factory=dict)
    """The name of the function that begins in a line."""
    functions: dict[str, bool] = field(default_factory=dict)
    lines: dict[int, bool] = field(default_factory=dict)


def read(tracefile: Path) -> list[Source]:
    sources = []
    for record in tracefile.read_text().splitlines():
        kind, _, rest = record.partition(":")
        values = rest.split(",")
        if kind == "SF":
            sources.append(Source(Path(*Path(rest).parts[-3:])))
        elif kind == "FN":
            sources[-1].starts[int(values[0])] = values[-1]
        elif kind == "FNDA":
            sources[-1].functions[values[1]] = int(values[0]) > 0
        elif kind == "DA":
            sources[-1].lines[int(values[0])] = int(values[1]) > 0
    return sorted(sources, key=lambda source: source.path)


def share(ran: list[bool]) -> str:
    return f"{sum(ran):7} of {len(ran):5} {sum(ran) / max(len(ran), 1):7.1%}"


def row(name: str, sources: list[Source]) -> str:
    lines = [ran for source in sources for ran in source.lines.values()]
    functions = [ran for source in sources for ran in source.functions.values()]
    return f"{name:10}{share(lines)}{share(functions)}"


def folders(sources: list[Source]) -> Iterator[str]:
    yield f"{'folder':10}{'lines':>24}{'functions':>24}"
    for name, group in groupby(sources, key=lambda source: source.path.parent.name):
        yield row(name, list(group))
    yield row("total", sources)


def functions(sources: list[Source]) -> Iterator[str]:
    for source in sources:
        for line, name in sorted(source.starts.items()):
            if not source.functions[name]:
                yield f"{source.path}:{line} {name}"


def blocks(sources: list[Source]) -> Iterator[str]:
    """A block's length includes the braces and comments between its first and last statement."""
    for source in sources:
        name, lines = "", []
        for line, ran in sorted(source.lines.items()):
            name = source.starts.get(line, name)
            lines.append((name, ran, line))
        for (name, ran), group in groupby(lines, key=lambda each: each[:2]):
            numbers = [line for _, _, line in group]
            length = numbers[-1] - numbers[0] + 1
            if not ran and source.functions.get(name) and length >= BLOCK_LINES:
                yield f"{source.path}:{numbers[0]}-{numbers[-1]} {name}"


def main(report: Path) -> None:
    sources = read(report / "stream.info")
    for listing in folders, functions, blocks:
        text = "".join(f"{line}\n" for line in listing(sources))
        (report / f"{listing.__name__}.txt").write_text(text)
    print((report / "folders.txt").read_text(), end="")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
