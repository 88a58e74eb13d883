"""Selects the few events that help to explain a failure of external programs, whose state is not recorded.

`failure_events` applies the rule for the kind of failure. For a crash, for example, it selects the file calls around
the server's last kill, and its last log lines and requests. `key_events` then adds the faults, and the rows without
which these would be hard to follow, such as the restart.

Each rule yields pairs of an event reference and a `KeyEventReason`. Its rank is ESSENTIAL (0), IMPORTANT, RELEVANT or
CONTEXT (3), and short outputs omit the higher numbers. Limits such as `[-3:]` trade detail against the table's length.

The *culprit* is the operation with the invalid result. A *stall* is a thread suspension. A fault `is_localized` if
reruns traced the failure to it. `active(faults, 0, time)` returns the faults that had begun by that time.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import filterfalse
from typing import Final

from splitbrain.checkers.linearizability.counterexample.other_keys import ANOTHER_KEY, write_to_another_key
from splitbrain.checkers.verdict import Evidence
from splitbrain.histories.operation import Operation
from splitbrain.histories.selection import on_key, with_indexes
from splitbrain.nemesis.family import BLOCKING, KILLS
from splitbrain.nemesis.injection.file_points import DESTRUCTIVE_CALLS, OPERATION_WINDOW_NS

from ...events.schema import CONTEXT, ESSENTIAL, IMPORTANT, RELEVANT, KeyEventReason
from ...formatting.fault_spans import active
from ...model.record import Crash, Finding
from ...traffic.transfer import Transfer
from ..focus import expected_writes
from ..shown_faults import SHOWN_FAULT, shown_faults
from . import refs
from .faults import InjectedFault
from .leader_changes import elections, failovers
from .observed import ExternalTimeline
from .reactions import reactions
from .refs import Ref, Selected

MAX_OPERATIONS: Final = 6


def failure_events(observed: ExternalTimeline) -> Selected:
    """Apply the selection rule for this kind of failure."""
    failure = observed.failure
    if failure is None:
        return
    if isinstance(failure.source, Crash):
        yield from _before_crash(observed, failure.source)
    elif isinstance(failure.source, Finding):
        yield from _before_assertion(observed, failure.source)
    elif failure.kind == "liveness":
        yield from _unserved_requests(observed)
    elif failure.evidence is not None and failure.operations:
        yield from _counterexample(observed, failure.evidence)


def key_events(observed: ExternalTimeline, selected: Iterable[tuple[Ref, KeyEventReason]]) -> dict[Ref, KeyEventReason]:
    """Complete the selection with the failure, the faults, and necessary context such as restarts."""
    if observed.failure_ref is None:
        return {}
    reasons = {observed.failure_ref: KeyEventReason("failure", ESSENTIAL)}

    def add(candidates: Iterable[tuple[Ref, KeyEventReason]]) -> None:
        for ref, reason in list(candidates):
            if ref not in reasons or reason.rank < reasons[ref].rank:
                reasons[ref] = reason

    for fault in (fault for fault in observed.faults if fault.is_localized):
        reasons[fault.ref] = KeyEventReason("race location" if fault.family == "stall" else "crash point", ESSENTIAL)
    add(selected)
    # End at the last selected operation, crash or violation. The latter two have the stage `other`.
    until = max(ref.time for ref in reasons if ref.stage in ("invoke", "complete", "other"))
    add(_faults(observed, [ref for ref, reason in reasons.items() if reason.rank <= IMPORTANT], until))
    faults = {fault: reasons[fault.ref] for fault in observed.faults if fault.ref in reasons}
    add(_recoveries(observed, faults))
    add(reactions(observed, faults, until))
    add(_invocations(observed, reasons))
    add(_before_elections(observed, reasons))
    return {ref: reason for ref, reason in reasons.items() if ref.time <= until}


def stuck_request(observed: ExternalTimeline) -> Operation | None:
    """For a liveness failure, return the first failed request at the server at which clients waited longest."""
    if observed.failure is None or observed.failure.kind != "liveness":
        return None
    since = observed.failure.time
    failed = [op for op in observed.operations.values() if op.invoked >= since and op.outcome != "ok"]
    if not failed:
        return None
    failed = [op for op in failed if observed.server_of(op)] or failed  # Prefer those whose server is known.

    waited: Counter[str] = Counter()
    for operation in failed:
        waited[observed.server_of(operation)] += refs.outcome(operation).time - operation.invoked
    [(server, _)] = waited.most_common(1)
    return next(op for op in failed if observed.server_of(op) == server)


def _counterexample(observed: ExternalTimeline, evidence: Evidence) -> Selected:
    indexes = {op.index for op in evidence.operations}
    if evidence.anomaly == ANOTHER_KEY and (write := write_to_another_key(observed.run.history, evidence)):
        indexes.add(write.index)
    suspect = observed.duplicated_write or observed.missed_write
    if suspect:
        indexes.add(suspect.index)

    def importance(operation: Operation) -> tuple[bool, ...]:
        return (
            operation.index == evidence.culprit,
            operation == suspect,
            operation == observed.contradicted,
            operation.outcome == "ok",
        )

    recorded = with_indexes(observed.run.history, indexes)
    operations = sorted(recorded, key=importance)[-MAX_OPERATIONS:]  # The culprit comes last.
    if not operations:
        return

    def is_bystander(operation: Operation) -> bool:
        """The counterexample of a string has each of its parts, although only the suspect one went wrong."""
        is_part = operation.f in ("append", "put") and any(op.f == "append" for op in operations)
        return is_part and suspect is not None and operation not in operations[-2:]

    for operation in operations:
        rank = ESSENTIAL if operation in operations[-3:] else IMPORTANT
        yield refs.outcome(operation), KeyEventReason("counterexample", CONTEXT if is_bystander(operation) else rank)
    for write in filterfalse(is_bystander, expected_writes(observed.run)):
        # A write may be expected although its response arrives after the failure.
        ref = refs.outcome(write) if (write.completed or 0) <= observed.failed_at else refs.invocation(write)
        yield ref, KeyEventReason("wrote the expected value", ESSENTIAL)
    for leader in failovers(observed, operations):
        yield refs.role(leader), KeyEventReason("leader change", IMPORTANT)
    yield from _pending_during_stalls(observed, operations[-1])
    for operation in operations[-2:]:
        yield from _logged_during(observed, operation)


def _logged_during(observed: ExternalTimeline, operation: Operation) -> Selected:
    """Select the server's last log lines before its response. They may show an election that role polling missed."""
    server_lines = (line for line in observed.logs if line.server == observed.server_of(operation))
    during = [line for line in server_lines if operation.invoked <= line.time <= refs.outcome(operation).time]
    for line, rank in zip(reversed(during), (RELEVANT, CONTEXT), strict=False):
        yield refs.log(line), KeyEventReason("logged during the operation", rank)


