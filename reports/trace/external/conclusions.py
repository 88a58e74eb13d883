"""The labelled fields of a trace: the results of reruns, and of analyses of many events."""

from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from splitbrain.support.installation import install_command

from ...events.schema import Conclusions, Field
from ...formatting.implied_values import READS
from ...formatting.text import duration, keyed_request, truncate_text
from ...metrics.crash_points import location_label
from ..fault_fields import faults_field
from . import refs
from .observed import ExternalTimeline
from .refs import Ref
from .undone_changes import UndoneChange


def conclusions_of(
    observed: ExternalTimeline, ids: Mapping[Ref, int], analyses: Iterable[Field], undone: UndoneChange | None
) -> Conclusions:
    """`ids` has the id of each event in the trace. `analyses` are the fields that the selection rules produced."""
    record, failure = observed.run.record, observed.failure
    if failure is None:
        return Conclusions()
    fields, required = [], []
    if record.place:  # The crash point or race location. Reruns traced the failure to the faults that are "localized".
        localized_ids = [ids.get(fault.ref) for fault in observed.faults if fault.is_localized]
        fields.append(Field(location_label(record.effects), record.place, localized_ids[-1] if localized_ids else None))
    if observed.is_minimal:  # Shrinking could remove no further fault.
        # Shrinking keeps a later fault if removing it changes the failure's name, but such a fault is not a cause.
        until = record.ended_at if failure.kind == "liveness" else failure.time
        required = [effect for effect in record.effects if effect.started is not None and effect.started <= until]
        required.sort(key=lambda effect: effect.started or 0)
        # Show the same times as the trace, in which a power failure starts later than its injection.
        starts = {fault.unit: fault.start for fault in observed.faults}
        retimed = (replace(effect, started=starts.get(effect.unit, effect.started)) for effect in required)
        fields.append(faults_field(retimed, record.started_at))
        if len(required) > 1:  # Removing a fault also changes the timing of all later events.
            fields.append(Field("Timing", "some of these faults may matter only because they shift later events"))
    undone_id = ids.get(refs.file_call(undone.call)) if undone else None
    if undone:
        fields.append(Field("Directory not synced", undone.description, undone_id))
    return Conclusions(
        undone_change=undone_id,
        fields=(*fields, *analyses, *_responses_without_peers(observed, ids), *_missing_data(observed)),
        required_faults=tuple(effect.unit for effect in required),
        needs_no_fault=observed.is_minimal and not required,
    )


def _missing_data(observed: ExternalTimeline) -> Iterator[Field]:
    if observed.network.messages.needs_grpc_extra:
        yield Field("gRPC not decoded", f"run `{install_command('splitbrain[grpc]')}`")
    if observed.execution.problem:
        yield Field("No source lines", truncate_text(observed.execution.problem, 300))


def _responses_without_peers(observed: ExternalTimeline, ids: Mapping[Ref, int]) -> Iterator[Field]:
    """Report each of the two conflicting operations that its server completed without a quorum or peer message."""
    if observed.contradicted is None or observed.duplicated_write:
        return
    for operation in (observed.missed_write or observed.contradicted, observed.run.culprit):
        if operation is None or operation.outcome != "ok" or not (server := observed.server_of(operation)):
            continue
        request = f"{keyed_request(operation)} at {server}"
        outcome = refs.outcome(operation)
        # Such a read returned before the faults would have let its server reach a majority.
        if operation.index in observed.servers.unconfirmed:
            yield Field("Faster than a quorum round trip", request, ids.get(outcome))
            continue
        last_peer_message_at = observed.contacts.peers_silent_since(server, operation)
        if last_peer_message_at is not None and (operation.f not in READS or _reads_wait_for_peers(observed, server)):
            silence = duration(operation.invoked - last_peer_message_at)
            yield Field("No peer message during", f"{request} (the last arrived {silence} earlier)", ids.get(outcome))


def _reads_wait_for_peers(observed: ExternalTimeline, server: str) -> bool:
    """Return whether the server had served correct reads, and had received a peer's message during each of them."""
    suspects = {op.index for verdict in observed.run.verdicts for each in verdict.evidence for op in each.operations}
    reads = [
        op
        for op in observed.operations.values()
        if op.f in READS and op.outcome == "ok" and observed.server_of(op) == server
        if op.index not in suspects and refs.outcome(op).time < observed.failed_at
    ]
    return bool(reads) and all(observed.contacts.peers_silent_since(server, read) is None for read in reads)
