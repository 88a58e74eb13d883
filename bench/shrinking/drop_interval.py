"""Removes time intervals from a test, with their faults and requests, and moves later events earlier.

    faults      ──partition──   kill   ──────kill──────   kill  power
    intervals  |               |      |                  |     |
    a cut       ──partition──   power

With external programs, an attempt's cost grows with its duration, so such a cut also makes later attempts cheaper. A
`test` argument must be a pinned version of `hints.run` (see pinned_test.py).

`hints.spans` maps each fault's id to its start and end. Like the times of operations, these are on the mode's clock;
subtracting `started_at` gives a time of the test. A request without a time (`at`) is sent after the faults.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace as changed
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault, Trigger

from ..definition.test import Test
from .failure_hints import FailureHints
from .keep_interval import LEAD_NS, with_timed_faults
from .passes import Candidates, without_orphans

type Interval = tuple[int, int]
"""An interval (start, end), in nanoseconds since the start of the test."""

MIN_SAVED_SHARE: Final = 0.25
"""Waits are cut if that saves this share of the time."""


def fault_intervals(hints: FailureHints, test: Test) -> list[Interval]:
    """Return the intervals from each fault to the next nonoverlapping one. A server's restart is not an overlap."""
    started_at = hints.run.record.started_at
    starts = list[int]()
    busy_until = 0
    for start, stop in sorted(hints.spans.values()):
        if start >= busy_until and 0 <= start - started_at < test.time:
            starts.append(start - started_at)
        # A kill's span includes the restart, so ignore an overlap in the last LEAD_NS of a span.
        busy_until = max(busy_until, start + 1, stop - LEAD_NS)
    return list(pairwise((*starts, test.time)))


def long_waits(hints: FailureHints, test: Test) -> list[Interval]:
    """Return the intervals more than a timeout from the counterexample and any fault boundary, if worth cutting."""
    times = (*(time for span in hints.spans.values() for time in span), *(op.invoked for op in hints.evidence))
    event_times = sorted(
        {0, test.time, *(min(max(0, time - hints.run.record.started_at), test.time) for time in times)}
    )
    middles = ((before + test.timeout, after - test.timeout) for before, after in pairwise(event_times))
    waits = [(begin, end) for begin, end in middles if begin < end]
    return waits if sum(end - begin for begin, end in waits) > MIN_SAVED_SHARE * test.time else []


def with_short_waits(hints: FailureHints, test: Test) -> Candidates:
    """Remove the long waits, if there are any."""
    if (waits := long_waits(hints, test)) and (shorter := without_intervals(hints, test, waits)):
        yield shorter


def prefixes_with_end(hints: FailureHints, test: Test) -> Iterator[Test]:
    """Yield tests with the first 1, 3, 9, … fault intervals, followed by the last one.

    Damage to a server's files may show only much later. The prefix runs identically, so it does the same damage.
    """
    intervals = fault_intervals(hints, test)
    count = 1
    while 4 * count <= len(intervals):  # The prefix has at most a quarter of the intervals.
        if shorter := without_intervals(hints, test, (*intervals[count:-1], *long_waits(hints, test))):
            yield shorter
        count *= 3


def without_intervals(hints: FailureHints, test: Test, intervals: Collection[Interval]) -> Test | None:
    """Remove these intervals from the test. Return None if no request or too little time remains."""
    removed = _merge_overlapping(intervals)
    started_at = hints.run.record.started_at

    def stays(time: int) -> bool:
        return not any(begin <= time < end for begin, end in removed)

    def shifted(time: int) -> int:
        """Subtract the time removed before `time`. Without the interval (2, 5), 7 becomes 4, and 3 becomes 2."""
        return time - sum(min(time, end) - begin for begin, end in removed if begin < time)

    def start_of(fault: Fault) -> int:
        return hints.spans[fault.unit][0] - started_at if fault.unit in hints.spans else fault.begins

    def moved(fault: Fault) -> Fault:
        start, at = start_of(fault), fault.at
        at = replace(at, after=shifted(at.after)) if isinstance(at, Trigger) else shifted(at)
        return replace(fault, at=at, lasts=max(1, shifted(start + fault.lasts) - shifted(start)))

    # Faults during startup (`in_first_start`) always stay. Those during recovery (`after_heal`) are not moved.
    timed = with_timed_faults(hints, test).schedule
    faults = tuple(
        fault if fault.after_heal else moved(fault) for fault in timed if fault.in_first_start or stays(start_of(fault))
    )
    remaining = (request for request in test.requests if request.at is None or stays(request.at))
    requests = tuple(
        request if request.at is None else changed(request, at=shifted(request.at)) for request in remaining
    )
    if not requests or shifted(test.time) < LEAD_NS:
        return None
    return replace(test, time=shifted(test.time), requests=requests, schedule=without_orphans(faults))


def with_pause(test: Test, start: int, length: int) -> Test:
    """The test with everything from `start` on delayed by `length`. Faults that are active then last longer."""

    def later(time: int) -> int:
        return time + length if time >= start else time

    def moved(fault: Fault) -> Fault:
        if isinstance(fault.at, Trigger):
            return replace(fault, at=replace(fault.at, after=later(fault.at.after)))
        return replace(fault, at=later(fault.at), lasts=later(fault.at + fault.lasts) - later(fault.at))

    requests = tuple(
        request if request.at is None else changed(request, at=later(request.at)) for request in test.requests
    )
    return replace(test, time=test.time + length, requests=requests, schedule=tuple(map(moved, test.schedule)))


def _merge_overlapping(intervals: Collection[Interval]) -> Sequence[Interval]:
    joined: list[Interval] = []
    for begin, end in sorted(intervals):
        if joined and begin <= joined[-1][1]:
            previous_begin, previous_end = joined.pop()
            joined.append((previous_begin, max(end, previous_end)))
        else:
            joined.append((begin, end))
    return joined