def _pending_during_stalls(observed: ExternalTimeline, culprit: Operation) -> Selected:
    """Select the last operation on the key that was pending during each suspension at the race location.

    For example, a read that fills a cache too late returns a valid result, so no counterexample contains it.
    """
    for stall in observed.faults:
        if stall.family == "stall" and stall.is_localized and stall.stop and stall.start <= observed.failed_at:
            halfway = (stall.start + stall.stop) // 2
            same_key = on_key(observed.run.history, culprit.key)
            pending = [op for op in same_key if op.invoked <= stall.start and (op.completed or 0) > halfway]
            for operation in pending[-1:]:
                reason = KeyEventReason("pending while the thread was suspended", IMPORTANT)
                yield from ((refs.invocation(operation), reason), (refs.outcome(operation), reason))


def _unserved_requests(observed: ExternalTimeline) -> Selected:
    """Select the stuck request, and the elections since the last fault on its server."""
    concerned = (fault for fault in observed.faults if fault.unit == observed.run.record.liveness.unit)
    yield from ((fault.ref, KeyEventReason("the violation concerns this fault", ESSENTIAL)) for fault in concerned)
    first_unserved = stuck_request(observed)
    if first_unserved is None:
        return
    server = observed.server_of(first_unserved)
    reason = KeyEventReason("first request that was not served", ESSENTIAL)
    yield refs.invocation(first_unserved), reason
    yield refs.outcome(first_unserved), reason

    faults = [
        fault for fault in active(observed.faults, 0, first_unserved.invoked) if server in fault.targets or not server
    ]
    last_fault_start = faults[-1].start if faults else first_unserved.invoked
    new_leaders = [
        span for span in elections(observed, [server]) if last_fault_start <= span.start <= first_unserved.invoked
    ]
    for leader in new_leaders[-3:]:
        yield refs.role(leader), KeyEventReason("leader change", RELEVANT)


