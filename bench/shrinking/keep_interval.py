"""Shrinks a test to the time interval around its failure (an *excerpt*), and moves that interval to the start.

    test      startup ── kill ──── pause ──── [ write ── partition ── stale read ] ──── kill ──
    excerpt   startup [ write ── partition ── stale read ]

A `test` argument must list the faults and requests of `hints.run` explicitly (see pinned_test.py). Its requests without
a time and its `after_heal` faults belong to the recovery, and `in_first_start` faults to the startup.

`hints.begin` and `hints.end` bound the failure, and `hints.spans` maps each fault id (`unit`) to its start and end.
These times are on the mode's clock; subtracting `started_at` gives a time of the test.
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
from .passes import without_orphans

LEAD_NS: Final = 200 * MILLISECOND
"""How long an excerpt's requests precede its first fault. They open connections and write initial values."""
HEAD_STARTS: Final = (128, 32, 8, 2)
"""How long before a fault a request is made so that the fault hits its work, in multiples of a request's duration."""
CONCURRENT_REQUESTS: Final = 4
MAX_RACING_TYPES: Final = 3
"""To provoke a race, concurrent requests are sent for each of this many most common operation types."""
NEXT_FAULTS: Final = 3
"""The number of faults after a request that are suspected of interrupting its work."""


