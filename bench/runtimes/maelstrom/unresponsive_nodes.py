"""Detects nodes that still run but no longer respond, often because one of their threads has crashed."""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from splitbrain.support.units import SECOND

from ..crashes.crash import error_in

MIN_IGNORED_REQUESTS: Final = 2
"""A node counts as unresponsive after this many requests without a response."""


class UnresponsiveNodes:
    """Tracks the requests that each node has received since one of them last got a response, from any node."""

    def __init__(self) -> None:
        self._pending: defaultdict[str, dict[int, int]] = defaultdict(dict)
        """For each node, the arrival time (nanoseconds) of each request, by message ID."""

    def record_request(self, node: str, msg_id: Any, now: int) -> None:
        """Record that a node received a client request."""
        self._pending[node][msg_id] = now

    def record_response(self, msg_id: Any) -> None:
        """Record that a client received the response to this message ID."""
        for requests in self._pending.values():
            if isinstance(msg_id, int) and msg_id in requests:
                requests.clear()

    def warnings(self, logs: dict[str, Path]) -> Iterator[str]:
        """Yield a warning for each unresponsive node, with the last error in its log."""
        for node, requests in sorted(self._pending.items()):
            if len(requests) >= MIN_IGNORED_REQUESTS:
                error = error_in(logs[node])
                since = min(requests.values()) / SECOND
                hint = f": its log shows {error}" if error else ""
                yield f"{node} responded to none of its last {len(requests)} requests, since {since:.3f} s{hint}"
