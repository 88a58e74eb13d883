"""Selects the messages that may explain a lost or duplicated write: its client's attempts, and its replication."""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator
from itertools import islice
from typing import Final

from splitbrain.histories.operation import Operation

from ...events.schema import ESSENTIAL, IMPORTANT, RELEVANT, KeyEventReason
from ...formatting.implied_values import observed_value
from ...formatting.operation_values import denied, mentions, written
from ...formatting.text import format_value
from ...traffic.payloads import shape
from ...traffic.transfer import Transfer
from ...traffic.value_flow import ValueTracker
from . import refs
from .attempts import Attempts
from .observed import ExternalTimeline
from .refs import Ref

MAX_LINKS: Final = 3
MAX_BETWEEN_GROUPS: Final = 4
MAX_OTHER_WRITES: Final = 4
"""The number of other writes that are examined for retries. Each needs a search of the traffic."""


class WriteMessages:
    """The `selected` rows for the invalid result of `culprit`, their `notes`, and the `offsets` of their values."""

    def __init__(self, observed: ExternalTimeline, culprit: Operation, tracker: ValueTracker) -> None:
        self.selected: list[tuple[Ref, KeyEventReason]] = []
        self.notes: dict[Ref, str] = {}
        self.offsets: dict[Transfer, int] = {}
        self._observed = observed
        self._network = observed.network
        self._culprit = culprit
        self._tracker = tracker

        if write := observed.duplicated_write:
            carriers = self._carriers(write)
            self._add_attempts(Attempts(observed, write, carriers))
            self._add_repeated_copies(write, carriers)
            return
        if write := observed.missed_write:
            carriers = self._carriers(write)
            self._add_attempts(Attempts(observed, write, carriers))
            self._add_undelivered_copies(write, carriers)
            self._add_outdated_copies(write)
            self._add_shard_moves(write)
        if retried := next(self._other_suspects(), None):
            self._add_attempts(retried)
        self.selected += Attempts(observed, culprit).final_response(IMPORTANT)

    def _carriers(self, write: Operation) -> set[Transfer]:
        """Return the messages to servers that contain the written value, and record its offsets."""
        pieces = self._tracker.find_matches(write, write.node or "").sent
        self.offsets |= {piece: match.start() for piece, match in pieces.items()}
        return set(map(self._network.messages.last_piece, pieces))

    def _other_suspects(self) -> Iterator[Attempts]:
        """Yield the attempts of writes that may have been applied twice, or although they were refused.

        A register shows no duplicates. Instead, a write's second copy overwrites a newer value, or a compare-and-set
        fails because of its own first copy.
        """
        observed, culprit = self._observed, self._culprit
        seen = observed_value(culprit)
        on_key = [op for op in observed.operations.values() if op.key == culprit.key and not culprit.precedes(op)]
        visible = [op for op in reversed(on_key) if seen and mentions(seen.value, written(op))]
        writes = (op for op in (culprit, *visible) if written(op) is not None and op != observed.missed_write)
        for write in islice(writes, MAX_OTHER_WRITES):
            if write.f == "append" and not denied(write):  # A second copy would be visible.
                continue
            attempts = Attempts(observed, write, self._carriers(write))
            if denied(write) or attempts.has_ambiguous_retry:
                yield attempts

    def _add_attempts(self, attempts: Attempts) -> None:
        self.selected += attempts.selected(ESSENTIAL)
        self.notes.update(attempts.notes())
        outcome = refs.outcome(attempts.operation)
        if outcome.time <= self._observed.failed_at:
            self.selected.append((outcome, KeyEventReason("suspect write", ESSENTIAL)))

    def _add_undelivered_copies(self, write: Operation, carriers: set[Transfer]) -> None:
        """Select the first message on each link between servers that had not arrived when the culprit began."""
        reason = KeyEventReason(f"undelivered message with the bytes of {_value_text(write)}", ESSENTIAL)
        began = self._culprit.invoked
        by_link: defaultdict[Hashable, list[Transfer]] = defaultdict(list)
        reached = {self._observed.server_of(write)}
        for copy in self._between_servers(carriers):
            if self._network.has_arrived(copy, began):
                reached.add(copy.dst)
            elif copy.sent < began and copy.dst not in reached:
                by_link[copy.src, copy.dst].append(copy)

        for first, *others in islice(by_link.values(), MAX_LINKS):
            ref = self._network.refs_of(first)[0]
            self.selected.append((ref, reason))
            if others:
                self.notes[ref] = f"({len(others)} more with this value)"

        # Without a connection, a server could not even send the value.
        ends = (end for end in reversed(self._observed.disconnects) if end.dialler in reached)
        first_ends = {end.listener: end for end in ends if end.listener not in reached}
        reason = KeyEventReason("connection to a replica during the write", IMPORTANT)
        self.selected += ((refs.disconnect(end), reason) for end in islice(first_ends.values(), MAX_LINKS))

    def _add_outdated_copies(self, write: Operation) -> None:
        """Select the last messages between servers that had the key's earlier string, such as an old snapshot."""
        on_key = (op for op in self._observed.operations.values() if op.key == write.key)
        earlier = (op for op in on_key if op.precedes(write) or (op.outcome == "info" and op.invoked < write.invoked))
        visible = [op for op in earlier if isinstance(written(op), str) and mentions(self._culprit.output, written(op))]
        if not visible:
            return
        previous = visible[-1]
        with_previous, with_missed = (
            set(map(self._network.messages.last_piece, self._tracker.transfers_with(op, op.node or "")))
            for op in (previous, write)
        )
        if not with_missed:  # The search cannot recognize this value, so it cannot show its absence either.
            return
        last_by_link: dict[Hashable, Ref] = {}
        for copy in reversed(self._between_servers(with_previous - with_missed)):
            is_after_write = copy.arrived > write.invoked and self._network.has_arrived(copy, self._observed.failed_at)
            pieces = (*self._network.messages.earlier_pieces.get(copy, ()), copy)
            if is_after_write and all(len(piece.data) == piece.size for piece in pieces):
                last_by_link.setdefault((copy.src, copy.dst), refs.delivery(copy))
        for ref in islice(last_by_link.values(), MAX_LINKS):
            self.selected.append((ref, KeyEventReason("contains an earlier value", IMPORTANT)))
            self.notes[ref] = f"(has {_value_text(previous)}, but not {_value_text(write)})"

    def _add_shard_moves(self, write: Operation) -> None:
        """Select the last distinct messages between groups that serve clients. They may have moved the key."""
        observed, groups = self._observed, self._observed.groups
        served = (op for op in observed.operations.values() if op.outcome == "ok")
        serving = {groups.get(observed.server_of(op)) for op in served} - {None}
        involved = {groups.get(observed.server_of(op)) for op in (write, self._culprit)}
        last_of_kind: dict[Hashable, Transfer] = {}
        for message in reversed(self._network.in_send_order):
            if message.sent < write.invoked or len(last_of_kind) == MAX_BETWEEN_GROUPS:
                break
            link = groups.get(message.src), groups.get(message.dst)
            is_between_groups = len(serving.intersection(link)) == 2 and not involved.isdisjoint(link)
            if is_between_groups and self._network.has_arrived(message, observed.failed_at):
                last_of_kind.setdefault((link, self._network.pattern(message)), message)
        reason = KeyEventReason("message between replica groups", IMPORTANT)
        self.selected += ((refs.delivery(message), reason) for message in last_of_kind.values())

    def _add_repeated_copies(self, write: Operation, carriers: set[Transfer]) -> None:
        """Select the first two deliveries on a link between servers, because a server may retry too.

        Also select the first one of another type, such as a snapshot.
        """
        has_client_retried = sum(message.src == write.node for message in carriers) > 1
        rank = RELEVANT if has_client_retried else IMPORTANT
        reason = KeyEventReason(f"contains the bytes of {_value_text(write)}", rank)
        by_link: defaultdict[Hashable, list[Transfer]] = defaultdict(list)
        for copy in self._between_servers(carriers):
            if self._network.has_arrived(copy, self._observed.failed_at):
                by_link[copy.src, copy.dst].append(copy)
        # A snapshot has the value in another form than the log, so it may not be among the carriers.
        pieces = self._tracker.transfers_with(write, write.node or "") if isinstance(written(write), str) else carriers
        in_any_form = self._between_servers({*map(self._network.messages.last_piece, pieces)})
        for link, copies in islice(by_link.items(), MAX_LINKS):
            later = (copy for copy in in_any_form if (copy.src, copy.dst) == link and copy.sent >= copies[0].sent)
            arrived = (copy for copy in later if self._network.has_arrived(copy, self._observed.failed_at))
            other_type = islice((copy for copy in arrived if self._type(copy) != self._type(copies[0])), 1)
            self.selected += ((refs.delivery(copy), reason) for copy in (*copies[:2], *other_type))
            ends = (end for end in self._observed.disconnects if end.connection == copies[0].connection)
            self.selected += ((refs.disconnect(end), reason) for end in ends)

    def _type(self, message: Transfer) -> bytes:
        return shape(self._network.content(message).encode(errors="replace"))

    def _between_servers(self, carriers: Iterable[Transfer]) -> list[Transfer]:
        servers = self._observed.servers.names
        copies = (message for message in carriers if message.src in servers and message.dst in servers)
        return sorted(copies, key=lambda copy: (copy.sent, copy.dst, copy.connection, copy.arrived))


def _value_text(write: Operation) -> str:
    return format_value(written(write), 40)
