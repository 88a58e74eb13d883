"""Finds the handlers that write more than once, so that a kill can fall between two of their writes."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise

from ..nodes.host import Host

MOST_NAMED = 4
"""The number of kinds of writes that the name of a sequence lists."""


class WriteWatch:
    """Names and counts the sequences of writes of handlers, from now on.

    One handler may do common and rare things, as one that appends and sometimes compacts. So the name of a sequence,
    such as `put snapshot, delete log/#`, tells what is rare better than the name of its handler.
    `describe` gives the kind of one write, from its key and its value.
    """

    def __init__(self, hosts: Iterable[Host], describe: Callable[[str, object], str]) -> None:
        self._last = {host.name: host.disk.writes for host in hosts}
        self._seen = Counter[str]()
        self._describe = describe

    def written(self, host: Host) -> "Writes | None":
        """The writes of the handler that has just ended, None if there are fewer than two."""
        disk = host.disk
        last, self._last[host.name] = self._last[host.name], disk.writes
        if disk.writes - last < 2:
            return None
        kinds = [self._describe(key, value) for key, value in disk.changes_after(last)]
        if len(kinds) < 2:
            return None
        name = ", ".join(list(dict.fromkeys(kinds))[:MOST_NAMED])
        self._seen[name] += 1
        return Writes(host, name, kinds, self._seen[name])


class Writes:
    """The writes of one handler. Sequences with this `name` came `seen` times so far, at all servers together."""

    def __init__(self, host: Host, name: str, kinds: Sequence[str], seen: int) -> None:
        self.host = host
        self.name = name
        self.seen = seen
        self._kinds = kinds

    def lost(self, draw: Callable[[int], float]) -> int:
        """The number of the last writes that a kill loses: at least one, and not all.

        Half of the kills fall between writes of two kinds, which a long row of equal writes would make unlikely.
        """
        places: Sequence[int] = [place for place, (one, two) in enumerate(pairwise(self._kinds), 1) if one != two]
        if not places or draw(0) < 0.5:
            places = range(1, len(self._kinds))
        return len(self._kinds) - places[int(draw(1) * len(places))]
