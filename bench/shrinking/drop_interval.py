"""Cuts stretches of time out of the middle of a test, with their faults and requests. The later ones come sooner.

    faults      ──partition──   kill   ──────kill──────   kill  power
    scenes     |               |      |                  |     |
    a cut       ──partition──   power

A trial of real servers costs by its length, so such a cut also makes all later trials cheaper.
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
"""A begin and an end in the time of a test (nanoseconds)."""

WORTH: Final = 0.25
"""Waits are cut if that saves this share of the time."""


def scenes_of(clues: FailureHints, test: Test) -> list[Stretch]:
    """The stretches from one fault to the next that does not overlap it. The restart of a server is no overlap."""
    began, starts, busy_until = clues.run.record.started_at, list[int](), 0
    for start, stop in sorted(clues.spans.values()):
        if start >= busy_until and 0 <= start - began < test.time:
            starts.append(start - began)
        busy_until = max(busy_until, start + 1, stop - LEAD)
    return list(pairwise((*starts, test.time)))


def long_waits(clues: FailureHints, test: Test) -> list[Stretch]:
    """The stretches that are further than a timeout from the evidence, and from each start and end of a fault."""
    times = (*(time for span in clues.spans.values() for time in span), *(each.invoked for each in clues.evidence))
    moments = sorted({0, test.time, *(min(max(0, time - clues.run.record.started_at), test.time) for time in times)})
    middles = ((before + test.timeout, after - test.timeout) for before, after in pairwise(moments))
    waits = [(begin, end) for begin, end in middles if begin < end]
    return waits if sum(end - begin for begin, end in waits) > WORTH * test.time else []


def with_short_waits(clues: FailureHints, test: Test) -> Candidates:
    """The test without its long waits, if it has any. `test` repeats the run."""
    if (waits := long_waits(clues, test)) and (shorter := without(clues, test, waits)):
        yield shorter


def beginnings_with_end(clues: FailureHints, test: Test) -> Iterator[Test]:
    """The first 1, 3, 9, … scenes, followed by the last one. `test` repeats the run.

    Damage to a server's files may show only much later. The beginning stays the same run, so it does the same damage.
    """
    scenes, count = scenes_of(clues, test), 1
    while 4 * count <= len(scenes):
        if shorter := without(clues, test, (*scenes[count:-1], *long_waits(clues, test))):
            yield shorter
        count *= 3


def without(clues: FailureHints, test: Test, stretches: Collection[Stretch]) -> Test | None:
    """The test without these stretches; None if no request or no time is left."""
    gone, began = _joined(stretches), clues.run.record.started_at

    def stays(time: int) -> bool:
        return not any(begin <= time < end for begin, end in gone)

    def sooner(time: int) -> int:
        return time - sum(min(time, end) - begin for begin, end in gone if begin < time)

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
    kept = (each for each in test.requests if each.at is None or stays(each.at))
    requests = tuple(each if each.at is None else changed(each, at=sooner(each.at)) for each in kept)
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
