"""Decodes the protocol of MySQL and MariaDB, with simple and prepared statements.

The server greets, the client logs in, and commands follow. The form of a response depends on its command, so each
command queues a `_Reader`, in which `(yield)` receives the next packet. A *handshake* is any request that only sets up
the connection. `length` reads a length-encoded integer.
"""

import re
from collections import deque
from collections.abc import Generator, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from .cursor import Cursor
from .messages import Reply, Request, Row, UndecodableError, handshake, text_of
from .mysql_values import Column, binary_row, column, length, nulls, parameter_types, text_row
from .statements import statement

type _Reader[T] = Generator[None, bytes, T]
"""A coroutine that receives the packets of one response, and returns the decoded result."""

# Capability flags. MariaDB's extensions begin at bit 32.
_COMPRESS = 1 << 5
_TLS = 1 << 11
_NO_EOF = 1 << 24
_ZSTD = 1 << 26
_ATTRIBUTES = 1 << 27
_CACHED_COLUMNS = 1 << 36
# Commands
_QUIT, _QUERY, _PREPARE, _EXECUTE, _LONG_DATA, _CLOSE = 0x01, 0x03, 0x16, 0x17, 0x18, 0x19
_HANDSHAKES: Final = {0x02: "use", 0x0E: "ping", 0x1A: "reset", 0x1B: "set option", 0x1F: "reset"}
# The first bytes of responses, and the flags of their status
_OK, _END, _ERROR, _PROGRESS = b"\0", b"\xfe", b"\xff", b"\xff\xff\xff"
_IN_TRANSACTION, _MORE_RESULTS = 1, 8
_MAX_PACKET_BYTES: Final = 0xFFFFFF


@dataclass
class _Statement:
    """Caches the parameter `types` and result `columns`, because later executions may omit them."""

    sql: str
    parameters: int = 0
    types: Sequence[Column] = ()
    columns: Sequence[Column] = ()
    long_data: dict[int, list[bytes]] = field(default_factory=dict)


