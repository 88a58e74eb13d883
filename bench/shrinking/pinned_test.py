"""Turns a run into a test with fixed faults and operations, in which only the delays are still drawn."""

import dataclasses
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import REQUESTS
from splitbrain.nemesis.fault import Effect, Fault, Trigger
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.random_streams import stream

from ..definition.catalogue import STALE_READS
from ..definition.generators import Request
from ..definition.test import Test
from ..run import RunResult
from ..runner.preparation import resolve


def chosen(result: RunResult) -> Iterator[Test]:
    """Tests that ask what clients asked in the run, those that ask least first: one of them fails as it did.

    What the workload asks in the very end stays there, where the system had its time to settle: a system without fault
    could seem to have one if that came sooner. What is asked between the faults and the end, so that every client is
    served, comes while there are faults; these end when they ended.
    """
    test, record, operations = result.test, result.record, result.history.operations
    plan, began = result.timing.chosen or result.plan.faults, record.started_at
    healed = record.ended_at if record.healed_at is None else record.healed_at
    before = [each for each in operations if each.invoked < healed]
    after = [each for each in operations if each.invoked >= healed]
    probes = after[: len(after) - min(len(after), _last(result))]
    last = [_request(test, each) for each in after[len(probes) :]]
    effects = {effect.unit: effect for effect in record.effects if effect.started is not None}
    absences = [_unconditional(fault) for fault in plan if fault.after_heal and fault.unit in effects]
    timeline = [
        _as_it_came(fault, effects[fault.unit], result, healed)
        for fault in plan
        if fault.unit in effects and not fault.after_heal
    ]
    faults = tuple(_begun(timeline, effects, began))

    of_new_clients = _of_new_clients(before, test.clients)

    def on_time(operation: Operation) -> Request:
        at = result.timing.requested.get(operation.index, operation.invoked) - began
        request = _request(test, operation, at, new_client=operation.index in of_new_clients)
        return dataclasses.replace(request, timeout=result.timing.timeouts.get(operation.index))

    under_faults = list(map(on_time, before))

    def until(time: int, requests: list[Request], schedule: tuple[Fault, ...] = faults) -> Iterator[Test]:
        if requests:
            whole = time - began + MILLISECOND
            yield replace(
                test,
                requests=tuple(requests),
                schedule=schedule,
                time=whole,
                faults="none",
                open_ended=False,
                plan=None,
            )

    yield from until(healed, under_faults)
    if absences and record.liveness.since is not None:
        starts = [healed, *(effects[fault.unit].started or 0 for fault in absences[:-1]), record.liveness.since]
        asked = [next(_request(test, each) for each in after if each.invoked >= start) for start in starts]
        yield from until(healed, under_faults + asked, (*faults, *absences))
    elif record.liveness.promised and not record.liveness.met:
        last_attempts = {(each.node, each.f): each for each in probes}
        missed = [_request(test, each) for each in last_attempts.values() if each.outcome != "ok"]
        yield from until(healed, under_faults + missed)
    yield from until(healed, under_faults + last)
    timed = (
        *faults,
        *(_in_fault_phase(fault, effects[fault.unit], began) for fault in absences if effects[fault.unit].count),
    )
    ended = tuple(replace(fault, lasts=result.timing.lasted(effects[fault.unit], record.ended_at)) for fault in timed)
    more = list(map(on_time, probes))
    begun = min((each.invoked for each in after[len(probes) :]), default=record.ended_at)
    yield from until(begun, under_faults + more + last, ended)


def _as_it_came(fault: Fault, effect: Effect, result: RunResult, healed: int) -> Fault:
    """The fault as late as a warm-up or an outage has made it. An outage becomes a plain fault."""
    began = result.record.started_at
    if fault.family in REQUESTS:  # With other requests, it would choose another kind.
        fault = replace(fault, type=effect.kind)
    if fault.outage or fault.in_outage:
        start = (effect.started or 0) - began
        return replace(fault, at=start, lasts=result.timing.lasted(effect, healed), outage=False, linger=0, until=None)
    if result.plan.chooses_faults and effect.place is None:  # The course has ended it.
        fault = replace(fault, lasts=result.timing.lasted(effect, healed))
    due = result.timing.due_at[fault.unit] - began
    at = due if isinstance(fault.at, int) else replace(fault.at, after=max(0, due))
    return replace(fault, at=at, by=fault.by and fault.by + due - fault.begins)


def _begun(plan: Sequence[Fault], effects: Mapping[int, Effect], began: int) -> Iterator[Fault]:
    """These faults, which have begun, each as long as it may have lasted. None waits for one that did not begin.

    The run `began` at this time of the world's clock.
    """
    for fault in plan:
        most = fault.by + began - (effects[fault.unit].started or 0) if fault.by else fault.lasts
        ends = fault.until is None or fault.until.follows is None or fault.until.follows in effects
        at, effect = fault.at, effects[fault.unit]
        if isinstance(at, Trigger) and at.moment == "writes" and not at.type:
            started = (effect.started or 0) - began
            if effect.writes:
                # Which sequence is rare changes with the requests, so the trigger names the one that it has hit.
                at = replace(at, type=effect.writes, n=1, after=max(0, started - 1), node=effect.targets[0])
            elif at.wait and fault.on != "trigger":
                at = started  # It came after the handler, and not between its writes.
            else:
                continue
        yield replace(fault, at=at, lasts=max(1, min(fault.lasts, most)), by=0, until=fault.until if ends else None)


def _unconditional(absence: Fault) -> Fault:
    """A fault after the heal that has begun, without the unit that it follows. So shrinking can remove that unit."""
    return replace(absence, at=replace(absence.at, follows=None)) if isinstance(absence.at, Trigger) else absence


def _in_fault_phase(absence: Fault, effect: Effect, began: int) -> Fault:
    """A fault that took servers away after the heal, as a fault of the fault phase with the same time and targets."""
    return replace(absence, at=(effect.started or 0) - began, on=",".join(effect.targets), until=None)


def _last(result: RunResult) -> int:
    """How many operations the workload asks for in the very end, with the reads that were repeated."""
    test, first = result.test, result.timing.first_final
    _, workload = resolve(test)
    calls = workload.calls(test, stream(test.seed, "workload", "calls"))
    if first is None:
        return len(calls.final) if isinstance(calls.final, tuple) else 0
    # Other generators, such as the drain of a queue, depend on the responses. Their requests keep their times.
    is_fixed = isinstance(calls.final, tuple) or test.workload == STALE_READS
    return len(result.history) - first if is_fixed else 0


def _of_new_clients(operations: Sequence[Operation], clients: int) -> set[int]:
    """The operations whose thread has got a new client, although the outcome of its last operation was known.

    That happens at a failover. A test with fixed faults waits for no failovers, so its requests must ask for it.
    """
    found: set[int] = set()
    expected = {thread: thread for thread in range(clients)}  # the process of each thread's next operation
    for operation in operations:
        thread = operation.process % clients
        if operation.process != expected[thread]:
            found.add(operation.index)
        expected[thread] = operation.process + (clients if operation.outcome == "info" else 0)
    return found


def _request(test: Test, operation: Operation, at: int | None = None, *, new_client: bool = False) -> Request:
    return Request(operation.f, operation.key, operation.input, operation.process % test.clients, at, new_client)
