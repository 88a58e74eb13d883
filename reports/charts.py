"""Draws the latency and the throughput of a run over time, as static SVG charts."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import log10
from typing import Final

from markupsafe import Markup

from splitbrain.histories.operation import Operation

from .latency import latencies, rates
from .timeline import LEFT, Axis
from .words import duration

HEIGHT: Final = 130
MOST_SERIES: Final = 8


@dataclass(frozen=True)
class Chart:
    """The line of `series[n]` has the CSS class `series-n`."""

    title: str
    series: tuple[str, ...]
    svg: Markup


def charts(axis: Axis, operations: Sequence[Operation]) -> tuple[Chart, Chart]:
    """The latency on a logarithmic scale, and the completions per second."""
    buckets = max(12, min(60, len(operations) // 10))
    took = latencies(operations, axis.first, axis.last, (0.5, 0.99), buckets)
    done = rates(operations, axis.first, axis.last, buckets)
    slow = [
        (f"{f} p{part * 100:.0f}", [None if each is None else log10(max(1, each)) for each in values])
        for f, part, values in took.series
    ]
    many = [(f"{f} {outcome}", values) for f, outcome, values in done.series]
    return (
        _chart("Latency", axis, took.times, slow[:MOST_SERIES], lambda value: duration(10**value)),
        _chart("Operations per second", axis, done.times, many[:MOST_SERIES], lambda value: f"{value:,.0f}"),
    )


def _chart(
    title: str,
    axis: Axis,
    times: Sequence[int],
    series: Sequence[tuple[str, Sequence[float | None]]],
    label: Callable[[float], str],
) -> Chart:
    known = [value for _, values in series for value in values if value is not None] or [0.0]
    low, high = min(known), max(known)

    def y(value: float) -> int:
        return round(HEIGHT - 8 - (HEIGHT - 18) * (value - low) / (high - low or 1))

    ticks = dict.fromkeys((low, (low + high) / 2, high))
    parts = [f'<text x="{LEFT - 8}" y="{y(each) + 4}" text-anchor="end">{label(each)}</text>' for each in ticks]
    for number, (_, values) in enumerate(series):
        points = (
            f"{'M' if before is None else 'L'}{axis.x(time)} {y(value)}{'h1' * (before is None)}"
            for time, value, before in zip(times, values, (None, *values), strict=False)
            if value is not None
        )
        parts.append(f'<path class="line series-{number}" d="{"".join(points)}"/>')
    return Chart(title, tuple(name for name, _ in series), axis.svg(parts, HEIGHT, title))
