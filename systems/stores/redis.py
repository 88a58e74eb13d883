"""The client of a declared store that speaks the Redis protocol (RESP2). No I/O."""

import json
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar, Final

from ..redis_errors import WRONG_SERVER_ERRORS
from .escaping import in_words, words_problem
from .protocol import Codec, Kind, TcpProtocol, Template
from .responses import Pattern, Response, text_of

NIL: Final = "(nil)"
"""The text of a null reply, as redis-cli prints it."""
MAX_DEPTH: Final = 32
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

    def _escaped(self, request: str) -> str:
        return in_words(request)

    def _key_problem(self, template: str, key: str) -> str:
        return words_problem(template, key)

    def _is_acknowledged(self, kind: Kind, response: Response) -> bool:
        """Redis returns null for a write whose condition failed."""
        return super()._is_acknowledged(kind, response) and (self.ok is not None or response.text != NIL)


class _RedisCodec:
    def __init__(self) -> None:
        self._unread = bytearray()
        self._searched = 0
        """The number of unread bytes that are known to have no line break."""
        self._open_arrays: list[tuple[int, list[object]]] = []
        """The length and the items so far of each array that has begun, from the outermost one."""

    @property
    def is_reusable(self) -> bool:
        return not self._unread

    @property
    def surplus(self) -> bytes:
        return bytes(self._unread)

    def encode(self, request: str) -> bytes:
        has_quotes = '"' in request or "'" in request  # shlex takes a fifth of a second for a large value
        words = [word.encode() for word in (shlex.split(request) if has_quotes else request.split())]
        return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)

    def decode(self, data: bytes) -> Response | None:
        """Add received bytes (empty at EOF). Return the response once it is complete, and None until then."""
        self._unread += data
        while (element := self._next_element()) is not None:
            marker, content = element
            if isinstance(content, int) and content:
                if len(self._open_arrays) == MAX_DEPTH:
                    raise ValueError("a Redis reply is nested too deeply")
                self._open_arrays.append((content, []))
                continue
            reply: object = [] if content == 0 else content
            while self._open_arrays:
                length, items = self._open_arrays[-1]
                items.append(reply)
                if len(items) < length:
                    break
                reply = self._open_arrays.pop()[1]
            else:
                if isinstance(reply, str):
                    return Response(reply, is_error=marker == b"-")
                return Response(NIL if reply is None else json.dumps(reply))
        return None

    def _next_element(self) -> tuple[bytes, str | int | None] | None:
        """Consume a string, a null or an array's length, and return it with its marker. None if it is incomplete."""
        end = self._unread.find(b"\n", self._searched) + 1
        if not end:
            self._searched = len(self._unread)
            return None
        self._searched = 0
        marker, line = bytes(self._unread[:1]), text_of(self._unread[1:end])
        content: str | int | None
        # The markers: + simple string, - error, : integer, _ null, $ string with a length, * array. Length -1 is null.
        if marker in b"+-:":
            content = line
        elif marker == b"_" or (marker in b"$*" and line == "-1"):
            content = None
        elif marker not in b"$*" or not re.fullmatch(r"[0-9]{1,10}", line):
            raise ValueError("invalid Redis reply")
        elif marker == b"*":
            content = int(line)
        else:
            start, end = end, end + int(line) + 2
            if len(self._unread) < end:
                return None
            if self._unread[end - 2 : end] != b"\r\n":
                raise ValueError("a Redis string has the wrong length")
            content = self._unread[start : end - 2].decode(errors="replace")  # Its length is exact, so spaces count.
        del self._unread[:end]
        return marker, content
