"""Plots the time and memory of each series as SVG, on logarithmic scales."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import ceil, floor, log10
from textwrap import wrap
from typing import Final

from .rows import SERIES, Series
from .targets import Results

COLORS: Final = {"native": "#1668c7", "porcupine-py": "#6d6d6d", "peer": "#7a3fb0"}
WIDTH, HEIGHT, LEFT, TOP, RIGHT, BOTTOM = 330, 220, 66, 44, 14, 40
"""The size and margins of a panel, in pixels."""
PANELS_PER_ROW: Final = 3
"""Each time panel has its memory panel below it."""
LEGEND_HEIGHT: Final = 30

Points = dict[str, list[tuple[float, float]]]
"""The points of each contender."""


@dataclass(frozen=True)
class Axis:
    """A logarithmic scale between two powers of ten, over pixels."""

    low: float
    high: float
    begin: float
    end: float

    def place(self, value: float) -> float:
        """The pixel coordinate of a value."""
        return self.begin + (log10(value) - self.low) / (self.high - self.low) * (self.end - self.begin)


def plot(results: Results) -> str:
    """Return an SVG document with two panels for each plotted series that has measurements."""
    shown = [series for series in SERIES if series.plotted and _points(series, results, "seconds")]
    contenders = [name for name in COLORS if any(contender == name for _, _, contender in results)]
    parts = list(_legend(contenders))
    for number, series in enumerate(shown):
        band, column = divmod(number, PANELS_PER_ROW)
        for row, metric in enumerate(("seconds", "megabytes")):
            shift = f'transform="translate({column * WIDTH} {LEGEND_HEIGHT + (2 * band + row) * HEIGHT})"'
            parts += [f"<g {shift}>", *_panel(series, _points(series, results, metric), metric), "</g>"]
    width, height = (
        min(max(len(shown), 1), PANELS_PER_ROW) * WIDTH,
        LEGEND_HEIGHT + 2 * ceil(len(shown) / PANELS_PER_ROW) * HEIGHT,
    )
    head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" height="{height}" '
    style = 'font-family="system-ui, sans-serif" font-size="11" fill="#222222"'
    return "\n".join([f"{head}{style}>", '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>", ""])


def _points(series: Series, results: Results, metric: str) -> Points:
    points: Points = {}
    for (name, x, contender), cell in results.items():
        value = cell.seconds if metric == "seconds" else cell.megabytes
        if name == series.name and value:
            points.setdefault(contender, []).append((max(x, 0.5), value))
    return {contender: sorted(line) for contender, line in points.items()}


def _legend(contenders: Sequence[str]) -> Iterator[str]:
    for place, name in enumerate(contenders):
        x = LEFT + place * 120
        yield f'<line x1="{x}" y1="16" x2="{x + 24}" y2="16" stroke="{COLORS[name]}" stroke-width="2"/>'
        yield f'<text x="{x + 30}" y="20">{name}</text>'


def _panel(series: Series, points: Points, metric: str) -> Iterator[str]:
    xs = [x for line in points.values() for x, _ in line]
    ys = [y for line in points.values() for _, y in line]
    low, high = floor(log10(min(ys))), ceil(log10(max(ys)))
    x_axis = Axis(log10(min(xs)), max(log10(max(xs)), log10(min(xs)) + 0.1), LEFT + 8, WIDTH - RIGHT - 8)
    y_axis = Axis(low, max(high, low + 1), HEIGHT - BOTTOM, TOP)
    for number, text in enumerate(wrap(series.title if metric == "seconds" else "peak memory of the process", 42)):
        yield f'<text x="{LEFT}" y="{TOP - 26 + 14 * number}" font-weight="600">{text}</text>'
    for power in range(low, int(y_axis.high) + 1, ceil((y_axis.high - low + 1) / 8)):
        y = y_axis.place(10.0**power)
        yield f'<line x1="{LEFT}" y1="{y:.1f}" x2="{WIDTH - RIGHT}" y2="{y:.1f}" stroke="#e2e2e2"/>'
        yield f'<text x="{LEFT - 6}" y="{y + 4:.1f}" text-anchor="end">{_label(metric, power)}</text>'
    for x in sorted(set(xs)):
        yield f'<text x="{x_axis.place(x):.1f}" y="{HEIGHT - BOTTOM + 16}" text-anchor="middle">{_count(x)}</text>'
    yield f'<text x="{(LEFT + WIDTH - RIGHT) / 2}" y="{HEIGHT - 8}" text-anchor="middle">{series.varies}</text>'
    for contender, line in points.items():
        places = " ".join(f"{x_axis.place(x):.1f},{y_axis.place(y):.1f}" for x, y in line)
        yield f'<polyline points="{places}" fill="none" stroke="{COLORS[contender]}" stroke-width="2"/>'
        for place in places.split():
            cx, cy = place.split(",")
            yield f'<circle cx="{cx}" cy="{cy}" r="2.5" fill="{COLORS[contender]}"/>'


def _label(metric: str, power: int) -> str:
    if metric == "megabytes":
        return f"{10**power:,} MB" if power >= 0 else f"{10.0**power:g} MB"
    below = -(power // 3) if power < 0 else 0
    return f"{10 ** (power + 3 * below):,} {('s', 'ms', 'us', 'ns')[below]}"


def _count(x: float) -> str:
    return "0" if x < 1 else f"{x / 1e6:.0f}M" if x >= 1e6 else f"{x / 1e3:.0f}k" if x >= 1e3 else f"{x:.0f}"
