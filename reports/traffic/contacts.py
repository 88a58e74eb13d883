"""Determines which nodes communicated during an operation, from the transfers of a simulated run."""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

from splitbrain.histories.operation import Operation

from .transfer import Transfer


class Contacts:
    """An index of the transfers between servers and clients. Without transfers, every query reports unknown."""

    def __init__(self, servers: Collection[str] = (), transfers: Iterable[Transfer] = ()) -> None:
        self._servers = servers
        self._sent: defaultdict[str, list[Transfer]] = defaultdict(list)
        self._received: defaultdict[str, list[Transfer]] = defaultdict(list)
        for transfer in transfers:
            self._sent[transfer.src].append(transfer)
            self._received[transfer.dst].append(transfer)
        for sent in self._sent.values():
            sent.sort(key=lambda transfer: transfer.sent)
        for received in self._received.values():
            received.sort(key=lambda transfer: transfer.arrived)

    def server_of(self, operation: Operation) -> str:
        """Return the server that received the operation, or "" if the client contacted none, or several concurrently.

        If the client tried servers in sequence, as after a redirect, return the last one. If an earlier one then sent
        the result, as it may while the client asks for a new view, return that one.
        """
        sent = self._sent.get(operation.node or "", [])
        first = bisect_left(sent, operation.invoked, key=lambda transfer: transfer.sent)
        # A request that is sent at the instant of the completion belongs to the next operation.
        until = max(operation.invoked, (operation.completed or 0) - 1)
        last = bisect_right(sent, until, key=lambda transfer: transfer.sent)
        requests = [transfer for transfer in sent[first:last] if transfer.dst in self._servers]
        if not requests:
            return ""
        final = requests[-1]
        responders = self._senders(final.src, operation.invoked, final.sent)
        contacted = {transfer.dst for transfer in requests}
        if not contacted <= {final.dst, *responders}:
            return ""
        responses = self._arrivals(final.src, final.sent, operation.completed or 0) if operation.outcome == "ok" else ()
        return responses[-1].src if responses and responses[-1].src in contacted else final.dst

    def received_nothing(self, operation: Operation) -> bool:
        """Return whether the client is known to have received no data during the operation."""
        client = operation.node or ""
        end = operation.completed
        return client in self._received and end is not None and not self._senders(client, operation.invoked, end)

    def responded_at(self, server: str, operation: Operation) -> int | None:
        """Return when the server sent the last bytes that the client received from it during the operation."""
        received = self._arrivals(operation.node or "", operation.invoked, operation.completed or operation.invoked)
        sent = (transfer.sent for transfer in received if transfer.src == server and transfer.sent >= operation.invoked)
        return max(sent, default=None)

    def peers_silent_since(self, server: str, operation: Operation) -> int | None:
        """Return when the server last received data from a peer, provided that none arrived during the operation."""
        received = self._received.get(server, [])
        end = bisect_right(received, operation.completed or operation.invoked, key=lambda transfer: transfer.arrived)
        latest_first = (received[position] for position in reversed(range(end)))
        last = next((transfer.arrived for transfer in latest_first if transfer.src in self._servers), None)
        return last if last is not None and last < operation.invoked else None

    def _senders(self, node: str, first: int, last: int) -> set[str]:
        return {transfer.src for transfer in self._arrivals(node, first, last)}

    def _arrivals(self, node: str, first: int, last: int) -> Sequence[Transfer]:
        received = self._received.get(node, [])
        begin = bisect_left(received, first, key=lambda transfer: transfer.arrived)
        return received[begin : bisect_right(received, last, key=lambda transfer: transfer.arrived)]
