"""Decodes version 3 of PostgreSQL's protocol into one `Request` and one `Reply` per query or execution.

A message has a type letter, a 4-byte length and a body. A client runs SQL in one of two ways:

    client: Query                                 server: RowDescription, DataRow…, CommandComplete, ReadyForQuery
    client: Parse, Bind, Describe, Execute, Sync  server: ParseComplete, BindComplete, then as above

The client need not wait for responses, which come in order. `_awaited` queues the requests that still lack theirs. Rows
and command *tags*, such as `UPDATE 1`, accumulate until the oldest request is complete.
"""

import re
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final, Literal

from .cursor import Cursor
from .messages import Reply, Request, Row, UndecodableError, handshake, text_of
from .postgres_values import binary, field
from .statements import statement

_ENCRYPTION: Final = (80877103, 80877104)
"""The codes of SSLRequest and GSSENCRequest, which are sent instead of a protocol version."""


@dataclass
class _Statement:
    """Types are `pg_type` OIDs. The server may describe them only once for all later executions."""

    sql: str = "(an unknown prepared statement)"
    parameter_types: Sequence[int] = ()
    columns: tuple[str, ...] = ()
    column_types: Sequence[int] = ()


@dataclass(frozen=True)
class _Portal:
    """A statement with its bound parameters and the requested result formats."""

    statement: _Statement
    parameters: Row = ()
    formats: Sequence[int] = ()


_Awaited = Literal["encryption", "query", "describe", "execute", "sync"]


