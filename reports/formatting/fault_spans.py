"""The intervals in which faults were active, from the history."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from splitbrain.histories.event import NemesisEvent
from splitbrain.histories.history import History
from splitbrain.nemesis.fault import NO_TARGET
lazy from splitbrain.nemesis.family import PERMANENT

from .labels import fault_name
from .text import sanitize_text, truncate_text
from .times import TimeFormat


@dataclass(frozen=True)
class Span:
    """A fault's active interval, in nanoseconds. `stop` is None if the fault never ended."""

    unit: int | None  # The fault's id, if the history records one.
    family: str
    start: int
    stop: int | None
    targets: tuple[str, ...]
    detail: str


def spans(history: History) -> tuple[Span, ...]:
    """Return a span for each fault, in start order. A `heal` ends all active faults except permanent failures."""
    stopped: dict[int | None, int] = dict(history.source.fault_ends)
    starts: list[NemesisEvent] = []
    end_times: dict[int, int] = {}  # Like `ongoing`, by position in `starts`.
    ongoing: dict[int, NemesisEvent] = {}
    for event in history.nemesis:
        if event.what == "start":
            ongoing[len(starts)] = event
            starts.append(event)
        elif event.what in ("stop", "heal"):
            ending = [position for position, start in ongoing.items() if _ends(start, event)]
            if event.what == "stop":
                ending = ending[:1]  # Without ids, several faults may match. End the oldest.
            for position in ending:
                start = ongoing.pop(position)
                stop = stopped.get(start.unit, event.time) if event.what == "heal" else event.time
                end_times[position] = stop if start.time <= stop <= event.time else event.time
    return tuple(
        Span(start.unit, start.fault or "fault", start.time, end_times.get(position), start.targets, start.detail or "")
        for position, start in enumerate(starts)
    )


def active[S: Span](faults: Iterable[S], first: int, last: int) -> tuple[S, ...]:
    """Return the faults that had targets and were active at some time from `first` to `last`, inclusive."""
    hits = (fault for fault in faults if not fault.detail.startswith(NO_TARGET))
    return tuple(fault for fault in hits if fault.start <= last and (fault.stop is None or fault.stop >= first))


def describe_span(fault: Span, clock: TimeFormat) -> str:
    """Format a fault with its targets and times, as in `partition {s1} / {s2, s3} (0.500–2.000 s)`."""
    detail = truncate_text(fault.detail or ", ".join(fault.targets), 200)
    return (
        f"{' '.join(filter(None, (sanitize_text(fault_name(fault.family)), detail)))} "
        f"({clock.between(fault.start, fault.stop)})"
    )


def describe_series(faults: Sequence[Span], clock: TimeFormat) -> str:
    """Summarize several faults of one type, as in `4 kill faults on s1, s3 (0.500–6.000 s)`."""
    stops = [fault.stop for fault in faults if fault.stop is not None]
    times = clock.between(min(fault.start for fault in faults), max(stops) if len(stops) == len(faults) else None)
    family = faults[0].family
    if family == "partition":  # Its targets are the nodes on both sides, which says nothing about the splits.
        return f"{len(faults)} partitions ({times})"
    targets = truncate_text(", ".join(sorted({name for fault in faults for name in fault.targets})), 60)
    kind = sanitize_text(fault_name(family)).removesuffix(" fault")
    return f"{len(faults)} {kind} faults{targets and f' on {targets}'} ({times})"


def _ends(start: NemesisEvent, stop: NemesisEvent) -> bool:
    if stop.what == "heal":
        return not (start.fault in PERMANENT and start.targets)
    return start.unit == stop.unit and (stop.fault is None or start.fault == stop.fault)
