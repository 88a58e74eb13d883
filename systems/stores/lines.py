"""The client of a declared store with a line protocol. No I/O."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar, Final

from .protocol import Codec, TcpProtocol
from .responses import Pattern, Response, response_of

SHORT_RESPONSE_BYTES: Final = 1 << 18
LOOKBACK_BYTES: Final = 1 << 12
"""In a response that is not short, the search for its end begins this far before the new data, to take linear time."""


@dataclass(frozen=True, kw_only=True)
class Lines(TcpProtocol):
    """A client for `store` that sends a line of text over TCP, and reads a line: `set {key} {value}`."""

    ok: Pattern | None = re.compile(r"^\+?ok\b", re.IGNORECASE)  # The response that acknowledges a write.
    newline: str = "\n"  # Ends a request.
    until: str | re.Pattern[str] | None = "\n"  # Ends a response. None if the server closes the connection instead.
    greeting: str = ""

    has_status_codes: ClassVar[bool] = False

    def codec(self, endpoint: str, fill: Callable[[str], str]) -> Codec:
        return _LineCodec(self)


class _LineCodec:
    def __init__(self, protocol: Lines) -> None:
        self._newline = protocol.newline
        self._until = protocol.until
        self._greeting = protocol.greeting.encode()
        """The text that ends the server's greeting. It is cleared once it has arrived."""
        self._unread = bytearray()

    @property
    def is_reusable(self) -> bool:
        return bool(self._until) and not self._unread

    @property
    def surplus(self) -> bytes:
        return bytes(self._unread)

    def encode(self, request: str) -> bytes:
        return (request + self._newline).encode()

    def decode(self, data: bytes) -> Response | None:
        """Add received bytes (empty at EOF). Return the response once it is complete, and None until then."""
        start = 0 if len(self._unread) < SHORT_RESPONSE_BYTES else len(self._unread) - LOOKBACK_BYTES
        self._unread += data
        if self._greeting:
            if (position := self._unread.find(self._greeting, start)) < 0:
                return None
            del self._unread[: position + len(self._greeting)]
            self._greeting, start = b"", 0
        if not self._unread or (ending := self._ending(start, is_closed=not data)) is None:
            return None
        text_end, response_end = ending
        response = response_of(self._unread[:text_end])
        del self._unread[:response_end]
        return response

    def _ending(self, start: int, *, is_closed: bool) -> tuple[int, int] | None:
        """Return where the text and the whole response end. The match of an expression is part of the text."""
        if not self._until:
            return (len(self._unread), len(self._unread)) if is_closed else None
        if isinstance(self._until, str):
            terminator = self._until.encode()
            position = self._unread.find(terminator, start)
            return None if position < 0 else (position, position + len(terminator))
        window = self._unread[start:].decode("latin-1")  # one character for each byte
        match = self._until.search(window, 1 if start else 0)  # `^` must not match in the middle of the response.
        return match and (start + match.end(), start + match.end())
