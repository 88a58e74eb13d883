"""Removes time intervals from a test, with their faults and requests, and moves later events earlier.

    faults      ──partition──   kill   ──────kill──────   kill  power
    scenes     |               |      |                  |     |
    a cut       ──partition──   power

With external programs, an attempt's cost grows with its duration, so such a cut also makes later attempts cheaper. A
`test` argument must be a pinned version of `clues.run` (see pinned_test.py).
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace as changed
from itertools import pairwise
from typing import Final, TypeAlias

from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault, Trigger

from ..definition.test import Test
from .failure_hints import FailureHints
from .keep_interval import LEAD, with_plain_faults
from .passes import Candidates, whole

Stretch: TypeAlias = tuple[int, int]
"""An interval (start, end), in nanoseconds since the start of the test."""

WORTH: Final = 0.25
"""Waits are cut if that saves this share of the time."""


def scenes_of(clues: FailureHints, test: Test) -> list[Stretch]:
    """Return the intervals from each fault to the next nonoverlapping one. A server's restart is not an overlap."""
    began, starts, busy_until = clues.run.record.started_at, list[int](), 0
    for start, stop in sorted(clues.spans.values()):
        if start >= busy_until and 0 <= start - began < test.time:
            starts.append(start - began)
        busy_until = max(busy_until, start + 1, stop - LEAD)
    return list(pairwise((*starts, test.time)))


def long_waits(clues: FailureHints, test: Test) -> list[Stretch]:
    """Return the intervals more than a timeout from the counterexample and any fault boundary, if worth cutting."""
    times = (*(time for span in clues.spans.values() for time in span), *(each.invoked for each in clues.evidence))
    moments = sorted({0, test.time, *(min(max(0, time - clues.run.record.started_at), test.time) for time in times)})
    middles = ((before + test.timeout, after - test.timeout) for before, after in pairwise(moments))
    waits = [(begin, end) for begin, end in middles if begin < end]
    return waits if sum(end - begin for begin, end in waits) > WORTH * test.time else []


def with_short_waits(clues: FailureHints, test: Test) -> Candidates:
    """Remove the long waits, if there are any."""
    if (waits := long_waits(clues, test)) and (shorter := without(clues, test, waits)):
        yield shorter


def beginnings_with_end(clues: FailureHints, test: Test) -> Iterator[Test]:
    """Yield tests with the first 1, 3, 9, … scenes, followed by the last one.

    Damage to a server's files may show only much later. The prefix runs identically, so it does the same damage.
    """
    scenes, count = scenes_of(clues, test), 1
    while 4 * count <= len(scenes):
        if shorter := without(clues, test, (*scenes[count:-1], *long_waits(clues, test))):
            yield shorter
        count *= 3


def without(clues: FailureHints, test: Test, stretches: Collection[Stretch]) -> Test | None:
    """Remove these intervals from the test. Return None if no request or too little time remains."""
    removed, began = _joined(stretches), clues.run.record.started_at

    def stays(time: int) -> bool:
        return not any(begin <= time < end for begin, end in removed)

    def sooner(time: int) -> int:
        return time - sum(min(time, end) - begin for begin, end in removed if begin < time)

    def start_of(fault: Fault) -> int:
        return clues.spans[fault.unit][0] - began if fault.unit in clues.spans else fault.begins

    def moved(fault: Fault) -> Fault:
        start, at = start_of(fault), fault.at
        at = replace(at, after=sooner(at.after)) if isinstance(at, Trigger) else sooner(at)
        return replace(fault, at=at, lasts=max(1, sooner(start + fault.lasts) - sooner(start)))

    plain = with_plain_faults(clues, test).schedule
    faults = tuple(
        each if each.after_heal else moved(each) for each in plain if each.in_first_start or stays(start_of(each))
    )
    remaining = (each for each in test.requests if each.at is None or stays(each.at))
    requests = tuple(each if each.at is None else changed(each, at=sooner(each.at)) for each in remaining)
    if not requests or sooner(test.time) < LEAD:
        return None
    return replace(test, time=sooner(test.time), requests=requests, schedule=whole(faults))


def with_pause(test: Test, start: int, length: int) -> Test:
    """The test with everything from `start` on delayed by `length`. Faults that are active then last longer."""

    def later(time: int) -> int:
        return time + length if time >= start else time

    def moved(fault: Fault) -> Fault:
        if isinstance(fault.at, Trigger):
            return replace(fault, at=replace(fault.at, after=later(fault.at.after)))
        return replace(fault, at=later(fault.at), lasts=later(fault.at + fault.lasts) - later(fault.at))

    requests = tuple(each if each.at is None else changed(each, at=later(each.at)) for each in test.requests)
    return replace(test, time=test.time + length, requests=requests, schedule=tuple(map(moved, test.schedule)))


def _joined(stretches: Collection[Stretch]) -> Sequence[Stretch]:
    joined: list[Stretch] = []
    for begin, end in sorted(stretches):
        if joined and begin <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        else:
            joined.append((begin, end))
    return joined