def _before_crash(observed: ExternalTimeline, crash: Crash) -> Selected:
    server = crash.node or crash.server
    faults = [fault for fault in active(observed.faults, 0, crash.time) if server in fault.targets]
    kills = [fault for fault in faults if fault.family in KILLS]
    if kills:
        yield from _calls_around(observed, kills[-1], server)
    output = [line for line in observed.logs if line.server == server and line.time <= crash.time]
    # A lab's crash quotes only its error, and not the kit's frames that follow it.
    is_tail_quoted = any(line.text.strip() in crash.log for line in output[-3:])
    errors = [] if is_tail_quoted else [line for line in output if line.text.strip() in crash.log]
    for line in errors[-1:] or output[-3:]:
        yield refs.log(line), KeyEventReason("last output", CONTEXT)
    if crash.is_exit or crash.time > observed.run.record.started_at:  # A report from the startup precedes all requests.
        yield from _last_requests(observed, server, crash.time, since=(faults[-1].stop or 0) if faults else 0)


def _before_assertion(observed: ExternalTimeline, broken: Finding) -> Selected:
    if broken.events:
        for line in broken.events:
            yield refs.report(line), KeyEventReason("violates the invariant", ESSENTIAL)
            yield from _last_peer_messages(observed, line.server, line.time)
        return
    reported = [line for line in observed.servers.events if line.server == broken.node and line.time <= broken.time]
    for line in reported[-3:]:
        yield refs.report(line), KeyEventReason("last event of the server", IMPORTANT)
    yield from _last_requests(observed, broken.node, broken.time)
    if broken.stack:
        yield from _around_last_send(observed, broken.node, broken.time)


def _around_last_send(observed: ExternalTimeline, server: str, until: int) -> Selected:
    """Select the peers' messages that a blocked server received just before and after its last message to a peer.

    A deadlock is reported seconds after it began, but the server stops sending at once. So the code that kept a lock
    usually ran for the last request that got a reply, or for a reply to the server's last requests.
    """
    sends = (message.sent for _, message in _peer_messages(observed, until) if message.src == server)
    last_send = max(sends, default=0)
    received = _received_from_peers(observed, server, until)
    before = [ref for ref in received if ref.time <= last_send]
    after = received[len(before) :]
    for ref in (*before[-1:], *after[:2]):
        yield ref, KeyEventReason("received around the server's last message to a peer", IMPORTANT)


def _last_peer_messages(observed: ExternalTimeline, server: str, until: int) -> Selected:
    for ref in _received_from_peers(observed, server, until)[-2:]:
        yield ref, KeyEventReason("last message from a peer", RELEVANT)


def _received_from_peers(observed: ExternalTimeline, server: str, until: int) -> list[Ref]:
    inbound = (ref for ref, message in _peer_messages(observed, until) if message.dst == server)
    return sorted((ref for ref in inbound if ref.stage == "deliver"), key=lambda ref: ref.time)


def _peer_messages(observed: ExternalTimeline, until: int) -> Iterator[tuple[Ref, Transfer]]:
    """Yield the sends, deliveries and drops of the messages between servers."""
    servers = set(observed.servers.names)
    for ref in observed.network.refs():
        message = ref.subject
        if isinstance(message, Transfer) and {message.src, message.dst} <= servers and 0 <= ref.time <= until:
            yield ref, message


def _last_requests(observed: ExternalTimeline, server: str, until: int, since: int = 0) -> Selected:
    recent = (op for op in observed.operations.values() if since <= op.invoked <= until)
    requests = [op for op in recent if observed.server_of(op) == server]
    for operation in requests[-2:]:
        yield refs.invocation(operation), KeyEventReason("last request to the server", RELEVANT)


