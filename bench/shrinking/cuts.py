"""The steps for runs of which a trial costs seconds. They read from the failing run where a large cut may succeed.

They propose tests as the steps of `steps.py` do, but they are given the clues of the smallest run so far.
"""

from collections.abc import Iterator
from dataclasses import replace as changed
from itertools import chain
from statistics import median_low
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import StreamedChecker
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.reports.failure import failure_of
from splitbrain.support.units import MILLISECOND

from ..definition.test import Test
from ..driving.preparation import resolve
from .clues import Clues, is_named_at_once, operations_of_requests, suspects
from .steps import Proposals, earlier_end, fewer, fewer_requests, whole

LEAD: Final = 200 * MILLISECOND
"""For how long before its first fault an excerpt has requests. They open connections, and write the first values."""
MOST: Final = 0.75
"""A guess that keeps a larger share of the requests is not worth a trial."""
HEAD_STARTS: Final = (128, 32, 8, 2)
"""How long before a fault a request is made so that the fault hits its work, in multiples of a request's duration."""
NEXT_FAULTS: Final = 3
"""So many faults after a request are suspected of having hit its work."""


def late_excerpt(clues: Clues, test: Test) -> Iterator[Test]:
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


def early_excerpt(clues: Clues, test: Test) -> Iterator[Test]:
    """The test up to its failure, if that saves enough time. `test` repeats the run."""
    if clues.end - clues.run.record.started_at < test.time - LEAD:
        yield from _excerpt(clues, test, 0, 0)


def requests_before_fault(clues: Clues, test: Test) -> Iterator[Test]:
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
    plain, last = _with_plain_faults(clues, test), [each for each in test.requests if each.at is None]
    later_faults = [(start, stop) for start, stop in clues.spans.values() if since <= start < began + test.time]
    for start, stop in later_faults[:NEXT_FAULTS]:
        if moments := [at for times in HEAD_STARTS if (at := start - began - times * usual) >= first]:
            timed = (changed(test.requests[place], at=at) for place, at in zip(durations, moments, strict=False))
            yield from _excerpt(changed(clues, end=stop), replace(plain, requests=(*timed, *last)), moments[0], first)


def stopped_at_violation(clues: Clues, test: Test) -> Test:
    """The test, ending at its first violation if that is enough to name the failure. `test` repeats the run."""
    failure = failure_of(clues.run)
    finder = failure and failure.finder
    follows = any(isinstance(each, StreamedChecker) and each.name == finder for each in resolve(test)[1].checkers)
    return replace(test, stop_on_violation=True) if follows and is_named_at_once(clues) else test


def run_to_its_end(clues: Clues) -> Proposals:
    """The test does not stop at its violation. Only a complete run shows what each fault has done."""
    if clues.run.test.stop_on_violation:
        yield replace(clues.run.test, stop_on_violation=False)


def searched_end(clues: Clues) -> Proposals:
    """If nothing says when the failure came about, the end of the test is searched for."""
    if not clues.evidence and clues.end - clues.run.record.started_at >= clues.run.test.time:
        yield from earlier_end(clues.run.test)


def shorter_run(clues: Clues) -> Proposals:
    """Only the time of the failure is left, or only a fault with a few requests before it."""
    test = _on_time(clues)
    for proposal in chain(late_excerpt(clues, test), requests_before_fault(clues, test), early_excerpt(clues, test)):
        if (yield proposal):
            return


def plain_faults(clues: Clues) -> Proposals:
    """Faults begin and end at the times at which they did. Then none waits for another, and each can be left out."""
    if (plain := _with_plain_faults(clues, clues.run.test)) != clues.run.test:
        yield plain


def faults_near_failure(clues: Clues) -> Proposals:
    """Only the aimed faults at the failure's place stay, or else the faults that were active while it came about."""
    test = clues.run.test
    active = [unit for unit, (start, stop) in clues.spans.items() if start <= clues.end and stop >= clues.begin]
    for units in (clues.aimed[-1:], clues.aimed[-2:], active):
        schedule = whole(tuple(each for each in test.schedule if each.unit in units or each.after_heal))
        if 0 < len(schedule) < len(test.schedule) and (yield replace(test, schedule=schedule)):
            return


def requests_near_evidence(clues: Clues) -> Proposals:
    """The requests of the evidence stay. More and more of the others join them, until the test fails."""
    test, kept = _on_time(clues), set[int]()
    for places in suspects(clues):
        kept |= places
        if 0 < len(kept) <= MOST * len(test.requests) and (yield _with_only(test, kept)):
            return


def fewer_other_requests(clues: Clues) -> Proposals:
    """The requests of the evidence stay, and as few of the others as possible. The least suspect ones go first."""
    test, (evidence, *groups) = _on_time(clues), suspects(clues)
    ranked = dict.fromkeys(chain(*map(sorted, groups), range(len(test.requests))))
    others = tuple(place for place in ranked if place not in evidence)
    if others:
        yield from fewer(others, lambda left: _with_only(test, {*evidence, *left}) if evidence or left else None)


