"""Reads the fields of a binary message sequentially."""

from typing import Literal

from .messages import UndecodableError


class TooShortError(UndecodableError):
    """The data ends within a field."""


class Cursor:
    """`position` is the number of bytes that have been read."""

    def __init__(self, data: bytes | bytearray, order: Literal["big", "little"] = "big") -> None:
        self.position = 0
        self._data = data
        self._order = order

    def take(self, size: int) -> bytes:
        if size < 0:
            raise UndecodableError("a negative length")
        if self.position + size > len(self._data):
            raise TooShortError
        self.position += size
        return bytes(self._data[self.position - size : self.position])

    def number(self, size: int, *, signed: bool = False) -> int:
        return int.from_bytes(self.take(size), self._order, signed=signed)

    def until(self, end: bytes = b"\0") -> bytes:
        """Return the bytes before the delimiter `end`, and consume the delimiter."""
        offset = self._data.find(end, self.position)
        if offset < 0:
            raise TooShortError
        return self.take(offset + len(end) - self.position)[: -len(end)]

    def rest(self) -> bytes:
        return self.take(len(self._data) - self.position)
