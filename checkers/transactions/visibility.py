"""Decides read atomic and causal consistency on lists: a reader must not miss a write of a transaction that it sees.

A transaction sees the writers of all elements that it read. Under causal consistency it also sees everything that they
saw, and the earlier transactions of its process. Only writers that precede the reader in a topological order can be
seen, and an order close to real time leaves few of them to check.
"""

from collections.abc import Sequence

from splitbrain.histories.transactions.columns import LIST, OK, READ, UNORDERED, WRITE, Transactions

from .dependencies import Dependencies
from .limits import TooLongError

STEPS = 200_000_000
"""How many transactions may be looked at before nobody knows."""


class Visibility:
    """Who sees whom."""

    def __init__(
        self,
        given: Transactions,
        found: Dependencies,
        order: Sequence[int],
        previous: Sequence[int],
        *,
        closed: bool,
    ) -> None:
        """`order` has the transactions that took effect, each after those whom it sees.

        `previous` has the transaction before each in its process, -1 where there is none, and is empty where sessions
        do not matter.
        """
        self.given, self.happened, self.previous, self.closed = given, found.happened, previous, closed
        self.rank = [-1] * len(given)
        for rank, t in enumerate(order):
            self.rank[t] = rank
        self.unread: dict[int, list[int]] = {}
        for t, (first, last) in enumerate(zip(given.first, given.last, strict=True)):
            for step in range(first, last):
                if given.kind[step] == WRITE and not given.place[step] and found.happened[t]:
                    self.unread.setdefault(given.key[step], []).append(t)
        self.steps = 0

    def missed(self) -> tuple[int, ...]:
        """Transactions of which each sees the one before, while the last misses a write of the first.

        None if all is well.
        """
        for t in range(len(self.given)):
            if self.given.outcome[t] == OK:
                suspects = self._later_writers(t)
                if suspects and (path := self._path(t, suspects)):
                    return path
        return ()

    def _later_writers(self, t: int) -> set[int]:
        """Who wrote later versions of what t has read, and yet is before it in the order."""
        given, rank = self.given, self.rank
        found = set()
        for step in range(given.first[t], given.last[t]):
            k, at = given.key[step], given.place[step]
            if given.kind[step] != READ or at < 0 or given.ordered[k] == UNORDERED:
                continue
            for version in range(given.versions[k] + at, given.versions[k + 1]):
                writer = given.writers[version]
                if writer >= 0 and self.happened[writer] and writer != t:
                    if rank[writer] > rank[t]:
                        break
                    found.add(writer)
            found.update(writer for writer in self.unread.get(k, ()) if rank[writer] < rank[t])
        return found

    def _path(self, t: int, suspects: set[int]) -> tuple[int, ...]:
        """The way from one of the suspects to t, if t sees one."""
        least = min(self.rank[suspect] for suspect in suspects)
        following = {t: t}
        layer = [t]
        while layer:
            reached = []
            for node in layer:
                for other in self._seen(node, least):
                    if other in following:
                        continue
                    following[other] = node
                    if other in suspects:
                        path = [other]
                        while path[-1] != t:
                            path.append(following[path[-1]])
                        return tuple(path)
                    reached.append(other)
            layer = reached if self.closed else []
        return ()

    def _seen(self, t: int, least: int) -> list[int]:
        """Whom t sees itself, as far as they are not before that place in the order."""
        given, rank = self.given, self.rank
        found = []
        before = self.previous[t] if self.previous else -1
        while before >= 0 and rank[before] >= least:
            found.append(before)
            before = -1 if self.closed else self.previous[before]
        acknowledged_steps = range(given.first[t], given.last[t]) if given.outcome[t] == OK else ()
        for step in acknowledged_steps:
            k, at = given.key[step], given.place[step]
            if given.kind[step] != READ or at <= 0:
                continue
            base = given.versions[k]
            for version in range(base + at - 1, base - 1 if given.ordered[k] == LIST else base + at - 2, -1):
                writer = given.writers[version]
                self.steps += 1
                if writer >= 0 and self.happened[writer]:
                    if rank[writer] < least:
                        break
                    if writer != t:
                        found.append(writer)
        if self.steps > STEPS:
            raise TooLongError
        return found
