"""Reassembles whole messages from the pieces in which a slow link delivers them.

A piece is a `Transfer`, whose `data` may be only a prefix of its `size` bytes. Message boundaries come from the RPC
decoders, then from the HTTP/1 and database decoders, and for the remaining transfers from their send times.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, Final

from .exchanges import exchanges_of
from .observations import Traffic
from .payloads import is_text
from .rpc.decoder import Decoded
from .rpc.streams import RpcStreams
from .tls import tls_transfers
from .transfer import Transfer

_VALUE_FIELD: Final = re.compile(r"v|val|value|command|cmd", re.IGNORECASE)


class Messages:
    """The messages of a run. Each is represented by the transfer that completes it.

    Attributes:
        exchanges: The requests and responses of HTTP/1 and database protocols.
        decoded: The gob or gRPC messages that a transfer completes.
        control: The transfers that contain only control frames.
        encrypted: The transfers that use TLS.
        earlier_pieces: The transfers that carried the start of a transfer's message.
        needs_grpc_extra: Whether HTTP/2 was seen, but its libraries are not installed.
    """

    def __init__(self, traffic: Traffic) -> None:
        self.exchanges = exchanges_of(traffic)
        self.decoded: dict[Transfer, list[Decoded]] = {}
        self.control: set[Transfer] = set()
        self.earlier_pieces: dict[Transfer, Sequence[Transfer]] = {}
        self._last_piece: dict[Transfer, Transfer] = {}
        self._payloads: dict[Transfer, bytes] = {}

        streams = RpcStreams(traffic.files)
        connections = _by_connection(traffic)
        self.encrypted = {transfer for transfers in connections for transfer in tls_transfers(transfers)}
        for transfers in connections:
            self._decode(streams, transfers)
        self.needs_grpc_extra = streams.needs_grpc_extra
        self._join_exchanges()
        for transfers in connections:
            self._join_packets([transfer for transfer in transfers if transfer not in self._last_piece])

    def last_piece(self, transfer: Transfer) -> Transfer:
        return self._last_piece.get(transfer, transfer)

    def payload(self, transfer: Transfer) -> bytes:
        """Return the recorded bytes of the undecoded message that a transfer completes."""
        return self._payloads.get(transfer, transfer.data)

    def count(self, transfer: Transfer) -> int:
        """Count the messages that a transfer completes. Undecoded text is assumed to have one per line."""
        if transfer in self.decoded:
            return len(self.decoded[transfer])
        if transfer in self._exchange_counts:
            return self._exchange_counts[transfer]
        payload = self.payload(transfer)
        return payload.count(b"\n") if _is_lines(payload) else 1

    def searchable(self) -> dict[Transfer, bytes]:
        """Map each decoded transfer to its fields that may hold a written value, as in `Key=x Value=7`."""
        texts = dict.fromkeys(self.control | self.encrypted, b"")
        for transfer, messages in self.decoded.items():
            texts |= dict.fromkeys(self.earlier_pieces.get(transfer, ()), b"")
            texts[transfer] = b" ".join(_data_fields("", [message.fields for message in messages]))
        return texts

    def _decode(self, streams: RpcStreams, transfers: Sequence[Transfer]) -> None:
        for pieces, messages in streams.decode(transfers):
            self._join(pieces)
            if messages:
                self.decoded[pieces[-1]] = messages
            else:
                self.control.update(pieces)

    def _join_exchanges(self) -> None:
        # The CONNECT request of net/rpc is also valid HTTP.
        self.exchanges = [exchange for exchange in self.exchanges if self.control.isdisjoint(exchange.transfers)]
        self._exchange_counts = Counter(last for exchange in self.exchanges for last in exchange.last_pieces)
        for exchange in self.exchanges:
            incomplete = [piece for piece in exchange.transfers if piece not in self._exchange_counts]
            for last in exchange.last_pieces:
                self._join([*(piece for piece in incomplete if piece.src == last.src), last])

    def _join_packets(self, transfers: Sequence[Transfer]) -> None:
        """In an unknown protocol, a message is the data that was sent at once, or its complete lines if it is text."""
        packets = defaultdict(list)
        for transfer in transfers:
            packets[transfer.src, transfer.sent].append(transfer)
        for pieces in packets.values():
            is_complete = all(len(piece.data) == piece.size for piece in pieces)
            if len(pieces) == 1 or not is_complete:
                continue
            data = b"".join(piece.data for piece in pieces)
            if _is_lines(data):
                self._join_lines(pieces)
            else:
                self._join(pieces)
                self._payloads[pieces[-1]] = data

    def _join_lines(self, pieces: Sequence[Transfer]) -> None:
        pending = []
        text = bytearray()
        for piece in pieces:
            pending.append(piece)
            text += piece.data
            if b"\n" in piece.data:
                lines, newline, text = text.rpartition(b"\n")
                self._join(pending)
                self._payloads[piece] = bytes(lines + newline)
                pending = []

    def _join(self, pieces: Sequence[Transfer]) -> None:
        self._last_piece |= dict.fromkeys(pieces, pieces[-1])
        if len(pieces) > 1:
            self.earlier_pieces[pieces[-1]] = pieces[:-1]


def _by_connection(traffic: Traffic) -> list[list[Transfer]]:
    connections = defaultdict(list)
    for transfer in sorted((*traffic.transfers, *traffic.undelivered), key=lambda transfer: transfer.sent):
        if transfer.connection:  # 0 is a datagram, which is always whole.
            connections[transfer.connection].append(transfer)
    return list(connections.values())


def _is_lines(data: bytes) -> bool:
    return data.endswith(b"\n") and is_text(data)


def _data_fields(name: str, value: Any) -> Iterator[bytes]:
    """Yield all strings, but only the numbers in fields with names such as `value`.

    Most other numbers are terms and indexes, which often equal a written value by chance.
    """
    if isinstance(value, dict):
        for field in value.items():
            yield from _data_fields(*field)
    elif isinstance(value, list):
        for element in value:
            yield from _data_fields(name, element)
    elif isinstance(value, str | bytes) or _VALUE_FIELD.fullmatch(name):
        label = "" if name.isdigit() else f"{name[:40]}="  # Protobuf fields without a schema have only numbers.
        data = value if isinstance(value, bytes) else str(value).encode(errors="replace")
        yield label.encode(errors="replace") + data
