"""A picture of latencies for matplotlib."""

from typing import TYPE_CHECKING, Final

from splitbrain.errors import UsageError
from splitbrain.histories.history import History

from .faults import spans

if TYPE_CHECKING:
    from matplotlib.axes import Axes

COLOURS: Final = {"ok": "#4c78a8", "fail": "#999999", "info": "#e0a030"}


def latencies(history: History, axes: "Axes | None" = None) -> "Axes":
    """How long each operation took, over time; operations that nobody answered stand where they were given up.

    Raises UsageError without matplotlib.
    """
    try:
        from matplotlib import pyplot
    except ModuleNotFoundError:
        raise UsageError("plot() needs matplotlib: pip install matplotlib") from None
    axes = axes or pyplot.subplots(figsize=(10, 4))[1]
    start, end = history.span
    for outcome, colour in COLOURS.items():
        ended = [each for each in history if each.outcome == outcome and each.completed is not None]
        if ended:
            times = [(each.invoked - start) / 1e9 for each in ended]
            took = [((each.completed or 0) - each.invoked) / 1e6 for each in ended]
            axes.scatter(times, took, s=8, c=colour, label=outcome)
    for number, fault in enumerate(spans(history.nemesis)):
        stop = end if fault.stop is None else fault.stop
        label = "fault" if number == 0 else None
        axes.axvspan((fault.start - start) / 1e9, (stop - start) / 1e9, color="#c0392b", alpha=0.1, label=label)
    axes.set(xlabel="invoked (s)", ylabel="latency (ms)", yscale="log")
    if len(history):
        axes.legend(loc="upper right")
    return axes
