"""Finds the handlers that write more than once, so that a kill can fall between two of their writes."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise

from ..nodes.host import Host

MAX_KINDS_IN_NAME = 4
"""The maximum number of write kinds in a sequence's name."""


class WriteWatch:
    """Names and counts the write sequences of handlers.

    One handler may have common and rare paths, such as appending and occasionally compacting. So a sequence name such
    as `put snapshot, delete log/#` identifies rare behaviour better than the handler's name.

    `describe` returns the kind of a write from its key and value.
    """

    def __init__(self, hosts: Iterable[Host], describe: Callable[[str, object], str]) -> None:
        self._last = {host.name: host.disk.writes for host in hosts}
        self._seen = Counter[str]()
        self._describe = describe

    def written(self, host: Host) -> Writes | None:
        """Return the writes of the handler that has just ended, or None if there are fewer than two."""
        disk = host.disk
        last = self._last[host.name]
        latest = self._last[host.name] = disk.writes
        if latest - last < 2:
            return None
        kinds = [self._describe(key, value) for key, value in disk.changes_after(last)]
        if len(kinds) < 2:
            return None
        name = ", ".join(list(dict.fromkeys(kinds))[:MAX_KINDS_IN_NAME])
        self._seen[name] += 1
        return Writes(host, name, kinds, self._seen[name])


class Writes:
    """The writes of one handler. `seen` counts the sequences with this `name` so far, across all servers."""

    def __init__(self, host: Host, name: str, kinds: Sequence[str], seen: int) -> None:
        self.host = host
        self.name = name
        self.seen = seen
        self._kinds = kinds

    def lost(self, draw: Callable[[int], float]) -> int:
        """Choose how many trailing writes a kill loses: at least one, but not all.

        Half of the kills target a boundary between two kinds of writes, which long runs of one kind would make
        unlikely.
        """
        # A cut is the number of writes that survive. For put, put, delete, the only boundary is 2.
        cuts: Sequence[int] = [index for index, (one, two) in enumerate(pairwise(self._kinds), 1) if one != two]
        if not cuts or draw(0) < 0.5:
            cuts = range(1, len(self._kinds))
        return len(self._kinds) - cuts[int(draw(1) * len(cuts))]
