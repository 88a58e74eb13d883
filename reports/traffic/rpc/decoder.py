"""The interface of an RPC decoder, and the limits on its work."""

from collections.abc import Iterator
from typing import Any, Final, NamedTuple, Protocol

from ..protocols.messages import UndecodableError

MAX_DEPTH: Final = 40
MAX_MESSAGE_BYTES: Final = 4 << 20
MAX_VALUES: Final = 2_000_000
"""The limit for a whole run. It counts values instead of seconds, so that equal runs get equal reports."""
BYTES_PER_VALUE: Final = 64  # This many bytes of raw data cost as much of the budget as one value.


class Decoded(NamedTuple):
    """For example `Decoded("Raft.Vote#3 reply", {"Granted": False})`. The number pairs a request with its response."""

    name: str
    fields: dict[str, Any]


class Decoder(Protocol):
    """Decodes one direction of a connection, from its first byte."""

    @property
    def is_within_message(self) -> bool:
        """Whether the data so far ends with an incomplete message."""

    def feed(self, data: bytes) -> Iterator[Decoded]:
        """Yield the messages that the data completes. Raises ValueError for malformed data and at a limit."""


class Budget:
    """Bounds the time and memory of all decoders of a run."""

    def __init__(self, values: int = MAX_VALUES) -> None:
        self.remaining = values

    def spend(self, values: int = 1, *, depth: int = 0) -> None:
        self.remaining -= values
        if self.remaining < 0 or depth > MAX_DEPTH:
            raise UndecodableError("too many or too deeply nested values")

    def spend_bytes(self, size: int) -> None:
        if size > MAX_MESSAGE_BYTES:
            raise UndecodableError("the message is too large")
        self.spend(size // BYTES_PER_VALUE)
