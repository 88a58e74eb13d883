"""Converts a run into a *pinned test*, whose faults and requests are fixed data while its delays stay random."""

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
    """Yield pinned tests that may reproduce the run's failure, starting with the fewest requests.

    Final requests stay at the end, after the system has had time to settle. If they came earlier, a correct system
    could appear to fail. The last test also moves the recovery probes into the fault phase, and ends each fault at its
    recorded time.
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
            duration = time - began + MILLISECOND
            yield replace(
                test,
                requests=tuple(requests),
                schedule=schedule,
                time=duration,
                faults="none",
                open_ended=False,
                plan=None,
            )

    yield from until(healed, under_faults)
    if absences and record.liveness.since is not None:
        starts = [healed, *(effects[fault.unit].started or 0 for fault in absences[:-1]), record.liveness.since]
        first_probes = [next(_request(test, each) for each in after if each.invoked >= start) for start in starts]
        yield from until(healed, under_faults + first_probes, (*faults, *absences))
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
    timed_probes = list(map(on_time, probes))
    begun = min((each.invoked for each in after[len(probes) :]), default=record.ended_at)
    yield from until(begun, under_faults + timed_probes + last, ended)


def _as_it_came(fault: Fault, effect: Effect, result: RunResult, healed: int) -> Fault:
    """Delay the fault as the warm-up or an outage did in the run. An outage becomes a timed fault."""
    began = result.record.started_at
    if fault.family in REQUESTS:  # With other requests, it would choose another kind.
        fault = replace(fault, type=effect.kind)
    if fault.outage or fault.in_outage:
        start = (effect.started or 0) - began
        return replace(fault, at=start, lasts=result.timing.lasted(effect, healed), outage=False, linger=0, until=None)
    if result.plan.chooses_faults and effect.place is None:  # A controller ended it.
        fault = replace(fault, lasts=result.timing.lasted(effect, healed))
    due = result.timing.due_at[fault.unit] - began
    at = due if isinstance(fault.at, int) else replace(fault.at, after=max(0, due))
    return replace(fault, at=at, by=fault.by and fault.by + due - fault.begins)


def _begun(plan: Sequence[Fault], effects: Mapping[int, Effect], began: int) -> Iterator[Fault]:
    """Yield the started faults with durations capped by their deadlines, and without waits for unstarted faults.

    `began` is the run's start time on the mode's clock.
    """
    for fault in plan:
        max_duration = fault.by + began - (effects[fault.unit].started or 0) if fault.by else fault.lasts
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
        yield replace(
            fault, at=at, lasts=max(1, min(fault.lasts, max_duration)), by=0, until=fault.until if ends else None
        )


def _unconditional(absence: Fault) -> Fault:
    """Remove a recovery-phase fault's dependency on an earlier fault, so that shrinking can remove the earlier one."""
    return replace(absence, at=replace(absence.at, follows=None)) if isinstance(absence.at, Trigger) else absence


def _in_fault_phase(absence: Fault, effect: Effect, began: int) -> Fault:
    """Move a recovery-phase fault into the fault phase, with its recorded time and targets."""
    return replace(absence, at=(effect.started or 0) - began, on=",".join(effect.targets), until=None)


def _last(result: RunResult) -> int:
    """Count the final operations that are pinned without a time, including retried reads."""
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
    indices: set[int] = set()
    expected = {thread: thread for thread in range(clients)}  # the process of each thread's next operation
    for operation in operations:
        thread = operation.process % clients
        if operation.process != expected[thread]:
            indices.add(operation.index)
        expected[thread] = operation.process + (clients if operation.outcome == "info" else 0)
    return indices


def _request(test: Test, operation: Operation, at: int | None = None, *, new_client: bool = False) -> Request:
    return Request(operation.f, operation.key, operation.input, operation.process % test.clients, at, new_client)
