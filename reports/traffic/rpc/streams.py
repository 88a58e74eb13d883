"""Recognizes the RPC protocol of a connection, and finds the messages that each of its transfers completes."""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

from ..transfer import Transfer
from . import gob
from .decoder import Budget, Decoded, Decoder
lazy from .grpc import Grpc
lazy from .protobuf import Schemas

_HTTP2: Final = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_PREFACE: Final = re.compile(re.escape(_HTTP2) + rb"|CONNECT \S+ HTTP/1.0\n\n|HTTP/1.0 200 Connected to Go RPC\n\n")
"""The bytes before the first frame. `rpc.DialHTTP` starts with an HTTP request."""
_OPENING_BYTES: Final = 200


class Completed(NamedTuple):
    """The last of the `pieces` completes the `messages`. There are none if the pieces have only control frames."""

    pieces: list[Transfer]
    messages: list[Decoded]


class RpcStreams:
    """Decodes the connections of one run. `files` were opened by the run, and may contain protobuf descriptors."""

    def __init__(self, files: Sequence[str]) -> None:
        self.needs_grpc_extra = False
        self._files = files
        self._budget = Budget()
        self._schemas: Schemas | None = None

    def decode(self, transfers: Sequence[Transfer]) -> Iterator[Completed]:
        """Decode one connection's transfers, given in the order of sending. Each direction stops at its first error."""
        requests = [piece for piece in transfers if piece.src == piece.dialler]  # The dialler opened the connection.
        responses = [piece for piece in transfers if piece.src != piece.dialler]
        for decoder, direction in zip(self._decoders(_opening(requests)), (requests, responses), strict=False):
            with suppress(ValueError):
                yield from self._decode_direction(decoder, direction)

    def _decode_direction(self, decoder: Decoder, transfers: Sequence[Transfer]) -> Iterator[Completed]:
        to_skip = _preface_size(_opening(transfers))
        pieces = []
        for transfer in transfers:
            if len(transfer.data) < transfer.size:  # Only a prefix was recorded.
                return
            pieces.append(transfer)
            decoded = decoder.feed(transfer.data[to_skip:])
            messages = [Decoded(name, self._body(fields)) for name, fields in decoded]
            to_skip = max(0, to_skip - transfer.size)
            if messages or not decoder.is_within_message:
                yield Completed(pieces, messages)
                pieces = []

    def _decoders(self, opening: bytes) -> list[Decoder]:
        """Return the decoders for requests and for responses, or none if the protocol cannot be decoded."""
        if gob.OPENING.match(opening, _preface_size(opening)):
            return [gob.NetRpc(self._budget), gob.NetRpc(self._budget)]
        if not opening.startswith(_HTTP2) or self.needs_grpc_extra:
            return []
        methods: dict[int, str] = {}
        try:
            self._schemas = self._schemas or Schemas(self._files, self._budget)
            return [Grpc(self._schemas, self._budget, methods, is_response=each) for each in (False, True)]
        except ImportError:
            self.needs_grpc_extra = True
            return []

    def _body(self, fields: dict[str, Any]) -> dict[str, Any]:
        """If the whole body is one encoded struct, as in the labrpc kit, its fields become the message's fields."""
        body: dict[str, Any] = self._unpacked(fields, 0)
        is_wrapped = fields.keys() == {"value"} and isinstance(fields["value"], bytes)
        return body["value"] if is_wrapped and isinstance(body["value"], dict) else body

    def _unpacked(self, value: Any, depth: int) -> Any:
        """Decode fields of bytes that contain gob, JSON or text, as the command of a log entry often does."""
        self._budget.spend(depth=depth)
        if isinstance(value, dict):
            return {name: self._unpacked(field, depth + 1) for name, field in value.items()}
        if isinstance(value, list):
            return [self._unpacked(element, depth + 1) for element in value]
        if isinstance(value, bytes):
            with suppress(ValueError, RecursionError):
                return self._content(value, depth + 1)
        return value

    def _content(self, data: bytes, depth: int) -> Any:
        if gob.OPENING.match(data):
            parser = gob.Gob(self._budget)
            ((_, value),) = parser.feed(data)  # Unless there is exactly one value, the ValueError keeps the bytes.
            return data if parser.unread else self._unpacked(value, depth)
        if data.startswith(b'{"'):
            return self._unpacked(json.loads(data), depth)
        text = data.decode()
        return text if text.isprintable() else data


def _opening(transfers: Sequence[Transfer]) -> bytes:
    return b"".join(piece.data[:_OPENING_BYTES] for piece in transfers[:_OPENING_BYTES])[:_OPENING_BYTES]


def _preface_size(opening: bytes) -> int:
    preface = _PREFACE.match(opening)
    return preface.end() if preface else 0
