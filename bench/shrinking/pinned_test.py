"""Converts a run into a *pinned test*, which lists its faults and requests so that shrinking can remove single ones.

For example, "seed 7 with random faults" becomes "c0 writes x at 0.1 s, the leader is killed at 0.3 s, …". Message
delays stay random. A run has three phases, and a pinned test may omit the later ones:

- The fault phase. An *outage* in it is a fault that lasts until a failover, and postpones the other faults.
- The recovery, from `healed_at`. *Probe* requests test that each client is served again. An *absence* then stops some
  servers, to test that the others still serve.
- The final requests, such as a read of each key.

A `Fault` is what was planned, and the `Effect` with the same id (`unit`) is what happened.
"""

import dataclasses
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from splitbrain.checkers.verdict import Validity
from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import REQUESTS, STOPS
from splitbrain.nemesis.fault import Effect, Fault, Trigger
from splitbrain.support.units import MILLISECOND, MIN_DURATION_NS

from ..definition.catalogue import STALE_READS
from ..definition.generators import Request
from ..definition.recorded_walk import repeats_walk
from ..definition.test import Test
from ..definition.workload import Workload
from ..pipeline.run import RunResult


def pinned_tests(result: RunResult, workload: Workload) -> Iterator[Test]:
    """Yield pinned tests that may reproduce the run's failure, starting with the fewest requests.

    Final requests stay at the end, after the system has had time to settle. If they came earlier, a correct system
    could appear to fail.
    """
    test = result.test
    record = result.record
    operations = result.history.operations[: result.timing.first_final_write]
    final_writes = result.history.operations[len(operations) :]
    started_at = record.started_at
    healed_at = record.ended_at if record.healed_at is None else record.healed_at
    if record.healed_at is None and record.liveness.since is not None:
        healed_at = record.liveness.since  # A lab failed its warm-up, whose unserved requests act as the probes.

    # The other operations have three parts: the fault phase, the recovery probes and the final requests.
    before_heal = [op for op in operations if op.invoked < healed_at]
    after_heal = [op for op in operations if op.invoked >= healed_at]
    probe_count = max(0, len(after_heal) - _final_count(result, workload, len(operations)))
    probes = after_heal[:probe_count]
    final_operations = after_heal[probe_count:]
    under_faults = _timed_requests(result, before_heal, _operations_on_new_clients(before_heal, test.clients))
    if repeats_walk(test):  # A history does not show which requests were direct.
        under_faults = [request for request in test.requests if request.at is not None]
    final_requests = [_request(test, op) for op in final_operations]

    # The faults that started belong to the fault phase, or are *absences* during the recovery.
    effects = {effect.unit: effect for effect in record.effects if effect.started is not None}
    # `timing.chosen` is set if the run chose faults as it went, as in crash-point injection.
    started = [fault for fault in result.timing.chosen or result.plan.faults if fault.unit in effects]
    absences = [_unconditional(fault) for fault in result.timing.closing_faults]
    timeline = [
        _with_recorded_timing(fault, effects[fault.unit], result, healed_at)
        for fault in started
        if not fault.after_heal
    ]
    faults = tuple(_self_contained(timeline, effects, started_at))

    # A recording's faults end on time, even if its operations complete later.
    faults_end = min(healed_at, started_at + test.time - MILLISECOND) if repeats_walk(test) else healed_at

    # 1. Only the fault phase.
    yield from _pinned(result, under_faults, faults, faults_end)

    # 2. After a liveness failure, also the probes that show it.
    if final_writes and record.liveness.since is not None:  # Only the last key was missed.
        yield from _pinned(result, [*under_faults, _request(test, final_writes[-1])], faults, faults_end)
    elif absences and record.liveness.since is not None:
        # One probe for the recovery and for each absence. `since` is the time of the first unserved request.
        starts = [healed_at, *(effects[fault.unit].started or 0 for fault in absences[:-1]), record.liveness.since]
        first_probes = [next(_request(test, op) for op in after_heal if op.invoked >= start) for start in starts]
        yield from _pinned(result, under_faults + first_probes, (*faults, *absences), faults_end)
    elif record.liveness.is_violated:
        last_attempts = {(op.node, op.f): op for op in probes}
        missed = [_request(test, op) for op in last_attempts.values() if op.outcome != "ok"]
        yield from _pinned(result, under_faults + missed, faults, faults_end)

    # 3. The fault phase and the final requests.
    yield from _pinned(result, under_faults + final_requests, faults, faults_end)

    # 4. Everything. The recovery becomes part of the fault phase, and each fault ends at its recorded time.
    timed_absences = [
        _in_fault_phase(fault, effects[fault.unit], started_at) for fault in absences if effects[fault.unit].count
    ]
    all_faults = tuple(
        replace(fault, lasts=result.timing.lasted(effects[fault.unit], record.ended_at))
        for fault in (*faults, *timed_absences)
    )
    recovered_at = min((op.invoked for op in final_operations), default=record.ended_at)
    yield from _pinned(
        result, under_faults + _timed_requests(result, probes) + final_requests, all_faults, recovered_at
    )

    # 5. Also the writes after the final requests. These requests now have times, which shrinking may move. That is
    # safe only if no checker has failed, because final reads that come too early can look like the same violation.
    if final_writes and all(verdict.validity is not Validity.INVALID for verdict in result.verdicts):
        *earlier, last = *after_heal, *final_writes
        requests = [*under_faults, *_timed_requests(result, earlier), _request(test, last)]
        yield from _pinned(result, requests, all_faults, last.invoked)


