"""The client of a declared store that speaks the Redis protocol (RESP2). No I/O."""

import json
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from io import BytesIO
from typing import ClassVar, Final

from ..redis_errors import WRONG_SERVER_ERRORS
from .protocol import Codec, Kind, TcpProtocol, Template
from .responses import Pattern, Response, text_of

NIL: Final = "(nil)"
"""The text of a null reply, as redis-cli prints it."""
_REJECTION: Final = re.compile(rf"({'|'.join(WRONG_SERVER_ERRORS)})\b")


@dataclass(frozen=True, kw_only=True)
class Redis(TcpProtocol):
    """A client for `store` whose requests are Redis commands, written as for redis-cli: `SET {key} {value}`."""

    write: Template = "SET {key} {value}"
    read: Template = "GET {key}"
    missing: Pattern = NIL

    has_status_codes: ClassVar[bool] = False

    def codec(self, endpoint: str, fill: Callable[[str], str]) -> Codec:
        return _RedisCodec()

    def is_rejection(self, response: Response, names_other_server: Callable[[], object]) -> bool:
        if response.is_error and _REJECTION.match(response.text):
            return True
        return super().is_rejection(response, names_other_server)

    def is_plain_acknowledgement(self, response: Response) -> bool:
        """Commands such as APPEND return a length or a count."""
        is_positive_count = response.text.isdigit() and response.text != "0"
        return is_positive_count or super().is_plain_acknowledgement(response)

    def _is_acknowledged(self, kind: Kind, response: Response) -> bool:
        """Redis returns null for a write whose condition failed."""
        return super()._is_acknowledged(kind, response) and (self.ok is not None or response.text != NIL)


class _RedisCodec:
    def __init__(self) -> None:
        self._unread = b""

    @property
    def is_reusable(self) -> bool:
        return not self._unread

    def encode(self, request: str) -> bytes:
        has_quotes = '"' in request or "'" in request  # shlex takes a fifth of a second for a large value
        words = [word.encode() for word in (shlex.split(request) if has_quotes else request.split())]
        return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)

    def decode(self, data: bytes) -> Response | None:
        """Add received bytes (empty at EOF). Return the response once it is complete, and None until then."""
        self._unread += data
        stream = BytesIO(self._unread)
        try:
            reply = _reply(stream)
        except EOFError:
            return None
        is_error = self._unread.startswith(b"-")
        self._unread = stream.read()
        if reply is None:
            return Response(NIL)
        return Response(reply if isinstance(reply, str) else json.dumps(reply), is_error=is_error)


def _reply(stream: BytesIO) -> object:
    """Parse a reply as a string, None or a list. Raise EOFError if it is incomplete, ValueError if malformed."""
    line = stream.readline()
    if not line.endswith(b"\n"):
        raise EOFError
    marker, rest = line[:1], text_of(line[1:])
    # The markers: + simple string, - error, : integer, _ null, $ string with a length, * array. Length -1 is null.
    if marker in b"+-:":
        return rest
    if marker == b"_" or (marker in b"$*" and rest == "-1"):
        return None
    if marker not in b"$*" or not re.fullmatch(r"[0-9]{1,10}", rest):
        raise ValueError("invalid Redis reply")
    if marker == b"*":
        return [_reply(stream) for _ in range(int(rest))]
    content, end = stream.read(int(rest)), stream.read(2)
    if len(end) < 2:
        raise EOFError
    if end != b"\r\n":
        raise ValueError("a Redis string has the wrong length")
    return text_of(content)
