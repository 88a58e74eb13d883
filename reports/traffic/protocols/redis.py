"""Decodes the protocol of Redis, in its versions RESP2 and RESP3.

Each item starts with a type byte, such as `*` for an array and `>` for a push. A command is an array of strings. Values
are flattened into rows of cells: `[1, [2, [3]]]` becomes the rows `(1)` and `(2, 3)`.
"""

import re
from collections import deque
from collections.abc import Iterator
from itertools import chain
from typing import Final

from .cursor import Cursor, TooShortError
from .messages import Cell, Reply, Request, Row, UndecodableError, handshake, text_of

_HANDSHAKES: Final = ("AUTH", "CLIENT", "COMMAND", "HELLO", "PING", "QUIT", "READONLY", "REPLCONF", "SELECT")
_STREAMS: Final = re.compile(r"(MONITOR|P?SYNC|CLIENT REPLY)\b", re.IGNORECASE)
"""After these, a request does not get exactly one reply."""
_PUBLISHED: Final = re.compile(r"[ps]?(message|(un)?subscribe)")
_MAX_LINE_BYTES: Final = 1 << 16
"""An unfinished line is searched again for each piece that arrives. Bulk strings are not lines."""


class Redis:
    CLIENT_OPENS: Final = True
    OPENING: Final = re.compile(rb"\*\d+\r\n\$")

    def __init__(self) -> None:
        self._from_client = _Stream()
        self._from_server = _Stream()
        self._waiting: deque[str] = deque()  # The names of the commands that await replies.
        self._has_subscribed = False
        self._in_transaction = False

    def requests(self, data: bytes) -> Iterator[Request]:
        for kind, rows in self._from_client.values(data):
            cells = tuple(chain(*rows))
            if kind != b"*" or not cells or _STREAMS.match(" ".join(map(str, cells[:2]))):
                raise UndecodableError("no command with one reply")
            name = str(cells[0]).upper()
            self._waiting.append(name)
            self._has_subscribed |= name.endswith("SUBSCRIBE")
            yield handshake("redis", name) if name in _HANDSHAKES else Request("redis", name, cells[1:])

    def replies(self, data: bytes) -> Iterator[Reply]:
        for kind, elements in self._from_server.values(data):
            cells = tuple(chain(*elements))
            first = str(next(iter(cells), ""))
            rows = (cells,) if cells else ()
            is_published = kind == b">" or (kind == b"*" and self._has_subscribed and _PUBLISHED.fullmatch(first))
            # The reply to SUBSCRIBE looks like a published message, but starts with the command's name.
            if not self._waiting or (is_published and first.upper() != self._waiting[0]):
                yield Reply(rows=rows, is_pushed=True)
                continue
            name = self._waiting.popleft()
            if name in ("WATCH", "MULTI", "EXEC", "DISCARD", "UNWATCH"):
                self._in_transaction = name in ("WATCH", "MULTI")
            if kind in b"+-!":  # A status or an error.
                yield Reply(first, is_error=kind != b"+", in_transaction=self._in_transaction)
            else:
                yield Reply(rows=elements if name == "EXEC" else rows, in_transaction=self._in_transaction)


class _Stream:
    """One direction of a connection. It keeps a partial value, so a long reply is parsed once, in linear time."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._kind = b""
        self._rows: list[list[Cell]] = []
        self._missing_rows = 0
        self._missing_items = 0
        """The number of items that the last row still lacks."""

    def values(self, data: bytes) -> Iterator[tuple[bytes, tuple[Row, ...]]]:
        """Yield `(type byte, rows)` for each value that the data completes. Each array element becomes a row."""
        self._buffer += data
        while self._buffer:
            cursor = Cursor(self._buffer)
            try:
                item = _item(cursor)
            except TooShortError:
                is_within_line = cursor.position == 1  # Only the type byte was read.
                if is_within_line and len(self._buffer) > _MAX_LINE_BYTES:
                    raise UndecodableError("a line is too long") from None
                return
            del self._buffer[: cursor.position]
            self._add(*item)
            if self._is_complete and self._kind != b"|":  # `|` has the attributes of the next value
                yield self._kind, tuple(map(tuple, self._rows))

    @property
    def _is_complete(self) -> bool:
        return not self._missing_rows and not self._missing_items

    def _add(self, kind: bytes, cells: Row, children: int) -> None:
        if self._is_complete:  # This item starts a new value.
            self._kind = kind
            self._rows = []
            if kind == b"*" and not cells:
                self._missing_rows = children
                return
            self._missing_rows = 1
        if not self._missing_items:
            self._rows.append([])
            self._missing_rows -= 1
            self._missing_items = 1
        self._rows[-1] += cells
        self._missing_items += children - 1  # The item fills one slot, and opens one for each child.


def _item(cursor: Cursor) -> tuple[bytes, Row, int]:
    """Read an item. Return its type byte, its cell if it is a scalar, and its number of children."""
    kind = cursor.take(1)
    line = cursor.until(b"\r\n")
    if kind in b"+-:,#(":  # Simple string, error, integer, double, boolean, big number.
        return kind, (text_of(line),), 0
    if kind == b"_" or int(line) < 0:
        return kind, (None,), 0
    if kind in b"$=!":  # Bulk string, verbatim string, bulk error.
        text = cursor.take(int(line))
        if cursor.take(2) != b"\r\n":
            raise UndecodableError("a string exceeds its declared length")
        return kind, (text_of(text),), 0
    if kind in b"*~>%|":  # Array, set, push, map, attributes.
        return kind, (), int(line) * (2 if kind in b"%|" else 1)
    raise UndecodableError("an unknown type")
