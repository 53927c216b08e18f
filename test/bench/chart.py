"""Draws the steady state as SVG: throughput and latency over time, side by side."""

import math
from typing import Callable, Iterator, NamedTuple

WIDTH, HEIGHT = 340, 180        # of a panel
TOP = 44
COLOURS = ("#d55e00", "#0072b2")


class Series(NamedTuple):
    name: str
    rates: list[float]          # for each second
    p99: list[float]            # in milliseconds; NaN if nothing was acknowledged


def text(x: float, y: float, words: str, anchor: str = "start", weight: str = "normal") -> str:
    return (f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" font-weight="{weight}">'
            f'{words}</text>')


def panel(left: int, title: str, lines: list[list[float]], ticks: dict[float, str],
          scale: Callable[[float], float]) -> Iterator[str]:
    seconds = len(lines[0])
    low, high = scale(min(ticks)), scale(max(ticks))

    def x(second: float) -> float:
        return left + WIDTH * second / seconds

    def y(value: float) -> float:
        return TOP + HEIGHT * (high - scale(value)) / (high - low)

    middle = x(seconds // 2)
    yield text(left, 18, title, weight="bold")
    yield (f'<rect x="{middle:.0f}" y="{TOP - 18}" width="{left + WIDTH - middle:.0f}" '
           f'height="{HEIGHT + 18}" fill="#f0f0f0"/>')
    yield text(middle + 6, TOP - 5, "old snapshot held")
    for value, label in ticks.items():
        yield f'<path d="M{left} {y(value):.0f}h{WIDTH}" stroke="#d8d8d8"/>'
        yield text(left - 6, y(value) + 4, label, "end")
    for second in (seconds * quarter // 4 for quarter in range(5)):
        yield text(x(second), TOP + HEIGHT + 17, f"{second} s", "middle")
    for line, colour in zip(lines, COLOURS):
        points = " ".join(f"{x(second + 0.5):.1f},{y(value):.1f}"
                          for second, value in enumerate(line) if not math.isnan(value))
        yield (f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="2" '
               'stroke-linejoin="round"/>')


def draw(series: list[Series]) -> str:
    peak = max(rate for s in series for rate in s.rates)
    step = next(m * 10 ** e for e in range(9) for m in (1, 2, 5) if m * 10 ** e * 6 >= peak)
    logs = [math.log10(ms) for s in series for ms in s.p99 if not math.isnan(ms)]
    decades = [10 ** e for e in range(math.floor(min(logs)), math.floor(max(logs)) + 2)]
    parts = [
        '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 840 276" width="840" height="276" '
        'font-family="sans-serif" font-size="12" fill="#222">',
        '<title>Throughput and latency under steady load</title>',
        '<rect width="840" height="276" fill="#fff"/>',
        *panel(60, "Events acknowledged per second", [s.rates for s in series],
               {rate: f"{rate:,}" for rate in range(0, int(peak) + step, step)}, float),
        *panel(476, "p99 from add to acknowledgement (log scale)", [s.p99 for s in series],
               {ms: f"{ms} ms" if ms < 1000 else f"{ms // 1000} s" for ms in decades}, math.log10)]
    for left, s, colour in zip((310, 480), series, COLOURS):
        parts += [f'<path d="M{left} 261h22" stroke="{colour}" stroke-width="3"/>',
                  text(left + 28, 265, s.name)]
    return "\n".join([*parts, "</svg>\n"])