def _faults(observed: ExternalTimeline, important: Sequence[Ref], until: int) -> Selected:
    faults = active(observed.faults, 0, until)
    moments, servers = [ref.time for ref in important], {_server_at(observed, ref) for ref in important}
    for fault, rank in shown_faults(faults, observed.run.record.effects, moments, servers).items():
        yield fault.ref, KeyEventReason(SHOWN_FAULT, rank)
    if observed.is_minimal:
        yield from ((fault.ref, KeyEventReason("required fault", IMPORTANT)) for fault in faults)
    localized = [fault for fault in faults if fault.is_localized]
    # Without reruns, as in a regression test, no fault is localized. The last one may still be at the crash point.
    for fault in localized or faults[-1:]:
        if fault.family in KILLS and fault.location:
            yield from _calls_around(observed, fault, fault.location.server)


def _server_at(observed: ExternalTimeline, ref: Ref) -> str:
    match ref.subject:
        case int(index):
            return observed.server_of(observed.operation(index))
        case Crash(node=node, server=server):
            return node or server
        case Finding(node=node):
            return node
    return ""


def _calls_around(observed: ExternalTimeline, kill: InjectedFault, server: str) -> Selected:
    """Select the last file system calls before a kill, and the first ones of the recovery."""
    calls = [call for call in observed.traffic.file_calls if call.server == server]
    before = [call for call in calls if call.time <= kill.start]
    for call, rank in zip(reversed(before), (IMPORTANT, IMPORTANT, RELEVANT, CONTEXT), strict=False):
        yield refs.file_call(call), KeyEventReason("last calls before the kill", rank)
    recent = (call for call in before if call.time >= kill.start - OPERATION_WINDOW_NS and not call.is_stopped)
    for call in [call for call in recent if call.call in DESTRUCTIVE_CALLS][-1:]:
        yield refs.file_call(call), KeyEventReason("last rename, removal or truncation before the kill", IMPORTANT)
    for call in calls[len(before) :][:3]:
        yield refs.file_call(call), KeyEventReason("first calls after the restart", CONTEXT)


def _recoveries(observed: ExternalTimeline, faults: dict[InjectedFault, KeyEventReason]) -> Selected:
    """Select the ends of blocking faults, and the restarts after disk errors.

    An end gets the rank of its fault, so that no output shows activity on a server that still appears to be stopped.
    In a walk, a partition that the next one replaces needs no end.
    """
    partition_starts = {fault.start for fault in faults if fault.family == "partition"}
    for fault, reason in faults.items():
        is_replaced = observed.is_scripted and fault.family == "partition" and fault.stop in partition_starts
        if (fault.family in BLOCKING or fault.restarted is not None) and not is_replaced:
            yield from ((end, KeyEventReason("end of a fault", reason.rank)) for end in observed.fault_ends[fault])


def _before_elections(observed: ExternalTimeline, selected: dict[Ref, KeyEventReason]) -> Selected:
    """Select the last peer message before each selected election, which is usually the deciding vote."""
    if observed.servers.roles_are_polled:  # The election may have happened many messages earlier.
        return
    for leader in elections(observed, ()):
        if reason := selected.get(refs.role(leader)):
            for ref in _received_from_peers(observed, leader.server, leader.start)[-1:]:
                yield ref, KeyEventReason("last message from a peer before the election", reason.rank)


def _invocations(observed: ExternalTimeline, selected: dict[Ref, KeyEventReason]) -> Selected:
    """Select the invocations of the selected operations. They rank higher if another key event is concurrent."""
    for ref, ranked in selected.items():
        if ref.stage == "complete" and isinstance(ref.subject, int):
            invocation = refs.invocation(observed.operation(ref.subject))
            is_concurrent = any(invocation.time < other.time < ref.time for other in selected)
            reason = "counterexample" if ref == observed.failure_ref else ranked.reason
            yield invocation, KeyEventReason(reason, max(RELEVANT, ranked.rank) if is_concurrent else CONTEXT)
