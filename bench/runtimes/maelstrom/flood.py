"""Ends a simulated run whose messages multiply. Computing takes no virtual time, so nothing else would slow them."""

from collections import Counter, defaultdict
from typing import Final

from splitbrain.errors import BenchError
from splitbrain.support.units import SECOND

EXTRA_MESSAGES_PER_REQUEST: Final = 20
"""The extra messages that a node may send per client request in the same second."""


class FloodLimit:
    """Counts the messages of each node, second by second. Times are nanoseconds."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._window_start = 0
        self._requests = 0
        self._next_requests = 0  # Requests since the window ended. Only a message starts the next one.
        self._types: defaultdict[str, Counter[str]] = defaultdict(Counter)

    def count_request(self, now: int) -> None:
        """Count a client request."""
        if now - self._window_start >= SECOND:
            self._next_requests += 1
        else:
            self._requests += 1

    def count_message(self, node: str, type_: str, now: int) -> None:
        """Count a node's message. Raise BenchError if it exceeds the limit."""
        if now - self._window_start >= SECOND:
            self._window_start = now
            self._requests = self._next_requests
            self._next_requests = 0
            self._types.clear()
        types = self._types[node]
        types[type_] += 1
        if types.total() > self._limit + EXTRA_MESSAGES_PER_REQUEST * self._requests:
            ((most_sent, count),) = types.most_common(1)
            raise BenchError(
                f"{node} floods the network: it has sent {types.total():,} messages within a second, {count:,} of them "
                f"of type {most_sent}. Does it pass on messages that it has seen before? If it needs so many, raise "
                f"the limit with -o flood={10 * self._limit}"
            )
