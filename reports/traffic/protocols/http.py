"""Decodes HTTP/1 with h11."""

import re
import zlib
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

import h11

from .messages import Reply, Request, UndecodableError, text_of

MAX_BODY_BYTES: Final = 1 << 20
"""The maximum number of body bytes to keep."""
MAX_PARTIAL_BYTES: Final = 1 << 14
"""The same for an unfinished body, which is decoded again for each piece that arrives."""
MAX_EXPANSION: Final = 64
"""Beyond `MAX_PARTIAL_BYTES`, a compressed body is cut off at this multiple of its size."""

_ROUTINE: Final = re.compile(
    rb"host|user-agent|accept.*|content-.*|connection|keep-alive|transfer-encoding|te|expect|date|sec-.*"
    rb"|x-forwarded-.*|x-real-ip|.*(auth|cookie|secret|password|api-?key|(access|csrf|security)-?token).*"
)
"""Boilerplate and secret headers, which are omitted. Others are shown, such as Idempotency-Key and If-Match."""


class Http:
    CLIENT_OPENS: Final = True  # `Conversation` detects the protocol by who sends first, and by these first bytes.
    OPENING: Final = re.compile(rb"(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) (/|\*|http:)")

    def __init__(self) -> None:
        self._methods: deque[bytes] = deque()  # Of the requests that await responses.
        self._requests = _Direction(lambda: h11.Connection(h11.SERVER))
        self._replies = _Direction(self._waiting_client)

    def requests(self, data: bytes) -> Iterator[Request]:
        for head, body, is_whole in self._requests.feed(data):
            if is_whole and isinstance(head, h11.Request):
                self._methods.append(head.method)
                headers = [b"%b: %b" % (name, value) for name, value in head.headers if not _ROUTINE.fullmatch(name)]
                parameters = map(text_of, filter(None, (*headers, body)))
                yield Request("http", text_of(b"%b %b" % (head.method, head.target)), tuple(parameters))

    def replies(self, data: bytes) -> Iterator[Reply]:
        """Yield partial replies too, because a body without a length ends only when the connection closes."""
        for head, body, is_whole in self._replies.feed(data):
            if not self._methods or not isinstance(head, h11.Response):
                raise UndecodableError("a response before the end of its request")
            if is_whole:
                self._methods.popleft()
            lines = tuple((text_of(line),) for line in body.splitlines() if line.strip())
            yield Reply(str(head.status_code), lines, is_error=head.status_code >= 400, is_partial=not is_whole)

    def _waiting_client(self) -> h11.Connection:
        """Create a response parser. h11 must know the method, because a HEAD response has a length but no body."""
        client = h11.Connection(h11.CLIENT)
        client.send(h11.Request(method=next(iter(self._methods), b"GET"), target="/", headers=[("Host", "server")]))
        return client


class _Direction:
    """Parses one direction. Each message gets a new parser, because h11 expects requests and responses to alternate."""

    def __init__(self, new_parser: Callable[[], h11.Connection]) -> None:
        self._new_parser = new_parser
        self._parser: h11.Connection | None = None
        self._head: h11.Request | h11.Response | None = None
        self._body = bytearray()

    def feed(self, data: bytes) -> Iterator[tuple[h11.Request | h11.Response, bytes, bool]]:
        """Yield `(head, body so far, is complete)` for each message that the bytes extend."""
        while data:
            parser = self._parser = self._parser or self._new_parser()
            parser.receive_data(data)
            is_whole = self._read(parser)
            if self._head is not None:
                limit = MAX_BODY_BYTES if is_whole else MAX_PARTIAL_BYTES
                yield self._head, _unpacked(self._head, bytes(self._body[:limit]), limit), is_whole
            if not is_whole:
                return
            data, _ = parser.trailing_data
            self._parser = None
            self._head = None
            self._body.clear()

    def _read(self, parser: h11.Connection) -> bool:
        """Consume the parser's events, and return whether the message has ended."""
        try:
            while isinstance(event := parser.next_event(), h11.Event):
                if isinstance(event, h11.Request | h11.Response):
                    self._head = event
                elif isinstance(event, h11.Data):
                    self._body += event.data[: MAX_BODY_BYTES - len(self._body)]
                elif isinstance(event, h11.EndOfMessage):
                    return True
        except h11.ProtocolError as error:
            raise UndecodableError(str(error)) from None
        return False


def _unpacked(head: h11.Request | h11.Response, body: bytes, limit: int) -> bytes:
    if dict(head.headers).get(b"content-encoding") in (b"gzip", b"deflate"):
        expanded_limit = max(MAX_PARTIAL_BYTES, MAX_EXPANSION * len(body))
        with suppress(zlib.error):
            # 32 accepts a gzip or zlib header.
            return zlib.decompressobj(zlib.MAX_WBITS | 32).decompress(body, min(limit, expanded_limit))
    return body
