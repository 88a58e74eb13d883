"""The client of a declared store with a line protocol. No I/O."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar

from .protocol import Codec, TcpProtocol
from .responses import Pattern, Response, text_of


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
        self._unread = b""

    @property
    def is_reusable(self) -> bool:
        return bool(self._until) and not self._unread

    def encode(self, request: str) -> bytes:
        return (request + self._newline).encode()

    def decode(self, data: bytes) -> Response | None:
        """Add received bytes (empty at EOF). Return the response once it is complete, and None until then."""
        self._unread += data
        if self._greeting:
            if self._greeting not in self._unread:
                return None
            _, _, self._unread = self._unread.partition(self._greeting)
            self._greeting = b""
        if not self._unread:
            return None
        if not self._until:  # The response ends when the server closes the connection.
            return None if data else Response(text_of(self._unread))
        if isinstance(self._until, str):
            content, end, rest = self._unread.partition(self._until.encode())
            if not end:
                return None
        elif match := self._until.search(self._unread.decode("latin-1")):  # one character for each byte
            content, rest = self._unread[: match.end()], self._unread[match.end() :]
        else:
            return None
        self._unread = rest
        return Response(text_of(content))
