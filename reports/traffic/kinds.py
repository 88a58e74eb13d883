"""Classifies the requests on a live connection, so that faults can target one kind of request.

A *kind* is a request with its values masked: `POST /orders/#`, `SET cart:#`, or `UPDATE stock SET left = # WHERE id =
#`.
"""

import re
from collections import deque
from textwrap import shorten
from typing import Final

from splitbrain.nemesis.cluster.request_kinds import InFlightMessage

from .accesses import accesses_of
from .protocols.conversation import Conversation
from .protocols.messages import Reply, Request

MAX_KIND_CHARS: Final = 70
_VALUE: Final = re.compile(r"'(?:[^']|'')*'|\$?\b\d[\d.]*\b")
_WORD_WITH_DIGIT: Final = re.compile(r"(?<![\w.-])[\w.-]*\d[\w.-]*")
_CHANGES: Final = re.compile(r"\b(INSERT|UPDATE|DELETE|MERGE|CREATE|ALTER|DROP|TRUNCATE|CALL)\b", re.IGNORECASE)
_TRANSACTION_CONTROL: Final = re.compile(r"(BEGIN|START|SAVEPOINT|RELEASE|ROLLBACK|MULTI)\b[^;]*;?$", re.IGNORECASE)
_COMMITS: Final = re.compile(r"(COMMIT|END|EXEC)\b", re.IGNORECASE)


class KindReader:
    """Reads one connection to this port, from its first byte. All data of an unknown protocol is of one kind."""

    def __init__(self, port: int) -> None:
        self._conversation = Conversation()
        self._opaque = InFlightMessage(f"data to port {port}", writes=True)
        # The requests that await responses. None stands for one that faults do not target, such as BEGIN.
        self._pending: deque[InFlightMessage | None] = deque()
        self._in_transaction = False
        self._uncommitted: InFlightMessage | None = None
        """The last write of the open transaction. Its commit is named after it."""

    def read(self, data: bytes, *, from_client: bool) -> list[InFlightMessage]:
        """Return the requests or responses that these bytes complete, except handshakes and empty poll responses."""
        messages = self._conversation.feed(data, from_client=from_client)
        if self._conversation.is_opaque:
            return [self._opaque]
        classified = (self._request(item) if isinstance(item, Request) else self._response(item) for item in messages)
        return [item for item in classified if item is not None]

    def _request(self, request: Request) -> InFlightMessage | None:
        text = request.text.strip()
        last_write = self._uncommitted
        if request.is_handshake or _TRANSACTION_CONTROL.match(text):
            message = None
        elif _COMMITS.match(text):
            message = last_write and last_write._replace(
                kind=f"the commit of {last_write.kind}", in_transaction=False, ends_transaction=True
            )
        else:
            message = _classify(request)._replace(in_transaction=self._in_transaction)
        self._pending.append(message)
        return message

    def _response(self, reply: Reply) -> InFlightMessage | None:
        if reply.is_pushed or not self._pending:
            return None
        request = self._pending[0] if reply.is_partial else self._pending.popleft()
        self._in_transaction = reply.in_transaction
        if not reply.in_transaction:
            self._uncommitted = None
        is_empty = reply.rows == ((None,),) or reply.status.endswith(" 0")  # Redis nil, or a status like `SELECT 0`.
        if request is None or is_empty:
            return None
        if reply.in_transaction and request.writes:
            self._uncommitted = request
        return request._replace(in_transaction=reply.in_transaction)


def _classify(request: Request) -> InFlightMessage:
    """Return the request's kind, whether it writes, and the row or key that it overwrites blindly (or "")."""
    if request.language == "http":
        kind = _WORD_WITH_DIGIT.sub("#", request.text.partition("?")[0])[:MAX_KIND_CHARS]
        overwrites = request.text if kind.startswith("PUT") else ""
        return InFlightMessage(kind, writes=not kind.startswith(("GET", "HEAD")), overwrites=overwrites)
    if request.language == "redis":
        accesses = accesses_of(request)
        kind = " ".join((request.text, *(_WORD_WITH_DIGIT.sub("#", access.item) for access in accesses[:1])))
        writes = any(access.writes for access in accesses)
    else:
        kind = _statement_kind(request.text)
        writes = bool(_CHANGES.search(request.text))
        accesses = accesses_of(request) if kind.upper().startswith("UPDATE") else ()  # Parsing is slow.
    overwritten = (f"{access.item} {access.row}" for access in accesses if access.overwrites)
    return InFlightMessage(shorten(kind, MAX_KIND_CHARS, placeholder=""), writes, next(overwritten, ""))


def _statement_kind(sql: str) -> str:
    plain = " ".join(re.sub(r'["`]', "", _VALUE.sub("#", sql)).split())
    return re.sub(r"(?i)^SELECT .*? FROM", "SELECT FROM", plain)
