"""Finds nodes that still run but no longer answer, often because one of their threads ended with an error."""

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from splitbrain.support.units import SECOND

from ..crash import error_in

ENOUGH: Final = 2
"""After so many requests without an answer a node is silent."""


class Silence:
    """Keeps the requests that a node got since one of its requests was answered last, by whomever."""

    def __init__(self) -> None:
        self._since: defaultdict[str, dict[int, int]] = defaultdict(dict)
        """By node the numbers of the requests, with the time of each (nanoseconds)."""

    def asked(self, node: str, number: Any, now: int) -> None:
        """A node got a request of a client."""
        self._since[node][number] = now

    def answered(self, number: Any) -> None:
        """A client got an answer to the request of that number."""
        for requests in self._since.values():
            if isinstance(number, int) and number in requests:
                requests.clear()

    def sentences(self, logs: dict[str, Path]) -> Iterator[str]:
        """What is to be said of each silent node, with the error that its log has."""
        for node, requests in sorted(self._since.items()):
            if len(requests) >= ENOUGH:
                error = error_in(logs[node])
                since = min(requests.values()) / SECOND
                said = f": its log shows {error}" if error else ""
                yield f"{node} responded to none of its last {len(requests)} requests, since {since:.3f} s{said}"
