"""Shows where a written value went, to explain why a later read did not return it.

For example, `write x 17` is acknowledged, and a later read (the *culprit*) returns 5. The recorded messages and file
writes are searched for the bytes of 17, the *missed* value. Its *copies* are its first transfers to each other server.
`selected` yields the trace rows for these copies, their file writes and their syncs. `fields` yields conclusions such
as `Value 17 at the acknowledgement: received by no other server`.

The operation that the culprit contradicts is either such a write (`_missed`), or a read that had already returned 17
(`_earlier_read`). `written(op)` is the value that an operation writes, or None for a read.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from pathlib import PurePosixPath
from typing import Final, NamedTuple

from splitbrain.histories.operation import Operation
from splitbrain.nemesis.family import KILLS
from splitbrain.nemesis.loss import Loss

from ...events.schema import CONTEXT, IMPORTANT, RELEVANT, Field, KeyEventReason
from ...formatting.operation_values import written
from ...formatting.text import format_value, sanitize_text
from ...model.trace_summary import ValueFlow
from ...traffic.observations import FileCall
from ...traffic.transfer import LATE_NS
from ...traffic.value_flow import Sighting, ValueTracker
from ...traffic.value_locations import ValueLocations
from . import refs
from .elections import last_election
from .faults import InjectedFault, loss_text
from .observed import ExternalTimeline
from .refs import Ref, Selected
from .undone_changes import UndoneChange, UndoneChanges, suspect_change

MAX_FOLLOWED: Final = 2


"""The directed links that each fault affects, by fault id."""


class _Read(NamedTuple):
    """A read, and the time at which its server sent the response."""

    operation: Operation
    server: str
    responded: int


class _LostFile(NamedTuple):
    """A kill's damage to a file with the missed value. `undone` is set if the file was lost with a directory change.

    It `was_acknowledged` if the file had the value, and the name that it lost, at the acknowledgement.
    """

    loss: Loss
    undone: UndoneChange | None
    was_acknowledged: bool


class WrittenValues:
    """Follows the write that the `culprit` missed, and the write whose value it returned instead."""

    def __init__(self, observed: ExternalTimeline, culprit: Operation) -> None:
        self._observed = observed
        self._culprit = culprit
        self._reader = observed.server_of(culprit)  # This server sent its response at the time `_responded`.
        self._responded = observed.contacts.responded_at(self._reader, culprit) or observed.failed_at
        self._kills = [fault for fault in observed.faults if fault.family in KILLS]
        killed_at = {
            name: [kill.start for kill in self._kills if name in kill.targets] for name in observed.servers.names
        }
        self.tracker = ValueTracker(
            observed.traffic,
            killed_at,
            observed.failed_at,
            observed.run.record.started_at,
            observed.network.messages.searchable(),
        )

    @cached_property
    def followed(self) -> list[tuple[ValueFlow, list[Sighting]]]:
        """The path of each followed value as text, and the transfers and file writes in which it was found."""
        culprit, observed = self._culprit, self._observed
        # A cas observes its expected value.
        seen_value = culprit.input[0] if culprit.f == "cas" and isinstance(culprit.input, tuple) else culprit.output
        earlier = (op for op in observed.operations.values() if op.invoked <= observed.failed_at)
        writer_of_seen = [op for op in earlier if written(op) == seen_value][-1:]
        counterexample = observed.failure.operations if observed.failure else ()
        others = (observed.operations.get(op.index) for op in reversed(counterexample))
        suspect = observed.duplicated_write or observed.missed_write
        candidates = [suspect, observed.contradicted, *writer_of_seen, *others]
        if suspect and suspect.f == "append":  # The counterexample's other writes only supply the rest of the string.
            candidates = [suspect]
        writes = {op.index: op for op in candidates if op and written(op) is not None and op != culprit}
        flows = (self.tracker.follow(op, op.node or "") for op in list(writes.values())[:MAX_FOLLOWED])
        return list(filter(None, flows))

    def selected(self) -> Selected:
        missed = self._missed
        if missed is not None:
            election = last_election(self._observed, self._reader, missed.write.invoked, self._responded)
            path = [*self._copies(missed), *election]
            undone = self._lost_files[0].undone if self._lost_files else None
            yield from path if undone is None else _on_disk_of(undone.call.server, path)
            if not missed.was_copied:  # No other server had the value in a file at the acknowledgement.
                yield from self._last_peer_message(missed.server, missed.write.invoked, missed.acknowledged)
            yield from self._acknowledgement(missed)
        earlier = self._earlier_read
        if earlier is not None:
            yield from self._last_peer_message(earlier.server, earlier.operation.invoked, earlier.responded)
        if self._responded - self._culprit.invoked >= LATE_NS:  # A slow read may have waited for a peer.
            yield from self._last_peer_message(self._reader, self._culprit.invoked, self._responded)

    def fields(self) -> Iterator[Field]:
        """Report where the missed value was when it was acknowledged or read, and which file lost it."""
        if self._earlier_read is not None:
            yield from self._unreached_servers(self._earlier_read)
        missed = self._missed
        if missed is None:
            return
        unsynced_directories = {lost.loss.server for lost in self._lost_files if lost.undone and lost.was_acknowledged}
        if facts := missed.at_acknowledgement({kill.family for kill in self._later_kills}, unsynced_directories):
            yield Field(f"Value {missed.value} at the acknowledgement", "; ".join(facts))
        if missed.has_not_reached(self._reader, self._responded):
            yield Field(f"Value {missed.value} at the failure", f"not found in messages to {self._reader}")
        if self._lost_files and self._lost_files[0].undone is None:
            loss = self._lost_files[0].loss
            yield Field(f"Lost in {loss.server}/{sanitize_text(loss.path)}", loss_text(loss))

    def undone_change(self) -> UndoneChange | None:
        """Return the directory change to report. There is none if the missed value was lost from a file's data."""
        if self._lost_files:
            return self._lost_files[0].undone
        return suspect_change(self._observed) or next(self._undone_removals(), None)

    def _undone_removals(self) -> Iterator[UndoneChange]:
        """Yield the reader's lost removals since the missed write, if it had synced that write and lost no data.

        The file that came back may hide the value, as an old log does that is replayed over a newer snapshot.
        """
        missed = self._missed
        for kill in reversed(self._later_kills):
            losses = [loss for loss in kill.losses if loss.server == self._reader]
            if missed and missed.has_synced(self._reader, kill.start) and all(loss.undone for loss in losses):
                for undone in filter(None, map(UndoneChanges(self._observed, kill).of, losses)):
                    is_since_write = undone.call.time >= missed.write.invoked
                    if undone.change.call == "remove" and undone.was_relied_on and is_since_write:
                        yield undone

    @cached_property
    def _later_kills(self) -> list[InjectedFault]:
        missed = self._missed
        return [kill for kill in self._kills if missed and missed.acknowledged <= kill.start <= self._responded]

    @cached_property
    def _lost_files(self) -> list[_LostFile]:
        """The losses of files with the missed value. Those that had it at the acknowledgement come first."""
        missed = self._missed
        if missed is None:
            return []
        lost = []
        for kill in self._later_kills:
            changes = UndoneChanges(self._observed, kill)
            servers = {loss.server for loss in kill.losses}
            at_kill = {server: missed.files(server, kill.start) for server in servers}
            for loss in (loss for loss in kill.losses if _covers(loss, at_kill[loss.server])):
                undone = changes.of(loss, since=missed.write.invoked)
                was_acknowledged = _covers(loss, missed.files(loss.server, missed.acknowledged))
                was_acknowledged &= undone is None or undone.call.time <= missed.acknowledged
                # Otherwise the change belongs to a later write, or to a file that was still being prepared.
                if undone is None or was_acknowledged or undone.was_relied_on:
                    lost.append(_LostFile(loss, undone, was_acknowledged))
        return sorted(lost, key=lambda file: (not file.was_acknowledged, file.loss.server != missed.server))

    @cached_property
    def _missed(self) -> ValueLocations | None:
        """The missed write's locations. None if no write was missed, or if the traffic lacks its acknowledgement."""
        observed, write = self._observed, self._observed.missed_write
        if write is None:
            return None
        server = observed.server_of(write)
        acknowledged = observed.contacts.responded_at(server, write)
        if acknowledged is None:
            return None
        matches = self.tracker.find_matches(write, write.node or "")
        return ValueLocations(observed.traffic, matches, write, server, observed.servers.names, acknowledged)

    @cached_property
    def _earlier_read(self) -> _Read | None:
        """The read that the culprit contradicts. It may have returned a write that was never acknowledged."""
        read = self._observed.contradicted
        if read is None or read.outcome != "ok" or written(read) is not None or not read.precedes(self._culprit):
            return None
        server = self._observed.server_of(read)
        responded = self._observed.contacts.responded_at(server, read)
        return None if read.output is None or responded is None else _Read(read, server, responded)

    def _unreached_servers(self, read: _Read) -> Iterator[Field]:
        """Name the servers whose incoming messages lacked the value when the read returned it."""
        observed, value = self._observed, read.operation.output
        writes = [op for op in observed.operations.values() if op.key == read.operation.key and written(op) == value]
        if len(writes) != 1:
            return
        [write] = writes
        matches = self.tracker.find_matches(write, write.node or "")
        transfers = matches.sent
        if not any(transfer.src in observed.servers.names for transfer in transfers):
            return  # The servers may encode the value in another way.
        delivered = transfers.keys() - observed.traffic.undelivered
        reached = {transfer.dst for transfer in delivered if transfer.arrived <= read.responded}
        reached |= {server for server in observed.servers.names if matches.may_have_reached(server, read.responded)}
        reached |= {observed.server_of(write), read.server}
        if unreached := [server for server in observed.servers.names if server not in reached]:
            label = f"Value {format_value(value, 40)} at the earlier read"
            yield Field(label, f"not found in messages to {', '.join(unreached)}")

    def _acknowledgement(self, missed: ValueLocations) -> Selected:
        """Select the sending of the write's acknowledgement, if that is a separate event."""
        for transfer in self._observed.traffic.transfers:
            if (transfer.sent, transfer.src, transfer.dst) == (missed.acknowledged, missed.server, missed.write.node):
                *sends, _ = self._observed.network.refs_of(transfer)  # The last event is the delivery.
                yield from ((send, KeyEventReason("acknowledgement", IMPORTANT)) for send in sends)

    def _copies(self, missed: ValueLocations) -> Selected:
        """Select the first transfer of the value to each server, and each server's first write and sync of it."""
        reason = f"contains the bytes of {missed.value}"
        for copy in missed.copies:
            ranked_reason = KeyEventReason(reason, IMPORTANT if copy.dst == self._reader else RELEVANT)
            yield from ((ref, ranked_reason) for ref in self._observed.network.refs_of(copy))

        later_kills = [kill for kill in self._kills if kill.start >= missed.write.invoked]
        for server in missed.servers:
            kill_times = [kill.start for kill in later_kills if server in kill.targets]
            until = min([self._responded, *kill_times])
            files = missed.files(server, until)
            if not files:
                continue

            rank = RELEVANT if until < self._responded else CONTEXT  # The disk matters more after a kill.
            path, file_write = next(iter(files.items()))
            yield refs.file_call(file_write), KeyEventReason(reason, rank)
            later = (call for call in missed.calls(server, until) if call.time >= file_write.time)
            # The file may have been renamed to `path`. A sync with the path "" covers all files.
            if syncs := [call for call in later if call.call == "sync" and call.path in (path, file_write.path, "")]:
                yield refs.file_call(syncs[0]), KeyEventReason("next sync of the file", rank)

    def _last_peer_message(self, server: str, since: int, until: int) -> Selected:
        arrivals = (
            transfer for transfer in reversed(self._observed.traffic.transfers) if since <= transfer.arrived <= until
        )
        from_peers = (
            transfer for transfer in arrivals if transfer.dst == server and transfer.src in self._observed.servers.names
        )
        if message := next(filter(self._observed.network.is_message, from_peers), None):
            yield (
                self._observed.network.refs_of(message)[-1],
                KeyEventReason("last peer message before the response", RELEVANT),
            )


def _covers(loss: Loss, paths: Iterable[str]) -> bool:
    """Losing a directory entry also loses the files below it."""
    return any(PurePosixPath(path).is_relative_to(loss.path) for path in paths)


def _on_disk_of(server: str, selected: Iterable[tuple[Ref, KeyEventReason]]) -> Selected:
    """Keep the rank of only this server's file calls. Replication and elections do not explain an undone change."""
    for ref, reason in selected:
        is_own_call = isinstance(ref.subject, FileCall) and ref.subject.server == server
        yield ref, reason if is_own_call else KeyEventReason(reason.reason, CONTEXT)
