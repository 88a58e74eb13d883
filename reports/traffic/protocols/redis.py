"""Decodes the protocol of Redis, in its versions RESP2 and RESP3."""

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


class Redis:
    CLIENT_OPENS: Final = True
    OPENING: Final = re.compile(rb"\*\d+\r\n\$")

    def __init__(self) -> None:
        self._from_client, self._from_server = bytearray(), bytearray()
        self._waiting: deque[str] = deque()
        self._has_subscribed = False
        self._in_transaction = False

    def requests(self, data: bytes) -> Iterator[Request]:
        self._from_client += data
        for kind, rows in _values(self._from_client):
            cells = tuple(chain(*rows))
            if kind != b"*" or not cells or _STREAMS.match(" ".join(map(str, cells[:2]))):
                raise UndecodableError("no command with one reply")
            name = str(cells[0]).upper()
            self._waiting.append(name)
            self._has_subscribed |= name.endswith("SUBSCRIBE")
            yield handshake("redis", name) if name in _HANDSHAKES else Request("redis", name, cells[1:])

    def replies(self, data: bytes) -> Iterator[Reply]:
        self._from_server += data
        for kind, elements in _values(self._from_server):
            cells = tuple(chain(*elements))
            first, rows = str(next(iter(cells), "")), (cells,) if cells else ()
            is_published = kind == b">" or (kind == b"*" and self._has_subscribed and _PUBLISHED.fullmatch(first))
            if not self._waiting or (is_published and first.upper() != self._waiting[0]):
                yield Reply(rows=rows, is_pushed=True)
                continue
            name = self._waiting.popleft()
            if name in ("WATCH", "MULTI", "EXEC", "DISCARD", "UNWATCH"):
                self._in_transaction = name in ("WATCH", "MULTI")
            if kind in b"+-!":
                yield Reply(first, is_error=kind != b"+", in_transaction=self._in_transaction)
            else:
                yield Reply(rows=elements if name == "EXEC" else rows, in_transaction=self._in_transaction)


def _values(buffer: bytearray) -> Iterator[tuple[bytes, tuple[Row, ...]]]:
    """Takes the whole values out of the buffer, each with the sign of its type. An element of an array is a row."""
    while buffer:
        cursor, kind = Cursor(buffer), bytes(buffer[:1])
        try:
            count = int(cursor.until(b"\r\n")[1:]) if kind == b"*" and buffer[1:2] != b"-" else 1
            rows = tuple(tuple(_cells(cursor)) for _ in range(count))
        except TooShortError:
            return
        del buffer[: cursor.place]
        if kind != b"|":  # attributes of the next value
            yield kind, rows


def _cells(cursor: Cursor) -> Iterator[Cell]:
    missing = 1
    while missing:
        missing -= 1
        kind, line = cursor.take(1), cursor.until(b"\r\n")
        if kind in b"+-:,#(":
            yield text_of(line)
        elif kind == b"_" or int(line) < 0:
            yield None
        elif kind in b"$=!":
            yield text_of(cursor.take(int(line)))
            if cursor.take(2) != b"\r\n":
                raise UndecodableError("a string is longer than it says")
        elif kind in b"*~>%|":
            missing += int(line) * (2 if kind in b"%|" else 1)
        else:
            raise UndecodableError("an unknown type")