def as_schedule(recorded: Sequence[Fault]) -> tuple[Fault, ...]:
    """Extend faults that end in the first microseconds. In a schedule, they would be rejected as lacking a unit."""
    return tuple(
        replace(fault, lasts=max(fault.lasts, MIN_DURATION_NS - fault.at)) if isinstance(fault.at, int) else fault
        for fault in recorded
    )


def _pinned(result: RunResult, requests: Sequence[Request], schedule: tuple[Fault, ...], end: int) -> Iterator[Test]:
    """Yield the test with these requests and faults, unless there are no requests. Its fault phase lasts to `end`."""
    if requests:
        time = end - result.record.started_at + MILLISECOND
        yield replace(
            result.test,
            requests=tuple(requests),
            schedule=as_schedule(schedule),
            time=time,
            faults="none",
            open_ended=False,
            plan=None,
        )


def _timed_requests(
    result: RunResult, operations: Sequence[Operation], on_new_clients: Collection[int] = ()
) -> list[Request]:
    """Return a request for each operation, with its recorded time, timeout and pause."""
    requests = []
    for op in operations:
        at = result.timing.requested.get(op.index, op.invoked) - result.record.started_at
        request = _request(result.test, op, at, new_client=op.index in on_new_clients)
        timeout = result.timing.timeouts.get(op.index)
        pause = result.timing.pauses.get(op.index, 0)
        requests.append(dataclasses.replace(request, timeout=timeout, pause=pause))
    return requests


def _with_recorded_timing(fault: Fault, effect: Effect, result: RunResult, healed_at: int) -> Fault:
    """Delay the fault as the warm-up or an outage did in the run. An outage becomes a timed fault."""
    started_at = result.record.started_at
    if fault.family in REQUESTS or effect.kind:  # Name its request or operation, or a smaller test may choose another.
        fault = replace(fault, type=effect.kind)
    if repeats_walk(result.test) and fault.family in STOPS and effect.family in STOPS and effect.targets:
        fault = replace(fault, on=",".join(effect.targets))  # A schedule's faults also hit servers that are starting.
    if fault.outage or fault.in_outage:
        start = (effect.started or 0) - started_at
        return replace(
            fault, at=start, lasts=result.timing.lasted(effect, healed_at), outage=False, linger=0, until=None
        )
    # If a controller decided when to end this fault, use the recorded duration.
    if result.plan.chooses_faults and (effect.place is None or result.timing.walk):
        fault = replace(fault, lasts=result.timing.lasted(effect, healed_at))
    due = result.timing.due_at[fault.unit] - started_at
    at = due if isinstance(fault.at, int) else replace(fault.at, after=max(0, due))
    # The deadline `by` moves with the start. 0 means that there is none.
    return replace(fault, at=at, by=fault.by and fault.by + due - fault.begins)


