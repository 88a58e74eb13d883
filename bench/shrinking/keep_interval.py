"""Cuts a stretch of time out of a test that repeats a failing run, and moves it to the start."""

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
"""For how long before its first fault an excerpt has requests. They open connections, and write the first values."""
HEAD_STARTS: Final = (128, 32, 8, 2)
"""How long before a fault a request is made so that the fault hits its work, in multiples of a request's duration."""
AT_ONCE, KINDS = 4, 3
"""So many requests are made together, for each of so many kinds, to see whether they race."""
NEXT_FAULTS: Final = 3
"""So many faults after a request are suspected of having hit its work."""


def late_excerpt(clues: FailureHints, test: Test) -> Iterator[Test]:
    """The test from the last calm moment before its failure, if that saves enough time. `test` repeats the run.

    The excerpt has a fault, if the run had one until then. It begins when the run first served a client.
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
    """Only the last faults, if the evidence reaches further back. Their requests may give other evidence."""
    late = list(late_excerpt(clues, test))
    return (each for each in late_excerpt(changed(clues, begin=clues.end), test) if each not in late)


def early_excerpt(clues: FailureHints, test: Test) -> Iterator[Test]:
    """The test up to its failure, if that saves enough time. `test` repeats the run."""
    if clues.end - clues.run.record.started_at < test.time - LEAD:
        yield from _excerpt(clues, test, 0, 0)


def requests_before_fault(clues: FailureHints, test: Test) -> Iterator[Test]:
    """For each suspect fault, a test with that fault and a few requests just before it. `test` repeats the run.

    A check may fail because a fault has hit work that follows an answer, such as a job in a queue. In the run, that
    work may have waited behind other jobs or for a retry. Alone, it is hit only if it is requested later.
    """
    record, kinds = clues.run.record, {each.f for each in clues.evidence}
    if not any(each.is_check for each in record.findings):
        return
    durations = {
        place: (each.completed or 0) - each.invoked
        for place, each in operations_of_requests(clues.run, test).items()
        if each.outcome == "ok" and test.requests[place].at is not None and (each.f in kinds or not kinds)
    }
    if len(durations) <= len(HEAD_STARTS):
        return
    began, usual = record.started_at, median_low(durations.values())
    first, since = _first_served(clues) - began, min((each.invoked for each in clues.evidence), default=began)
    plain, last = with_plain_faults(clues, test), [each for each in test.requests if each.at is None]
    later_faults = [(start, stop) for start, stop in clues.spans.values() if since <= start < began + test.time]
    for start, stop in later_faults[:NEXT_FAULTS]:
        if moments := [at for times in HEAD_STARTS if (at := start - began - times * usual) >= first]:
            timed = (changed(test.requests[place], at=at) for place, at in zip(durations, moments, strict=False))
            yield from _excerpt(changed(clues, end=stop), replace(plain, requests=(*timed, *last)), moments[0], first)


def requests_at_once(clues: FailureHints, test: Test) -> Iterator[Test]:
    """For the commonest kinds of requests, a test with a few of them together and no fault. `test` repeats the run.

    A check that names no operation, such as one of a total, often fails for a race between requests.
    """
    if clues.kind != "check" or clues.evidence or test.clients < 2:
        return
    first, threads = _first_served(clues) - clues.run.record.started_at, range(min(AT_ONCE, test.clients))
    for f, _ in Counter(each.f for each in test.requests).most_common(KINDS):
        alike = (each for each in test.requests if each.f == f)
        requests = tuple(changed(each, at=first, thread=thread) for thread, each in zip(threads, alike, strict=False))
        if 1 < len(requests) < len(test.requests):
            yield replace(test, requests=requests, schedule=(), time=first + LEAD)


def with_plain_faults(clues: FailureHints, test: Test) -> Test:
    """The test with faults that begin and end at the times at which they did, where a time can stand for a trigger."""
    effects = {each.unit: each for each in clues.run.record.effects}

    def plain(fault: Fault) -> Fault:
        is_plain = isinstance(fault.at, int) and fault.until is None
        if is_plain or fault.unit not in clues.spans or fault.after_heal or _needs_its_moment(fault):
            return fault
        lasts = clues.run.timing.lasted(effects[fault.unit], clues.run.record.ended_at)
        return replace(_at_its_start(clues, fault), lasts=lasts, until=None)

    return replace(test, schedule=tuple(map(plain, test.schedule)))


def _first_served(clues: FailureHints) -> int:
    """The time of the world's clock at which the first successful request was made."""
    served = (each.invoked for each in clues.run.history.operations if each.outcome == "ok")
    return min(served, default=clues.run.record.started_at)


def _excerpt(clues: FailureHints, test: Test, begin: int, to: int) -> Iterator[Test]:
    """The requests and faults from the time `begin` of the test until its failure, moved `to` an earlier time."""
    began, by = clues.run.record.started_at, begin - to
    end = min(test.time, clues.end + MILLISECOND - began)
    units = {unit for unit, (start, _) in clues.spans.items() if begin <= start - began < end}

    def moved(fault: Fault) -> Fault:
        if fault.after_heal or fault.in_first_start:
            return fault
        if fault.until is not None and fault.until.follows not in (None, *units):
            fault = replace(fault, until=None)
        at = fault.at
        if isinstance(at, Trigger) and (at.follows in units or (at.follows is None and at.after >= begin)):
            return replace(fault, at=replace(at, after=max(0, at.after - by)))
        if isinstance(at, Trigger) and _needs_its_moment(fault):
            return replace(fault, at=replace(at, after=to, follows=None))
        timed = _at_its_start(clues, fault)
        return replace(timed, at=timed.begins - by)

    is_late = end == test.time or clues.kind == "liveness"  # The failure may need what follows the heal.
    kept = (
        fault
        for fault in test.schedule
        if fault.unit in units or fault.in_first_start or (is_late and fault.after_heal)
    )
    timed = (changed(each, at=each.at - by) for each in test.requests if each.at is not None and begin <= each.at < end)
    requests = (*timed, *(each for each in test.requests if is_late and each.at is None))
    if requests and begin < end:
        yield replace(test, time=end - by, requests=requests, schedule=whole(tuple(map(moved, kept))))


def _at_its_start(clues: FailureHints, fault: Fault) -> Fault:
    """A fault that has begun in the run, with that time in place of its trigger."""
    effect = next(each for each in clues.run.record.effects if each.unit == fault.unit)
    on = fault.on
    if on == "trigger":  # The `targets` of a partition would be the nodes on both sides.
        at_leader = isinstance(fault.at, Trigger) and fault.at.node == "primaries"
        on = "primaries" if at_leader else ",".join(clues.run.timing.aimed_at.get(fault.unit, ())) or "one"
    return replace(fault, at=(effect.started or 0) - clues.run.record.started_at, on=on)


def _needs_its_moment(fault: Fault) -> bool:
    """Whether it must fall between two calls of a server. A time would not hit that place in another run."""
    return isinstance(fault.at, Trigger) and fault.at.moment in ("point", "writes", "sync_start", "sync_done", "caught")