class Mysql:
    CLIENT_OPENS: Final = False
    OPENING: Final = re.compile(rb"..\0\0\x0a\d+\.\d", re.DOTALL)  # Packet 0, protocol 10, the server's version.

    def __init__(self) -> None:
        self._from_client = bytearray()
        self._from_server = bytearray()
        self._capabilities = 0
        self._is_greeted = self._has_logged_in = False
        self._statements: dict[int, _Statement] = {}
        self._readers: deque[_Reader[Reply]] = deque()
        self._status = 0

    def requests(self, data: bytes) -> Iterator[Request]:
        self._from_client += data
        for number, packet in _packets(self._from_client):
            if not self._has_logged_in:
                yield self._log_in(packet)
            elif number == 0:  # Other sequence numbers continue a login.
                yield from self._command(Cursor(packet, "little"))

    def replies(self, data: bytes) -> Iterator[Reply]:
        self._from_server += data
        for _, packet in _packets(self._from_server):
            if not self._is_greeted:
                self._greet(Cursor(packet, "little"))
            elif not self._readers:
                raise UndecodableError("a response without a command")
            elif not packet.startswith(_PROGRESS):
                try:
                    self._readers[0].send(packet)
                except StopIteration as done:
                    self._readers.popleft()
                    yield replace(done.value, in_transaction=bool(self._status & _IN_TRANSACTION))

    def _greet(self, body: Cursor) -> None:
        _version = body.until()
        fields = body.take(31)
        # The flags have three parts: the lower half, the upper half, and MariaDB's extensions.
        self._capabilities = int.from_bytes(fields[13:15] + fields[18:20] + fields[27:31], "little")
        self._is_greeted = True

    def _log_in(self, packet: bytes) -> Request:
        self._capabilities &= int.from_bytes(packet[:4] + packet[28:32], "little")  # Only what both sides support.
        if self._capabilities & (_TLS | _COMPRESS | _ZSTD):
            raise UndecodableError("the connection is encrypted or compressed")
        self._has_logged_in = True
        self._expect_response(self._acceptance((_OK, _ERROR)))
        return handshake("sql", "log in")

    def _command(self, body: Cursor) -> Iterator[Request]:
        command = body.number(1)
        if command == _QUERY:
            if self._capabilities & _ATTRIBUTES:
                count, _sets = length(body), length(body)
                self._parameters(body, _Statement(""), count)  # Skips the query attributes.
            sql = text_of(body.rest())
            self._expect_response(self._results(_Statement(sql), is_binary=False))
            yield statement(sql)
        elif command == _PREPARE:
            sql = text_of(body.rest())
            prepared = self._statements[-1] = _Statement(sql, sql.count("?"))  # MariaDB lets a client use -1 at once.
            self._expect_response(self._preparation(prepared))
            yield handshake("sql", f"prepare {sql}")
        elif command == _EXECUTE:
            prepared = self._prepared(body)
            flags = body.number(1)
            _iterations = body.take(4)
            # Flag 8 is PARAMETER_COUNT_AVAILABLE.
            has_count = self._capabilities & _ATTRIBUTES and (prepared.parameters or flags & 8)
            parameters = self._parameters(body, prepared, length(body) if has_count else prepared.parameters)
            self._expect_response(self._results(prepared, is_binary=True))
            yield statement(prepared.sql, parameters)
        elif command == _LONG_DATA:
            parts = self._prepared(body).long_data
            index = body.number(2)
            parts.setdefault(index, []).append(body.rest())
        elif command in _HANDSHAKES:
            self._expect_response(self._acceptance((_OK, _END, _ERROR)))
            yield handshake("sql", _HANDSHAKES[command])
        elif command not in (_QUIT, _CLOSE):
            raise UndecodableError("an unknown command")

    def _prepared(self, body: Cursor) -> _Statement:
        if (prepared := self._statements.get(body.number(4, signed=True))) is None:
            raise UndecodableError("an unknown statement")
        return prepared

    def _parameters(self, body: Cursor, prepared: _Statement, count: int) -> Row:
        if not count:
            return ()
        known = nulls(body, count) | {index: text_of(b"".join(parts)) for index, parts in prepared.long_data.items()}
        prepared.long_data.clear()
        has_new_types = body.number(1)
        if has_new_types:
            prepared.types = parameter_types(body, count, has_names=bool(self._capabilities & _ATTRIBUTES))
        return binary_row(body, prepared.types[:count], known)

    def _expect_response(self, reader: _Reader[Reply]) -> None:
        next(reader)
        self._readers.append(reader)

    def _acceptance(self, ends: tuple[bytes, ...]) -> _Reader[Reply]:
        """Skip packets, such as authentication rounds, until one starts with a byte in `ends`."""
        while not (packet := (yield)).startswith(ends):
            pass
        return _error(packet) if packet.startswith(_ERROR) else Reply("OK")

    def _preparation(self, prepared: _Statement) -> _Reader[Reply]:
        if (packet := (yield)).startswith(_ERROR):
            return _error(packet)
        body = Cursor(packet[1:], "little")
        number = body.number(4, signed=True)
        columns = body.number(2)
        prepared.parameters = body.number(2)
        self._statements[number] = prepared
        if prepared.parameters:
            yield from self._columns(prepared.parameters)
        if columns:
            prepared.columns = yield from self._columns(columns)
        return Reply("OK")

    def _results(self, query: _Statement, *, is_binary: bool) -> _Reader[Reply]:
        """Merge the multiple results of a procedure or a multi-statement query into one reply."""
        reply = yield from self._result(query, is_binary)
        rows = [*reply.rows]
        while self._status & _MORE_RESULTS and not reply.is_error:
            more = yield from self._result(query, is_binary)
            rows += more.rows
            reply = replace(more, columns=reply.columns or more.columns)
        return replace(reply, rows=tuple(rows))

    def _result(self, query: _Statement, is_binary: bool) -> _Reader[Reply]:
        if (packet := (yield)).startswith((_OK, _ERROR)):
            return _error(packet) if packet.startswith(_ERROR) else Reply(self._ok(packet))
        body = Cursor(packet, "little")
        count = length(body)
        is_cached = self._capabilities & _CACHED_COLUMNS and not body.number(1)
        query.columns = (yield from self._columns(0 if is_cached else count)) or query.columns
        columns = query.columns[:count]
        rows = []
        while not (packet := (yield)).startswith((_END, _ERROR)):
            # A binary row has a header byte, and a NULL bitmap whose first two bits are unused.
            body = Cursor(packet[1:] if is_binary else packet, "little")
            rows.append(binary_row(body, columns, nulls(body, count, 2)) if is_binary else text_row(body, count))
        if packet.startswith(_ERROR):
            return _error(packet)
        if self._capabilities & _NO_EOF:
            self._ok(packet)
        else:
            self._status = int.from_bytes(packet[3:5], "little")  # An EOF packet: marker, warning count, status.
        return Reply(rows=tuple(rows), columns=tuple(column.name for column in columns))

    def _columns(self, count: int) -> _Reader[list[Column]]:
        columns: list[Column] = []
        while len(columns) < count:
            columns.append(column((yield)))
        if not self._capabilities & _NO_EOF:  # An EOF packet ends the definitions.
            yield
        return columns

    def _ok(self, packet: bytes) -> str:
        body = Cursor(packet[1:], "little")
        affected = length(body)
        new_id = length(body)
        self._status = body.number(2)
        return f"OK, {affected} affected" + (f", id {new_id}" if new_id else "")


def _error(packet: bytes) -> Reply:
    """The packet has a marker, a 2-byte code, optionally `#` and a 5-byte SQLSTATE, and the message."""
    message = packet[9:] if packet[3:4] == b"#" else packet[3:]
    return Reply(f"ERROR {int.from_bytes(packet[1:3], 'little')}: {text_of(message)}", is_error=True)


def _packets(buffer: bytearray) -> Iterator[tuple[int, bytes]]:
    """Remove the complete packets from the buffer, and yield each with its sequence number."""
    while len(buffer) >= 4 + (size := int.from_bytes(buffer[:3], "little")):
        if size == _MAX_PACKET_BYTES:
            raise UndecodableError("a message of 16 MB or more")
        number = buffer[3]
        packet = bytes(buffer[4 : 4 + size])
        del buffer[: 4 + size]
        yield number, packet
