"""Keeps only one time interval of a test (an *excerpt*), and moves it to the start.

A `test` argument must be a pinned version of `clues.run` (see pinned_test.py).
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace as changed
from statistics import median_low
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.support.units import MILLISECOND

from ..definition.test import Test
from .failure_hints import FailureHints, operations_of_requests
from .passes import whole

LEAD: Final = 200 * MILLISECOND
"""How long an excerpt's requests precede its first fault. They open connections and write initial values."""
HEAD_STARTS: Final = (128, 32, 8, 2)
"""How long before a fault a request is made so that the fault hits its work, in multiples of a request's duration."""
AT_ONCE, KINDS = 4, 3
"""To provoke a race, send `AT_ONCE` concurrent requests for each of the `KINDS` most common operation types."""
NEXT_FAULTS: Final = 3
"""The number of faults after a request that are suspected of interrupting its work."""


def late_excerpt(clues: FailureHints, test: Test) -> Iterator[Test]:
    """Yield the excerpt from the last fault-free moment before the failure, if that saves enough time.

    It includes a fault if the run had one by then, and is moved to the time at which the run first served a client.
    """
    spans = sorted((span for span in clues.spans.values() if span[0] <= clues.end), reverse=True)
    begin = min(clues.begin, spans[0][0] if spans else clues.begin) - LEAD
    for start, stop in spans:
        if start - LEAD < begin <= stop:
            begin = start - LEAD
    began, served = clues.run.record.started_at, _first_served(clues)
    if begin - served > max(LEAD, (min(clues.end, began + test.time) - began) // 4):
        yield from _excerpt(clues, test, begin - began, served - began)


def last_scene(clues: FailureHints, test: Test) -> Iterator[Test]:
    """Keep only the last faults, even if the counterexample starts earlier. They may produce another one."""
    late = list(late_excerpt(clues, test))
    return (each for each in late_excerpt(changed(clues, begin=clues.end), test) if each not in late)


def early_excerpt(clues: FailureHints, test: Test) -> Iterator[Test]:
    """Yield the test truncated at its failure, if that saves enough time."""
    if clues.end - clues.run.record.started_at < test.time - LEAD:
        yield from _excerpt(clues, test, 0, 0)


def requests_before_fault(clues: FailureHints, test: Test) -> Iterator[Test]:
    """For each suspect fault, yield a test with that fault and a few requests just before it.

    A check may fail because a fault interrupted work that follows a response, such as a queued job. In the original
    run, that work may have waited for other jobs or a retry. Alone, it is hit only if it is requested later.
    """
    record, kinds = clues.run.record, {each.f for each in clues.evidence}
    if not any(each.is_check for each in record.findings):
        return
    durations = {
        index: (each.completed or 0) - each.invoked
        for index, each in operations_of_requests(clues.run, test).items()
        if each.outcome == "ok" and test.requests[index].at is not None and (each.f in kinds or not kinds)
    }
    if len(durations) <= len(HEAD_STARTS):
        return
    began, median_duration = record.started_at, median_low(durations.values())
    first, since = _first_served(clues) - began, min((each.invoked for each in clues.evidence), default=began)
    plain, last = with_plain_faults(clues, test), [each for each in test.requests if each.at is None]
    later_faults = [(start, stop) for start, stop in clues.spans.values() if since <= start < began + test.time]
    for start, stop in later_faults[:NEXT_FAULTS]:
        if moments := [at for times in HEAD_STARTS if (at := start - began - times * median_duration) >= first]:
            timed = (changed(test.requests[index], at=at) for index, at in zip(durations, moments, strict=False))
            yield from _excerpt(changed(clues, end=stop), replace(plain, requests=(*timed, *last)), moments[0], first)


def requests_at_once(clues: FailureHints, test: Test) -> Iterator[Test]:
    """For each of the most common operation types, yield a fault-free test with a few concurrent requests.

    A check that names no operation, such as a check of a total, often fails because requests race.
    """
    if clues.kind != "check" or clues.evidence or test.clients < 2:
        return
    first, threads = _first_served(clues) - clues.run.record.started_at, range(min(AT_ONCE, test.clients))
    for f, _ in Counter(each.f for each in test.requests).most_common(KINDS):
        same_type = (each for each in test.requests if each.f == f)
        requests = tuple(
            changed(each, at=first, thread=thread) for thread, each in zip(threads, same_type, strict=False)
        )
        if 1 < len(requests) < len(test.requests):
            yield replace(test, requests=requests, schedule=(), time=first + LEAD)


def with_plain_faults(clues: FailureHints, test: Test) -> Test:
    """Replace fault triggers with the recorded start times and durations, wherever a time is precise enough."""
    effects = {each.unit: each for each in clues.run.record.effects}

    def plain(fault: Fault) -> Fault:
        is_plain = isinstance(fault.at, int) and fault.until is None
        if is_plain or fault.unit not in clues.spans or fault.after_heal or _needs_its_moment(fault):
            return fault
        lasts = clues.run.timing.lasted(effects[fault.unit], clues.run.record.ended_at)
        return replace(_at_its_start(clues, fault), lasts=lasts, until=None)

    return replace(test, schedule=tuple(map(plain, test.schedule)))


def _first_served(hints: FailureHints) -> int:
    """Return the invocation time of the first successful operation, on the mode's clock."""
    served = (each.invoked for each in hints.run.history.operations if each.outcome == "ok")
    return min(served, default=hints.run.record.started_at)


def _excerpt(hints: FailureHints, test: Test, begin: int, to: int) -> Iterator[Test]:
    """Yield the part of the test from time `begin` until its failure, shifted to start at time `to`."""
    began, shift = hints.run.record.started_at, begin - to
    end = min(test.time, hints.end + MILLISECOND - began)
    units = {unit for unit, (start, _) in hints.spans.items() if begin <= start - began < end}

    def moved(fault: Fault) -> Fault:
        if fault.after_heal or fault.in_first_start:
            return fault
        if fault.until is not None and fault.until.follows not in (None, *units):
            fault = replace(fault, until=None)
        at = fault.at
        if isinstance(at, Trigger) and (at.follows in units or (at.follows is None and at.after >= begin)):
            return replace(fault, at=replace(at, after=max(0, at.after - shift)))
        if isinstance(at, Trigger) and _needs_its_moment(fault):
            return replace(fault, at=replace(at, after=to, follows=None))
        timed = _at_its_start(hints, fault)
        return replace(timed, at=timed.begins - shift)

    is_late = end == test.time or hints.kind == "liveness"  # The failure may need what follows the heal.
    faults = (
        fault
        for fault in test.schedule
        if fault.unit in units or fault.in_first_start or (is_late and fault.after_heal)
    )
    timed = (
        changed(each, at=each.at - shift) for each in test.requests if each.at is not None and begin <= each.at < end
    )
    requests = (*timed, *(each for each in test.requests if is_late and each.at is None))
    if requests and begin < end:
        yield replace(test, time=end - shift, requests=requests, schedule=whole(tuple(map(moved, faults))))


def _at_its_start(hints: FailureHints, fault: Fault) -> Fault:
    """Replace a fault's trigger with its recorded start time."""
    effect = next(each for each in hints.run.record.effects if each.unit == fault.unit)
    on = fault.on
    if on == "trigger":  # The `targets` of a partition would be the nodes on both sides.
        at_leader = isinstance(fault.at, Trigger) and fault.at.node == "primaries"
        on = "primaries" if at_leader else ",".join(hints.run.timing.aimed_at.get(fault.unit, ())) or "one"
    return replace(fault, at=(effect.started or 0) - hints.run.record.started_at, on=on)


def _needs_its_moment(fault: Fault) -> bool:
    """Whether the fault must fall between two calls of a server, which a fixed time would miss in another run."""
    return isinstance(fault.at, Trigger) and fault.at.moment in ("point", "writes", "sync_start", "sync_done", "caught")
