"""Executes the `watch` workload (checkers/streams/watches.py) on any database with a change stream."""

import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from queue import Empty, Queue
from typing import Final, Protocol

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Adapter, Refused, Unknown
from ...system import System

FIRST_CHANGE_TIMEOUT_SECONDS: Final = 0.2
"""Seconds for which an operation waits for the first change."""

type Change = tuple[int, str, Value]
"""A revision, a key, and the new value; None for a deletion."""


class Feed(Protocol):
    """A connection to a database with a change stream. Its methods raise as `Connection.invoke` does."""

    def change(self, key: str, value: Value) -> int | None:
        """Write the value, or delete the key for None. Return the revision, or None if there was nothing to delete."""

    def compact(self, revision: int) -> None:
        """Discard the changes before this revision."""

    def changes(self, start: int) -> Iterator[Change | int]:
        """Yield the changes from revision `start` on. If some were discarded, yield the first remaining revision."""

    def close(self) -> None:
        """Close the connection, even while another thread reads from it."""


def with_watches(system: System, adapter: Adapter) -> System:
    """Add the `watch` workload to a system. Existing clusters never run it, because compaction discards data."""
    return replace(system, workloads=(*system.workloads, "watch"), adapters={"watch": adapter})


class Watcher:
    """A client with one connection for writes, and one for the stream that it follows."""

    def __init__(self, connect: Callable[[], Feed]) -> None:
        self._connect = connect
        self._feed = connect()
        self._stream: _Stream | None = None

    def close(self) -> None:
        self._feed.close()
        self._hang_up()

    def invoke(self, op: Invocation) -> Value:
        match op.f, op.input:
            case "put" | "delete", value:
                return self._feed.change(str(op.key), value)
            case "compact", int() as revision:
                self._feed.compact(revision)
                return None
            case "watch", int() as start:  # Always opens a new stream.
                self._hang_up()
                return self._receive(start)
            # Both continue the open stream. "drain" is a final read, after the stream has had time to catch up.
            case "follow" | "drain", int() as start:
                return self._receive(start)
        raise Refused(f"a change stream has no operation {op.f}")

    def _receive(self, start: int) -> tuple[Change, ...] | int:
        try:
            stream = self._stream
            if stream is None or stream.position != start:
                self._hang_up()
                stream = self._stream = _Stream(self._connect(), start)
            return stream.take()
        except (OSError, Refused, Unknown) as error:
            self._hang_up()
            # Reading has no effect, so the outcome is a definite failure.
            raise Refused(f"the stream broke: {error}") from None

    def _hang_up(self) -> None:
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.feed.close()


class _Stream:
    """Reads changes in a background thread. `position` is the next revision to return."""

    def __init__(self, feed: Feed, start: int) -> None:
        self.feed = feed
        self.position = start
        self._received: Queue[Change | int | Exception] = Queue()
        self._end: int | Exception | None = None  # Why the stream ended: a compaction's revision, or an error.
        threading.Thread(target=self._read, args=(start,), daemon=True).start()

    def take(self) -> tuple[Change, ...] | int:
        """Return the changes received so far.

        Once an ended stream is drained, raise its error, or return the first revision that survived compaction.
        """
        changes: list[Change] = []
        with suppress(Empty):
            while self._end is None:
                item = self._received.get(block=not changes, timeout=FIRST_CHANGE_TIMEOUT_SECONDS)
                if isinstance(item, tuple):
                    changes.append(item)
                    self.position = item[0] + 1
                else:
                    self._end = item
        if changes or self._end is None:
            return tuple(changes)
        if isinstance(self._end, Exception):
            raise self._end
        return self._end

    def _read(self, start: int) -> None:
        try:
            for item in self.feed.changes(start):
                self._received.put(item)
            raise Unknown("the server ended it")
        except Exception as error:  # `take` re-raises it in the client's thread.
            self._received.put(error)