def fewer_of_all_requests(clues: Clues) -> Proposals:
    """Requests of the evidence are left out too, because other requests may show the failure in their place."""
    return fewer_requests(_on_time(clues))


def without_each_fault(clues: Clues) -> Proposals:
    """One fault is left out, with those that follow it."""
    test = clues.run.test
    for gone in reversed(test.schedule):
        proposal = replace(test, schedule=whole(tuple(each for each in test.schedule if each.unit != gone.unit)))
        if gone in test.schedule and (yield proposal):
            test = proposal


def clients_of_same_servers(clues: Clues) -> Proposals:
    """There are as few clients as possible, while each keeps its server. Clients get the servers in turn."""
    test, servers = clues.run.test, clues.run.test.servers
    numbers: dict[int, int] = {}
    for thread in sorted({each.thread or 0 for each in test.requests}):
        free = range(thread % servers, thread + 1, servers)
        numbers[thread] = next(number for number in free if number not in numbers.values())
    requests = tuple(changed(each, thread=numbers[each.thread or 0]) for each in test.requests)
    proposal = replace(test, requests=requests, clients=max(numbers.values()) + 1)
    if proposal.clients < test.clients:
        yield proposal


def _on_time(clues: Clues) -> Test:
    """The test with each request at the time at which it was made.

    A request waits while its client is busy. Without the requests before it, it would come too early.
    """
    requests = list(clues.run.test.requests)
    for place, operation in operations_of_requests(clues.run, clues.run.test).items():
        if requests[place].at is not None:
            made = clues.run.timing.requested.get(operation.index, operation.invoked)
            requests[place] = changed(requests[place], at=made - clues.run.record.started_at)
    return replace(clues.run.test, requests=tuple(requests))


def _first_served(clues: Clues) -> int:
    """The time of the world's clock at which the first successful request was made."""
    served = (each.invoked for each in clues.run.history.operations if each.outcome == "ok")
    return min(served, default=clues.run.record.started_at)


def _with_plain_faults(clues: Clues, test: Test) -> Test:
    def plain(fault: Fault) -> Fault:
        is_plain = isinstance(fault.at, int) and fault.until is None
        if is_plain or fault.unit not in clues.spans or fault.after_heal or _waits_for_disk(fault):
            return fault
        start, stop = clues.spans[fault.unit]
        return replace(_at_its_start(clues, fault), lasts=max(1, stop - start), until=None)

    return replace(test, schedule=tuple(map(plain, test.schedule)))


def _with_only(test: Test, places: set[int]) -> Test:
    return replace(test, requests=tuple(test.requests[place] for place in sorted(places)))


def _excerpt(clues: Clues, test: Test, begin: int, to: int) -> Iterator[Test]:
    """The requests and faults from the time `begin` of the test until its failure, moved `to` an earlier time."""
    began, by = clues.run.record.started_at, begin - to
    end = min(test.time, clues.end + MILLISECOND - began)
    units = {unit for unit, (start, _) in clues.spans.items() if begin <= start - began < end}

    def moved(fault: Fault) -> Fault:
        if fault.after_heal:
            return fault
        if fault.until is not None and fault.until.follows not in (None, *units):
            fault = replace(fault, until=None)
        at = fault.at
        if isinstance(at, Trigger) and (at.follows in units or (at.follows is None and at.after >= begin)):
            return replace(fault, at=replace(at, after=max(0, at.after - by)))
        if isinstance(at, Trigger) and _waits_for_disk(fault):
            return replace(fault, at=replace(at, after=to, follows=None))
        timed = _at_its_start(clues, fault)
        return replace(timed, at=timed.begins - by)

    is_late = end == test.time  # The failure may need what follows the heal.
    kept = (fault for fault in test.schedule if fault.unit in units or (is_late and fault.after_heal))
    timed = (changed(each, at=each.at - by) for each in test.requests if each.at is not None and begin <= each.at < end)
    requests = (*timed, *(each for each in test.requests if is_late and each.at is None))
    if requests:
        yield replace(test, time=end - by, requests=requests, schedule=whole(tuple(map(moved, kept))))


def _at_its_start(clues: Clues, fault: Fault) -> Fault:
    """A fault that has begun in the run, with that time in place of its trigger."""
    effect = next(each for each in clues.run.record.effects if each.unit == fault.unit)
    on = ",".join(effect.targets) if fault.on == "trigger" and effect.targets else fault.on
    return replace(fault, at=(effect.started or 0) - clues.run.record.started_at, on=on)


def _waits_for_disk(fault: Fault) -> bool:
    """Whether it must fall between two calls of a server. A time would not hit that place in another run."""
    return isinstance(fault.at, Trigger) and fault.at.moment in ("point", "writes", "sync_start", "sync_done")
