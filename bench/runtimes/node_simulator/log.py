"""A run's event log: a rolling hash for comparing runs and, optionally, the events themselves."""

import hashlib
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any, Final

import msgspec

from splitbrain.errors import ContractError
from splitbrain.reports.events.files import compressed, rows_in
from splitbrain.reports.trace.steps import MAX_UNCOMPRESSED_EVENTS
from splitbrain.systems.codec import tag
from splitbrain.systems.node import Message

from .records import Record, readable

CHUNK_EVENTS: Final = 1024


class EventLog:
    """An append-only log. The owner appends to `pending`, and calls `flush` when that has `CHUNK_EVENTS` events.

    With `retain`, events are stored as objects. Beyond `max_objects`, all are stored as compressed lines.
    """

    def __init__(self, retain: bool, max_objects: float = MAX_UNCOMPRESSED_EVENTS) -> None:
        self.pending: list[Record] = []
        self._retain = retain
        self._max_objects = max_objects
        self._retained: list[Record] = []
        self._compressed: list[bytes] = []
        self._count = 0
        self._hash = hashlib.blake2b(digest_size=16)
        self._digest = -1, ""
        """The cached result of `hexdigest`: (event count, digest)."""
        self._encode = msgspec.msgpack.Encoder().encode

    def flush(self) -> None:
        """Hash the pending events, and store them if `retain` is set."""
        self._hash.update(self._encode_pending())
        self._count += len(self.pending)
        if self._retain:
            self._retained += self.pending
        self.pending.clear()
        if self._count > self._max_objects:  # Compression is slow, and an interrupt must not lose or duplicate events.
            parts = [
                self._retained[first : first + CHUNK_EVENTS] for first in range(0, len(self._retained), CHUNK_EVENTS)
            ]
            self._compressed += [compressed(readable(part)) for part in parts]
            self._retained.clear()

    def __len__(self) -> int:
        return self._count + len(self.pending)

    def hexdigest(self) -> str:
        """Return the hash of all events so far."""
        if self._digest[0] != len(self):
            whole = self._hash.copy()
            whole.update(self._encode_pending())
            self._digest = len(self), whole.hexdigest()
        return self._digest[1]

    @property
    def retained(self) -> Iterator[Record]:
        """All events as objects. Empty without `retain`, or once they have been compressed."""
        return iter(()) if self._compressed else self._uncompressed()

    @property
    def compressed(self) -> Sequence[bytes]:
        """All events as parts of a gzip file. Empty while they are still retained as objects."""
        return (*self._compressed, compressed(readable(self._uncompressed()))) if self._compressed else ()

    def records(self) -> Iterator[dict[str, Any]]:
        """Return the events as JSON-like records. There are none without `retain`."""
        return chain(chain.from_iterable(map(rows_in, self._compressed)), readable(self._uncompressed()))

    def _uncompressed(self) -> Iterator[Record]:
        return chain(self._retained, self.pending) if self._retain else iter(())

    def _encode_pending(self) -> bytes:
        try:
            return self._encode(self.pending)
        except OverflowError, TypeError, ValueError:
            raise self._encoding_error() from None

    def _encoding_error(self) -> ContractError:
        for time, _, node, src, subject, _ in self.pending:
            try:
                self._encode(subject)
            except (OverflowError, TypeError, ValueError) as error:
                what = tag(type(subject)) if isinstance(subject, Message) else "a value"
                return ContractError(f"{src or node} sent {what} to {node} at {time} ns that has no encoding: {error}")
        raise AssertionError("every event can be encoded by itself")