def late_excerpt(hints: FailureHints, test: Test) -> Iterator[Test]:
    """Yield the excerpt from the last fault-free moment before the failure, if that saves enough time.

    It includes a fault if the run had one by then, and is moved to the time at which the run first served a client.
    """
    spans = sorted(((start, stop) for start, stop in hints.spans.values() if start <= hints.end), reverse=True)
    last_fault_start = max((start for start, _ in spans), default=hints.begin)
    begin = min(hints.begin, last_fault_start) - LEAD_NS
    for start, stop in spans:  # Latest first: move `begin` back until it is outside every fault.
        if start - LEAD_NS < begin <= stop:
            begin = start - LEAD_NS
    started_at = hints.run.record.started_at
    first_success = _first_success_at(hints)
    time_to_failure = min(hints.end - started_at, test.time)
    saved_time = begin - first_success
    if saved_time > max(LEAD_NS, time_to_failure // 4):  # A smaller gain is not worth an attempt.
        yield from _excerpt(hints, test, begin - started_at, first_success - started_at)


def excerpt_of_last_faults(hints: FailureHints, test: Test) -> Iterator[Test]:
    """Keep only the last faults, even if the counterexample starts earlier. They may produce another one."""
    late = list(late_excerpt(hints, test))
    return (excerpt for excerpt in late_excerpt(changed(hints, begin=hints.end), test) if excerpt not in late)


def early_excerpt(hints: FailureHints, test: Test) -> Iterator[Test]:
    """Yield the test truncated at its failure, if that saves enough time."""
    if hints.end - hints.run.record.started_at < test.time - LEAD_NS:
        yield from _excerpt(hints, test, 0, 0)


def requests_before_fault(hints: FailureHints, test: Test) -> Iterator[Test]:
    """For each suspect fault, yield a test with that fault and a few requests just before it.

    A check may fail because a fault interrupted work that follows a response, such as a queued job. In the original
    run, that work may have waited for other jobs or a retry. Alone, it is hit only if it is requested later.
    """
    record = hints.run.record
    if not any(finding.is_check for finding in record.findings):
        return

    # 1. Find the successful requests of the suspect types, and their durations by request index.
    suspect_types = {op.f for op in hints.evidence}
    durations = {
        index: (op.completed or 0) - op.invoked
        for index, op in operations_of_requests(hints.run, test).items()
        if op.outcome == "ok" and test.requests[index].at is not None and (op.f in suspect_types or not suspect_types)
    }
    if len(durations) <= len(HEAD_STARTS):
        return
    median_duration = median_low(durations.values())

    # 2. For each of the next faults, move the first few of those requests to different distances before it.
    started_at = record.started_at
    earliest = _first_success_at(hints) - started_at
    evidence_start = min((op.invoked for op in hints.evidence), default=started_at)
    later_faults = [
        (start, stop) for start, stop in hints.spans.values() if evidence_start <= start < started_at + test.time
    ]
    timed_test = with_timed_faults(hints, test)
    final_requests = [request for request in test.requests if request.at is None]

    for start, stop in later_faults[:NEXT_FAULTS]:
        send_times = [start - started_at - factor * median_duration for factor in HEAD_STARTS]
        send_times = [time for time in send_times if time >= earliest]
        if send_times:
            moved = (changed(test.requests[index], at=at) for index, at in zip(durations, send_times, strict=False))
            candidate = replace(timed_test, requests=(*moved, *final_requests))
            yield from _excerpt(changed(hints, end=stop), candidate, send_times[0], earliest)


def concurrent_requests(hints: FailureHints, test: Test) -> Iterator[Test]:
    """For each of the most common operation types, yield a fault-free test with a few concurrent requests.

    A check that names no operation, such as a check of a total, often fails because requests race.
    """
    if hints.kind != "check" or hints.evidence or test.clients < 2:
        return
    first = _first_success_at(hints) - hints.run.record.started_at
    threads = range(min(CONCURRENT_REQUESTS, test.clients))
    for f, _ in Counter(request.f for request in test.requests).most_common(MAX_RACING_TYPES):
        same_type = (request for request in test.requests if request.f == f)
        requests = tuple(
            changed(request, at=first, thread=thread) for thread, request in zip(threads, same_type, strict=False)
        )
        if 1 < len(requests) < len(test.requests):
            yield replace(test, requests=requests, schedule=(), time=first + LEAD_NS)


def with_timed_faults(hints: FailureHints, test: Test) -> Test:
    """Replace fault triggers with the recorded start times and durations, wherever a time is precise enough."""
    effects = {effect.unit: effect for effect in hints.run.record.effects}

    def plain(fault: Fault) -> Fault:
        is_plain = isinstance(fault.at, int) and fault.until is None
        if is_plain or fault.unit not in hints.spans or fault.after_heal or _needs_trigger(fault):
            return fault
        lasts = hints.run.timing.lasted(effects[fault.unit], hints.run.record.ended_at)
        return replace(_at_recorded_start(hints, fault), lasts=lasts, until=None)

    return replace(test, schedule=tuple(map(plain, test.schedule)))


def _first_success_at(hints: FailureHints) -> int:
    """Return the invocation time of the first successful operation, on the mode's clock."""
    served = (op.invoked for op in hints.run.history.operations if op.outcome == "ok")
    return min(served, default=hints.run.record.started_at)


def _excerpt(hints: FailureHints, test: Test, begin: int, new_begin: int) -> Iterator[Test]:
    """Yield the part of the test from time `begin` until its failure, shifted to start at time `new_begin`."""
    started_at = hints.run.record.started_at
    shift = begin - new_begin
    end = min(test.time, hints.end + MILLISECOND - started_at)
    units = {unit for unit, (start, _) in hints.spans.items() if begin <= start - started_at < end}

    def moved(fault: Fault) -> Fault:
        if fault.after_heal or fault.in_first_start:
            return fault
        # A trigger counts events from the time `after`, and from the start of the fault that it `follows`. It stays if
        # the excerpt has that starting point. Otherwise the recorded time replaces it, if that is precise enough.
        if fault.until is not None and fault.until.follows not in (None, *units):
            fault = replace(fault, until=None)
        at = fault.at
        if isinstance(at, Trigger) and (at.follows in units or (at.follows is None and at.after >= begin)):
            return replace(fault, at=replace(at, after=max(0, at.after - shift)))
        if isinstance(at, Trigger) and _needs_trigger(fault):
            return replace(fault, at=replace(at, after=new_begin, follows=None))
        timed = _at_recorded_start(hints, fault)
        return replace(timed, at=timed.begins - shift)

    needs_recovery = end == test.time or hints.kind == "liveness"  # The failure may need what follows the heal.
    faults = (
        fault
        for fault in test.schedule
        if fault.unit in units or fault.in_first_start or (needs_recovery and fault.after_heal)
    )
    timed = (
        changed(request, at=request.at - shift)
        for request in test.requests
        if request.at is not None and begin <= request.at < end
    )
    requests = (*timed, *(request for request in test.requests if needs_recovery and request.at is None))
    if requests and begin < end:
        yield replace(test, time=end - shift, requests=requests, schedule=without_orphans(tuple(map(moved, faults))))


def _at_recorded_start(hints: FailureHints, fault: Fault) -> Fault:
    """Replace a fault's trigger with its recorded start time."""
    effect = next(effect for effect in hints.run.record.effects if effect.unit == fault.unit)
    on = fault.on
    if on == "trigger":  # The `targets` of a partition would be the nodes on both sides.
        at_leader = isinstance(fault.at, Trigger) and fault.at.node == "primaries"
        on = "primaries" if at_leader else ",".join(hints.run.timing.aimed_at.get(fault.unit, ())) or "one"
    return replace(fault, at=(effect.started or 0) - hints.run.record.started_at, on=on)


def _needs_trigger(fault: Fault) -> bool:
    """Whether the fault must fall between two calls of a server, which a fixed time would miss in another run."""
    return isinstance(fault.at, Trigger) and fault.at.moment in ("point", "writes", "sync_start", "sync_done", "caught")
