"""The steps for runs of which a trial costs seconds. They read from the failing run where a large cut may succeed.

They propose tests as the steps of `steps.py` do, but they are given the run, with its evidence and its faults' times.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace as changed
from itertools import chain
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.reports.named_values import named_by
from splitbrain.reports.story.suspects import named_operations
from splitbrain.support.units import MILLISECOND

from ..definition.generators import Request
from ..definition.test import Test
from ..run import RunResult
from .steps import Proposals, earlier_end, fewer, whole

LEAD: Final = 200 * MILLISECOND
"""For how long before its first fault an excerpt has requests. They open connections, and write the first values."""


def excerpts(result: RunResult, test: Test) -> Iterator[Test]:
    """The test up to the end of the run's evidence: from the last calm moment before it, and then from the start.

    `test` repeats the run. There is no excerpt if the violation has no evidence, or shows only after the heal.
    """
    evidence, record = _evidence(result), result.record
    last = max((each.completed or each.invoked for each in evidence), default=None)
    if last is None or (record.healed_at is not None and last >= record.healed_at):
        return
    begin = min(each.invoked for each in evidence) - LEAD
    for start, stop in sorted(_spans(result).values(), reverse=True):
        if start - LEAD < begin <= stop:
            begin = start - LEAD
    end = last + MILLISECOND - record.started_at
    if begin > record.started_at:
        yield _excerpt(result, test, begin - record.started_at, end)
    yield _excerpt(result, test, 0, end)


def shorter_run(result: RunResult) -> Proposals:
    """Only the time of the evidence is left. Without evidence, the end is searched for."""
    proposals = list(excerpts(result, result.test))
    if not proposals:
        yield from earlier_end(result.test)
    for proposal in proposals:
        if _count(proposal) == _count(result.test) and proposal.time > result.test.time - LEAD:
            return
        if (yield proposal):
            return


def plain_faults(result: RunResult) -> Proposals:
    """Faults begin and end at the times at which they did. Then none waits for another, and each can be left out."""
    test, spans = result.test, _spans(result)

    def plain(fault: Fault) -> Fault:
        if fault.unit not in spans or fault.after_heal or _waits_for_disk(fault):
            return fault
        start, stop = spans[fault.unit]
        return replace(_at_its_start(result, fault), lasts=max(1, stop - start), until=None)

    schedule = tuple(map(plain, test.schedule))
    if schedule != test.schedule:
        yield replace(test, schedule=schedule)


def requests_near_evidence(result: RunResult) -> Proposals:
    """The requests of the evidence stay, and as few others as possible.

    The best guess for the others are those that were open when a fault began: the fault has caught their messages.
    """
    test, starts = result.test, [start for start, _ in _spans(result).values()]
    operations = _operations_of_requests(result)
    indexes = {each.index for each in _evidence(result) or _named_by_check(result)}
    evidence = {place for place, each in operations.items() if each.index in indexes}
    evidence |= {place for place, each in enumerate(test.requests) if each.at is None}

    def with_others(places: Collection[int]) -> Test | None:
        kept = sorted({*evidence, *places})
        return replace(test, requests=tuple(test.requests[place] for place in kept)) if kept else None

    others = tuple(place for place in range(len(test.requests)) if place not in evidence)
    caught = tuple(place for place in others if place in operations and _is_open(operations[place], starts))
    for guess in ((), caught):
        proposal = with_others(guess)
        if len(guess) < len(others) and proposal is not None and (yield proposal):
            others = guess
            break
    if others:
        yield from fewer(others, with_others)


def clients_of_same_servers(result: RunResult) -> Proposals:
    """There are as few clients as possible, while each keeps its server. Clients get the servers in turn."""
    test, servers = result.test, result.test.servers
    numbers: dict[int, int] = {}
    for thread in sorted({each.thread or 0 for each in test.requests}):
        free = range(thread % servers, thread + 1, servers)
        numbers[thread] = next(number for number in free if number not in numbers.values())
    requests = tuple(changed(each, thread=numbers[each.thread or 0]) for each in test.requests)
    proposal = replace(test, requests=requests, clients=max(numbers.values()) + 1)
    if proposal.clients < test.clients:
        yield proposal


def _excerpt(result: RunResult, test: Test, begin: int, end: int) -> Test:
    """The requests and faults that began between two times of the test (nanoseconds). The first becomes the time 0."""
    began = result.record.started_at
    units = {unit for unit, (start, _) in _spans(result).items() if begin <= start - began < end}

    def moved(fault: Fault) -> Fault:
        if fault.until is not None and fault.until.follows not in (None, *units):
            fault = replace(fault, until=None)
        at = fault.at
        if isinstance(at, Trigger) and (at.follows in units or (at.follows is None and at.after >= begin)):
            return replace(fault, at=replace(at, after=max(0, at.after - begin)))
        timed = _at_its_start(result, fault)
        return replace(timed, at=timed.begins - begin)

    schedule = whole(tuple(moved(fault) for fault in test.schedule if fault.unit in units))
    requests = (
        changed(each, at=each.at - begin) for each in test.requests if each.at is not None and begin <= each.at < end
    )
    return replace(test, time=end - begin, requests=tuple(requests), schedule=schedule)


def _at_its_start(result: RunResult, fault: Fault) -> Fault:
    """A fault that has begun in the run, with that time in place of its trigger."""
    effect = next(each for each in result.record.effects if each.unit == fault.unit)
    on = ",".join(effect.targets) if fault.on == "trigger" and effect.targets else fault.on
    return replace(fault, at=(effect.started or 0) - result.record.started_at, on=on)


def _waits_for_disk(fault: Fault) -> bool:
    """Whether it must fall between two calls of a server. A time would not hit that place in another run."""
    return isinstance(fault.at, Trigger) and fault.at.moment in ("point", "writes", "sync_start", "sync_done")


def _spans(result: RunResult) -> dict[int, tuple[int, int]]:
    """When each fault began and ended, by its unit."""
    record = result.record
    return {
        each.unit: (each.started, record.ended_at if each.stopped is None else each.stopped)
        for each in record.effects
        if each.started is not None
    }


def _evidence(result: RunResult) -> Sequence[Operation]:
    """The operations that show the first violation. There are none for a crash or a broken invariant."""
    if result.record.findings or result.grade == "crashed":
        return ()
    proofs = (evidence for verdict in result.verdicts for evidence in verdict.evidence)
    first = next(chain(proofs, named_operations(result.verdicts, result.history)), None)
    return () if first is None else first.operations


def _named_by_check(result: RunResult) -> Sequence[Operation]:
    """The operations of the first value that a failed check names."""
    outputs = " ".join(each.sentence for each in result.record.findings if each.is_check)
    return next(iter(named_by(outputs, result.history.operations).values()), ())


def _operations_of_requests(result: RunResult) -> dict[int, Operation]:
    """The operation of each request that has a time, by the request's place in the test. A client keeps their order."""
    test = result.test
    timed: list[tuple[int, Request]] = [each for each in enumerate(test.requests) if each[1].at is not None]
    timed.sort(key=lambda each: each[1].at or 0)
    found: dict[int, Operation] = {}
    for thread in range(test.clients):
        places = (place for place, request in timed if request.thread == thread)
        operations = (each for each in result.history.operations if each.process % test.clients == thread)
        found.update(zip(places, operations, strict=False))
    return found


def _is_open(operation: Operation, moments: Sequence[int]) -> bool:
    """Whether its client waited for it at one of these moments."""
    return any(operation.invoked <= moment <= (operation.completed or moment) for moment in moments)


def _count(test: Test) -> int:
    return len(test.requests) + len(test.schedule)