def _self_contained(plan: Sequence[Fault], effects: Mapping[int, Effect], started_at: int) -> Iterator[Fault]:
    """Yield the started faults in a form that survives shrinking.

    A deadline (`by`) becomes a limit on the duration. An end trigger (`until`) is dropped if it follows a fault that
    never started. `started_at` is the run's start time on the mode's clock.
    """
    for fault in plan:
        max_duration = fault.by + started_at - (effects[fault.unit].started or 0) if fault.by else fault.lasts
        keeps_end_trigger = fault.until is None or fault.until.follows is None or fault.until.follows in effects
        at = fault.at
        effect = effects[fault.unit]
        # This trigger waits for any rare sequence of disk writes.
        if isinstance(at, Trigger) and at.moment == "writes" and not at.type:
            started = (effect.started or 0) - started_at
            if effect.writes:
                # Which sequence is rare changes with the requests, so the trigger names the one that it has hit.
                at = replace(at, type=effect.writes, n=1, after=max(0, started - 1), node=effect.targets[0])
            elif at.wait and fault.on != "trigger":
                at = started  # It came after the handler, and not between its writes.
            else:
                continue  # It interrupted no writes, and a fixed time cannot replace its trigger.
        yield replace(
            fault,
            at=at,
            lasts=max(1, min(fault.lasts, max_duration)),
            by=0,
            until=fault.until if keeps_end_trigger else None,
        )


def _unconditional(absence: Fault) -> Fault:
    """Remove a recovery-phase fault's dependency on an earlier fault, so that shrinking can remove the earlier one."""
    return replace(absence, at=replace(absence.at, follows=None)) if isinstance(absence.at, Trigger) else absence


def _in_fault_phase(absence: Fault, effect: Effect, started_at: int) -> Fault:
    """Move a recovery-phase fault into the fault phase, with its recorded time and targets."""
    return replace(absence, at=(effect.started or 0) - started_at, on=",".join(effect.targets), until=None)


def _final_count(result: RunResult, workload: Workload, end: int) -> int:
    """Count the final operations that are pinned without a time, including retried reads, up to index `end`."""
    test, first_final = result.test, result.timing.first_final
    calls = workload.calls_of(test)
    if first_final is None and result.record.liveness.since is not None:  # The run ended before its final requests.
        return 0
    if first_final is None:
        return len(calls.final) if isinstance(calls.final, tuple) else 0
    # Other generators, such as the drain of a queue, depend on the responses. Their requests keep their times.
    is_fixed = isinstance(calls.final, tuple) or test.workload == STALE_READS
    return end - first_final if is_fixed else 0


def _operations_on_new_clients(operations: Sequence[Operation], clients: int) -> set[int]:
    """The operations whose thread has got a new client, although the outcome of its last operation was known.

    That happens at a failover. A test with fixed faults waits for no failovers, so its requests must ask for it.
    """
    indices: set[int] = set()
    expected = {thread: thread for thread in range(clients)}  # the process of each thread's next operation
    for operation in operations:
        thread = operation.process % clients
        if operation.process != expected[thread]:
            indices.add(operation.index)
        # After an unknown outcome ("info"), a thread always continues as a new process.
        expected[thread] = operation.process + (clients if operation.outcome == "info" else 0)
    return indices


def _request(test: Test, operation: Operation, at: int | None = None, *, new_client: bool = False) -> Request:
    return Request(operation.f, operation.key, operation.input, operation.process % test.clients, at, new_client)