class Postgres:
    CLIENT_OPENS: Final = True
    # A length, followed by protocol version 3 or one of the `_ENCRYPTION` codes.
    OPENING: Final = re.compile(rb"\0\0..(\0\x03\0.|\x04\xd2\x16[\x2f\x30])", re.DOTALL)

    def __init__(self) -> None:
        self._from_client = bytearray()
        self._from_server = bytearray()
        self._has_started = False
        self._statements: dict[bytes, _Statement] = {}
        self._portals: dict[bytes, _Portal] = {}
        self._awaited: deque[tuple[_Awaited, _Portal]] = deque()
        self._rows: list[Row] = []
        self._tags: list[str] = []
        self._error = ""
        self._in_transaction = False

    def requests(self, data: bytes) -> Iterator[Request]:
        self._from_client += data
        while message := _message(self._from_client, has_type=self._has_started):
            yield from self._request(*message)

    def replies(self, data: bytes) -> Iterator[Reply]:
        if self._awaits("encryption"):
            if data != b"N":  # The server declines with this single byte.
                raise UndecodableError("the connection is encrypted")
            yield self._reply()
            return
        self._from_server += data
        while message := _message(self._from_server, has_type=True):
            yield from self._response(*message)

    def _request(self, kind: bytes, body: Cursor) -> Iterator[Request]:
        unknown = _Portal(_Statement())
        match kind:
            case b"":  # A startup message has no type.
                self._has_started = body.number(4) not in _ENCRYPTION
                self._awaited.append(("query" if self._has_started else "encryption", unknown))
                yield handshake("sql", "log in" if self._has_started else "ask for encryption")
            case b"Q":  # Query
                sql = text_of(body.until())
                self._awaited.append(("query", _Portal(_Statement(sql))))
                yield statement(sql)
            case b"P":  # Parse
                name = body.until()
                self._statements[name] = _Statement(text_of(body.until()), _numbers(body, 4))
            case b"B":  # Bind
                name = body.until()
                prepared = self._statements.get(body.until(), unknown.statement)
                parameters = _row(body, _numbers(body, 2), prepared.parameter_types)
                self._portals[name] = _Portal(prepared, parameters, _numbers(body, 2))
            case b"D" if body.take(1) == b"S":  # Describe a statement
                self._awaited.append(("describe", _Portal(self._statements.get(body.until(), unknown.statement))))
            case b"D":  # Describe a portal
                self._awaited.append(("describe", self._portals.get(body.until(), unknown)))
            case b"E":  # Execute
                portal = self._portals.get(body.until(), unknown)
                self._awaited.append(("execute", portal))
                yield statement(portal.statement.sql, portal.parameters)
            case b"S":  # Sync
                self._awaited.append(("sync", unknown))
            case b"c" | b"f":  # CopyDone, CopyFail. The server has ignored each Sync during this COPY.
                while self._awaited and self._awaited[-1][0] == "sync":
                    self._awaited.pop()
            case _ if kind not in b"CHXdp":  # Close, Flush, Terminate, CopyData, authentication
                raise UndecodableError("an unknown request")

    def _response(self, kind: bytes, body: Cursor) -> Iterator[Reply]:
        portal = self._awaited[0][1] if self._awaited else _Portal(_Statement())
        match kind:
            case b"t":  # ParameterDescription
                portal.statement.parameter_types = _numbers(body, 4)
            case b"T" | b"n":  # RowDescription, NoData
                columns = [_column(body) for _ in range(body.number(2) if kind == b"T" else 0)]
                portal.statement.columns = tuple(name for name, _ in columns)
                portal.statement.column_types = [type_ for _, type_ in columns]
                if self._awaits("describe"):
                    self._awaited.popleft()
            case b"D":  # DataRow
                self._rows.append(_row(body, portal.formats, portal.statement.column_types))
            case b"C" | b"I" | b"s":  # CommandComplete, EmptyQueryResponse, PortalSuspended
                self._complete(text_of(body.rest().rstrip(b"\0")), portal.statement.sql)
                if self._awaits("execute"):
                    yield self._reply()
            case b"E":  # ErrorResponse
                yield from self._failure({part[:1]: text_of(part[1:]) for part in body.rest().split(b"\0")})
            case b"Z":  # ReadyForQuery
                self._in_transaction = body.take(1) != b"I"  # I means idle.
                yield from self._ready()
            case b"A":  # NotificationResponse
                body.take(4)  # The sender's process id.
                yield Reply("NOTIFY", ((text_of(body.until()), text_of(body.until())),), is_pushed=True)
            # The listed types are ignored: acknowledgements, COPY, notices and login. Replication (W) is an error.
            case _ if kind not in b"123GHKNRScdv":
                raise UndecodableError("an unknown response")

    def _complete(self, tag: str, sql: str) -> None:
        """Record a statement's tag. Infer the transaction state, which a pipeline reports only at its end."""
        self._tags.append(tag)
        if tag in ("BEGIN", "START TRANSACTION"):
            self._in_transaction = True
        elif tag in ("COMMIT", "ROLLBACK") and " TO " not in sql.upper():  # ROLLBACK TO a savepoint keeps it open.
            self._in_transaction = False

    def _failure(self, fields: dict[bytes, str]) -> Iterator[Reply]:
        """The error's fields are S (severity), V (untranslated severity), C (SQLSTATE) and M (message)."""
        self._error = f"{fields.get(b'S', 'ERROR')} {fields.get(b'C', '')}: {fields.get(b'M', '')}"
        if self._awaits("sync"):  # For example, a commit conflict after the statement's reply was sent.
            yield Reply(self._error, is_error=True, is_pushed=True)
        elif fields.get(b"V") == "FATAL":  # Nothing follows.
            yield from self._ready()

    def _ready(self) -> Iterator[Reply]:
        """Complete all requests up to the next Sync or simple query. The server skips statements after an error."""
        while self._awaited:
            kind, _ = self._awaited[0]
            if kind in ("query", "execute"):
                yield self._reply()
                self._error = "skipped after an error"
            else:
                self._awaited.popleft()
            if kind in ("query", "sync"):
                break
        self._error = ""

    def _awaits(self, kind: _Awaited) -> bool:
        return bool(self._awaited) and self._awaited[0][0] == kind

    def _reply(self) -> Reply:
        _, portal = self._awaited.popleft()
        status = self._error or "; ".join(self._tags)
        rows = tuple(self._rows)
        self._rows = []
        self._tags = []
        return Reply(status, rows, portal.statement.columns, bool(self._error), self._in_transaction)


def _message(buffer: bytearray, *, has_type: bool) -> tuple[bytes, Cursor] | None:
    """Remove a complete message from the buffer, and return its type and body. Startup messages have no type."""
    start = int(has_type)
    end = start + int.from_bytes(buffer[start : start + 4])
    if len(buffer) < max(start + 4, end):
        return None
    if end < start + 4:
        raise UndecodableError("a message is shorter than its length field")
    message = bytes(buffer[:start]), Cursor(buffer[start + 4 : end])
    del buffer[:end]
    return message


def _numbers(body: Cursor, size: int) -> list[int]:
    """Read a 2-byte count, and that many integers of `size` bytes each."""
    return [body.number(size) for _ in range(body.number(2))]


def _column(body: Cursor) -> tuple[str, int]:
    name = body.until()
    _origin = body.take(6)
    type_ = body.number(4)
    _layout = body.take(8)
    return text_of(name), type_


def _row(body: Cursor, formats: Sequence[int], types: Sequence[int]) -> Row:
    """Read a row. No format code means text, and a single code applies to all values."""

    def cell(index: int, data: bytes) -> str:
        is_binary = formats and formats[min(index, len(formats) - 1)]
        return binary(data, types[index] if index < len(types) else 0) if is_binary else text_of(data)

    fields = [field(body) for _ in range(body.number(2))]
    return tuple(None if data is None else cell(index, data) for index, data in enumerate(fields))
