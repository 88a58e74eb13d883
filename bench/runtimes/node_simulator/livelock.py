"""Detects livelock: a handler runs so often that virtual time barely advances."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from splitbrain.support.units import MILLISECOND

from .records import Record

MAX_OVERLOADED_CHUNKS: Final = 100
"""This many consecutive overloaded chunks of the event log count as a livelock."""

MAX_FIRINGS_PER_MS: Final = 50
"""The base limit for one timer, averaged over a chunk. The detector adds to it for clients."""

NODE_LIMIT_FACTOR: Final = 10
"""The limit on all events of one node, as a multiple of the limit for one timer."""


MAX_QUEUED_EVENTS: Final = 1_000_000
"""With this many queued events, one overloaded chunk ends the run, because memory would soon run out."""


class LivelockDetector:
    """Checks the event rate of a run, one chunk of the log at a time.

    A client request may involve every server, and each server all others, so the limit grows with their numbers.
    """

    def __init__(self, servers: int, clients: int) -> None:
        self._max_rate = MAX_FIRINGS_PER_MS + 2 * servers * clients
        self._overloaded_chunks = 0

    def culprit(self, chunk: Sequence[Record], waiting: int) -> tuple[Record, str] | None:
        """On livelock, return the busiest handler's last event and a description of its rate. Otherwise, return None.

        `waiting` is the number of queued events.
        """
        elapsed = chunk[-1][0] - chunk[0][0]  # A record is (time, kind, node, sender, subject, send time).
        suspects = self._excessive_events(chunk, elapsed)
        if not suspects:
            self._overloaded_chunks = 0
            return None
        self._overloaded_chunks += 1
        if self._overloaded_chunks < MAX_OVERLOADED_CHUNKS and waiting < MAX_QUEUED_EVENTS:
            return None

        [(handler, count)] = Counter(map(_handler_key, suspects)).most_common(1)
        last = next(record for record in reversed(chunk) if _handler_key(record) == handler)
        rate = f"{count * MILLISECOND // elapsed:,} times a millisecond" if elapsed else "with no time in between"
        return last, rate

    def _excessive_events(self, chunk: Sequence[Record], elapsed: int) -> Sequence[Record]:
        """Return the timer events if one timer exceeds its limit, all events if one node does, and otherwise none."""
        # `count * MILLISECOND > limit` compares rates without dividing by `elapsed`, which may be 0.
        limit = self._max_rate * elapsed
        if len(chunk) * MILLISECOND <= limit:
            return ()
        timer_events = [record for record in chunk if record[1] == "timer"]
        per_timer = Counter(map(_handler_key, timer_events))
        if max(per_timer.values(), default=0) * MILLISECOND > limit:
            return timer_events
        per_node = Counter(node for _, _, node, _, _, _ in chunk)
        return chunk if max(per_node.values()) * MILLISECOND > NODE_LIMIT_FACTOR * limit else ()


def _handler_key(record: Record) -> tuple[str, str, object]:
    """Return a key that identifies the node and handler of an event."""
    _, kind, node, _, subject, _ = record
    return kind, node, subject if isinstance(subject, str) else type(subject)
