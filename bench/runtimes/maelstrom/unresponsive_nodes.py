"""Detects nodes that still run but no longer respond, often because one of their threads has crashed."""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from splitbrain.support.units import SECOND

from ..crash import error_in

ENOUGH: Final = 2
"""A node counts as unresponsive after this many requests without a response."""


class Silence:
    """Tracks the requests that each node has received since one of them last got a response, from any node."""

    def __init__(self) -> None:
        self._since: defaultdict[str, dict[int, int]] = defaultdict(dict)
        """For each node, the arrival time (nanoseconds) of each request, by message ID."""

    def asked(self, node: str, number: Any, now: int) -> None:
        """Record that a node received a client request."""
        self._since[node][number] = now

    def answered(self, number: Any) -> None:
        """Record that a client received the response to this message ID."""
        for requests in self._since.values():
            if isinstance(number, int) and number in requests:
                requests.clear()

    def sentences(self, logs: dict[str, Path]) -> Iterator[str]:
        """Yield a warning for each unresponsive node, with the last error in its log."""
        for node, requests in sorted(self._since.items()):
            if len(requests) >= ENOUGH:
                error = error_in(logs[node])
                since = min(requests.values()) / SECOND
                hint = f": its log shows {error}" if error else ""
                yield f"{node} responded to none of its last {len(requests)} requests, since {since:.3f} s{hint}"
