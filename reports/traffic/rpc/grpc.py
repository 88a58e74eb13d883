"""Decodes gRPC from plaintext HTTP/2 frames (RFC 9113). It needs the `grpc` extra.

Each call has a numbered *stream*. A frame's header has a length (3 bytes), a type, flags and the stream (4 bytes). The
DATA frames of a stream carry gRPC messages, whose header has a compression flag and a length (4 bytes).
"""

import zlib
from collections import defaultdict
from collections.abc import Iterator
from typing import Any, Final
from urllib.parse import unquote

import hpack

from ..protocols.cursor import Cursor
from ..protocols.messages import UndecodableError, text_of
from .decoder import MAX_MESSAGE_BYTES, Budget, Decoded
from .protobuf import Schemas

_DATA, _HEADERS, _RESET, _CONTINUATION = 0, 1, 3, 9  # Frame types.
_END_HEADERS, _PADDED, _PRIORITY = 4, 8, 32  # Frame flags.
_FRAME_HEADER_BYTES: Final = 9
_MESSAGE_HEADER_BYTES: Final = 5
_PRIORITY_BYTES: Final = 5
_MAX_HEADER_TABLE_BYTES: Final = 1 << 20
_GZIP_OR_ZLIB: Final = 32 + zlib.MAX_WBITS


class Grpc:
    """One direction of a connection, after the preface. Both directions share `methods`, the path of each stream.

    Control frames, headers and successful trailers yield no messages.
    """

    def __init__(self, schemas: Schemas, budget: Budget, methods: dict[int, str], *, is_response: bool) -> None:
        self._schemas = schemas
        self._budget = budget  # Raises UndecodableError once the run's decoders have done too much work.
        self._methods = methods
        self._is_response = is_response
        self._unread = bytearray()
        self._header_block = bytearray()
        self._bodies: defaultdict[int, bytearray] = defaultdict(bytearray)
        self._hpack = hpack.Decoder()
        self._hpack.max_allowed_table_size = _MAX_HEADER_TABLE_BYTES

    @property
    def is_within_message(self) -> bool:
        return bool(self._unread or self._header_block or self._bodies)

    def feed(self, data: bytes) -> Iterator[Decoded]:
        self._unread += data
        for header, payload in self._split(self._unread, _FRAME_HEADER_BYTES, length=slice(0, 3)):
            kind = header[3]
            flags = header[4]
            stream = int.from_bytes(header[5:])
            if kind == _DATA:
                yield from self._data(stream, _unpadded(payload, flags))
            elif kind in (_HEADERS, _CONTINUATION):
                start = _PRIORITY_BYTES if flags & _PRIORITY else 0
                self._header_block += _unpadded(payload, flags)[start:]
                if flags & _END_HEADERS:
                    yield from self._headers(stream)
            elif kind == _RESET:
                self._bodies.pop(stream, None)
                if error_code := int.from_bytes(payload):
                    yield Decoded(f"{self._name(stream)} reset", {"code": error_code})

    def _headers(self, stream: int) -> Iterator[Decoded]:
        self._budget.spend(len(self._header_block))
        try:
            fields: Any = self._hpack.decode(bytes(self._header_block), raw=True)  # Metadata may be binary.
        except hpack.HPACKError as error:
            raise UndecodableError(str(error)) from None
        self._header_block.clear()
        self._budget.spend_bytes(sum(len(name) + len(value) for name, value in fields))  # One byte can repeat a field.
        headers = {text_of(name): text_of(value) for name, value in fields}
        if ":path" in headers:
            if not headers.get("content-type", "").startswith("application/grpc"):
                raise UndecodableError("HTTP/2 without gRPC")
            self._methods[stream] = headers[":path"]
        if status := int(headers.get("grpc-status", 0)):
            yield Decoded(self._name(stream), {"status": status, "error": unquote(headers.get("grpc-message", ""))})

    def _data(self, stream: int, payload: bytes) -> Iterator[Decoded]:
        self._bodies[stream] += payload
        for header, body in self._split(self._bodies[stream], _MESSAGE_HEADER_BYTES, length=slice(1, 5)):
            name = self._name(stream)
            message = _decompressed(body) if header[0] else body
            self._budget.spend_bytes(len(message))
            yield Decoded(name, self._schemas.decode(self._methods[stream], message, is_response=self._is_response))
        if not self._bodies[stream]:
            del self._bodies[stream]

    def _name(self, stream: int) -> str:
        if stream not in self._methods:
            raise UndecodableError("a stream without a request")
        self._budget.spend_bytes(len(self._methods[stream]))
        name = f"{self._methods[stream].rpartition('/')[2]}#{stream}"
        return f"{name} reply" if self._is_response else name

    def _split(self, buffer: bytearray, header_bytes: int, length: slice) -> Iterator[tuple[bytes, bytes]]:
        """Remove each complete header and its payload from the buffer. `length` is a field of the header."""
        while len(buffer) >= header_bytes:
            end = header_bytes + int.from_bytes(buffer[length])
            if end > MAX_MESSAGE_BYTES:
                raise UndecodableError("the message is too large")
            if end > len(buffer):
                return
            self._budget.spend()
            yield bytes(buffer[:header_bytes]), bytes(buffer[header_bytes:end])
            del buffer[:end]


def _unpadded(payload: bytes, flags: int) -> bytes:
    if not flags & _PADDED:
        return payload
    cursor = Cursor(payload)
    padding = cursor.number(1)
    return cursor.take(len(payload) - 1 - padding)


def _decompressed(body: bytes) -> bytes:
    decompressor = zlib.decompressobj(_GZIP_OR_ZLIB)
    try:
        message = decompressor.decompress(body, MAX_MESSAGE_BYTES)
    except zlib.error:
        raise UndecodableError("an unknown compression") from None
    if not decompressor.eof:
        raise UndecodableError("the message is truncated or too large")
    return message
