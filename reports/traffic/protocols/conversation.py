"""Detects a connection's protocol from its first bytes, and decodes the connection until the first error."""

from collections.abc import Iterator
from typing import Final

from .http import Http
from .messages import Decoder, Reply, Request, UndecodableError
from .mysql import Mysql
from .postgres import Postgres
from .redis import Redis

DECODERS: Final = (Http, Postgres, Mysql, Redis)
MAX_OPENING_BYTES: Final = 16
"""Every supported protocol can be detected within this many bytes."""


class Conversation:
    """One connection, recorded or live. It must be fed from its first byte, in send order.

    `is_opaque` means that decoding has stopped. Earlier messages remain valid.
    """

    def __init__(self) -> None:
        self.is_opaque = False
        self._decoder: Decoder | None = None
        self._opening = b""  # The bytes so far, until the protocol is known.
        self._client_opens: bool | None = None  # Whether the client sent first. In MySQL, the server does.

    def feed(self, data: bytes, *, from_client: bool) -> list[Request | Reply]:
        """Return the messages that these bytes complete. Malformed data sets `is_opaque` instead of raising."""
        messages: list[Request | Reply] = []
        if data and not self.is_opaque:
            try:
                messages.extend(self._decoded(data, from_client))  # Messages before an error are retained.
            except ValueError:
                self.is_opaque = True
        return messages

    def _decoded(self, data: bytes, from_client: bool) -> Iterator[Request | Reply]:
        if self._decoder is None:
            if self._client_opens not in (None, from_client):
                raise UndecodableError("a response to an unknown handshake")
            self._client_opens = from_client
            data = self._opening = self._opening + data
            self._decoder = _decoder_of(data, from_client)
        if self._decoder is not None:
            yield from self._decoder.requests(data) if from_client else self._decoder.replies(data)


def _decoder_of(opening: bytes, from_client: bool) -> Decoder | None:
    """Return a decoder for the protocol, or None if more bytes are needed to detect it."""
    for decoder in DECODERS:
        if from_client == decoder.CLIENT_OPENS and decoder.OPENING.match(opening):
            return decoder()
    if len(opening) >= MAX_OPENING_BYTES:
        raise UndecodableError("an unknown protocol")
    return None
