"""Plots latencies with matplotlib, using the same colours, times and quantiles as the HTML report."""

from math import nan
from typing import Final

lazy from matplotlib import pyplot
lazy from matplotlib.axes import Axes

from splitbrain.errors import UsageError
from splitbrain.histories.history import History
from splitbrain.histories.timings import timings_of
from splitbrain.support.installation import install_command
from splitbrain.support.units import MILLISECOND, SECOND

from ..formatting.fault_spans import active, spans
from ..formatting.times import format_of, has_durations
from ..metrics.latency import QUANTILES, Intervals, quantiles
from .colours import FAULT, OUTCOMES

MARKERS: Final = {"ok": ("o", 8), "info": ("o", 30), "fail": ("s", 10)}
"""The shape and the area of the points of each outcome, in the order in which they are drawn."""
LINES: Final = {0.5: "solid", 0.95: "dashed", 0.99: "dotted"}  # The line style of each quantile.


def latencies(history: History, axes: Axes | None = None) -> Axes:
    """Plot each operation's latency against its invocation time. A timeout counts as the time that the client waited.

    Operations without a completion are drawn on the top edge, and zero latencies on the bottom edge. Raises UsageError
    if matplotlib is not installed.
    """
    try:
        axes = axes or pyplot.subplots(figsize=(10, 4), layout="constrained")[1]
    except ModuleNotFoundError:
        raise UsageError(f"plot() needs matplotlib: {install_command('matplotlib')}") from None
    first, last = history.span
    clock = format_of(history)
    origin = clock.origin if clock.is_in_seconds else first
    axes.set(xlabel="invoked (s)", ylabel="latency (ms)", yscale="log")
    if not has_durations(history):
        axes.set_title("This history has only logical times, so these are not real latencies.")
    for number, fault in enumerate(active(spans(history), first, last)):
        start = fault.start - origin
        stop = (last if fault.stop is None else fault.stop) - origin
        label = "fault" if number == 0 else None  # One legend entry for all faults.
        axes.axvspan(start / SECOND, stop / SECOND, color=FAULT, alpha=0.15, zorder=0, label=label)
    if len(history):
        _points(axes, history, origin)
        _quantiles(axes, history, origin)
        axes.legend(loc="upper left", bbox_to_anchor=(1, 1))
    return axes


def _points(axes: Axes, history: History, origin: int) -> None:
    for outcome, (marker, area) in MARKERS.items():
        on_scale, on_edges = [], []
        for op in history.filter(outcome=outcome):
            invoked = (op.invoked - origin) / SECOND
            if op.completed is not None and op.completed > op.invoked:
                on_scale.append((invoked, (op.completed - op.invoked) / MILLISECOND))
            else:
                on_edges.append((invoked, float(op.completed is None)))  # 1 is the top edge, and 0 the bottom.
        label: str | None = outcome
        for points, transform in ((on_scale, axes.transData), (on_edges, axes.get_xaxis_transform())):
            if points:
                x, y = zip(*points, strict=True)
                colour = OUTCOMES[outcome]
                axes.scatter(x, y, area, colour, marker=marker, lw=0, label=label, transform=transform, clip_on=False)
                # Make the x axis cover the points on the edges too. The y of 1 is ignored.
                axes.update_datalim([(min(x), 1), (max(x), 1)], updatey=False)
                label = None


def _quantiles(axes: Axes, history: History, origin: int) -> None:
    intervals = Intervals.for_operations(*history.span, len(history))
    for fraction, series in quantiles(timings_of(history), intervals).items():
        if any(series):
            width = (intervals.last - intervals.first) / len(series)
            edges = [(intervals.first - origin + number * width) / SECOND for number in range(len(series) + 1)]
            values = [latency / MILLISECOND if latency else nan for latency in series]
            axes.stairs(values, edges, baseline=None, color="black", ls=LINES[fraction], label=QUANTILES[fraction])
