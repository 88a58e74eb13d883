"""Checks read atomic and causal consistency on lists: a reader must not miss a write of a transaction that it sees.

For example, T1 appends to x and y. If T2 reads T1's element in x but an empty y, the violation is the path (T1, T2).

A transaction *sees* the writers of all elements that it read and, at levels with sessions, the earlier transactions of
its process. Under causal consistency, it also sees everything that those saw. For each reader:

1. List the *suspects*: the writers that it missed, although they precede it in a topological order. It cannot see
   later ones, and an order close to real time leaves few suspects.
2. Search backwards through the transactions that it sees. Reaching a suspect is a violation.

`Transactions` is columnar. The native equivalent of this module is `_native/visibility.hpp`.

    first[t]:last[t]            the steps (reads and appends) of transaction t
    place[step]                 the length read (-1 if unusable), or the appended position from 1 (0 if never read)
    writers[versions[k] + i]    the transaction that appended element i of key k, or negative if unknown
"""

from collections.abc import Sequence

from splitbrain.histories.transactions.columns import LIST, OK, READ, UNORDERED, WRITE, Transactions

from ..time_limit import TooLongError
from .dependencies import Dependencies

MAX_STEPS = 200_000_000
"""The number of list elements to visit before giving up with an unknown verdict."""


class Visibility:
    """The visibility relation between transactions, which is transitive if `closed`."""

    def __init__(
        self,
        transactions: Transactions,
        found: Dependencies,
        order: Sequence[int],
        previous: Sequence[int],
        *,
        closed: bool,
    ) -> None:
        """`order` lists each transaction after the ones that it sees.

        `previous` has each transaction's predecessor in its process, or -1. It is empty if the level ignores sessions.
        """
        self.transactions = transactions
        self.happened = found.happened  # whether each transaction is known to have committed
        self.previous = previous
        self.closed = closed
        self.rank = [-1] * len(transactions)  # each transaction's position in `order`
        for rank, t in enumerate(order):
            self.rank[t] = rank
        self.unread: dict[int, list[int]] = {}  # key -> the writers of elements that no read returned
        for t, (first, last) in enumerate(zip(transactions.first, transactions.last, strict=True)):
            for step in range(first, last):
                if transactions.kind[step] == WRITE and not transactions.place[step] and found.happened[t]:
                    self.unread.setdefault(transactions.key[step], []).append(t)
        self.steps = 0  # search effort (list elements visited), not transaction steps

    def missed(self) -> tuple[int, ...]:
        """Return a path in which each transaction sees the previous one, but the last misses a write of the first.

        The path is empty if there is no violation.
        """
        for t in range(len(self.transactions)):
            if self.transactions.outcome[t] == OK:
                suspects = self._later_writers(t)
                if suspects and (path := self._path(t, suspects)):
                    return path
        return ()

    def _later_writers(self, t: int) -> set[int]:
        """Return the suspects: the transactions that rank before `t`, but appended beyond the length that it read."""
        transactions, rank = self.transactions, self.rank
        suspects = set()
        for step in range(transactions.first[t], transactions.last[t]):
            k, read_version = transactions.key[step], transactions.place[step]
            if transactions.kind[step] != READ or read_version < 0 or transactions.ordered[k] == UNORDERED:
                continue
            for version in range(transactions.versions[k] + read_version, transactions.versions[k + 1]):
                writer = transactions.writers[version]
                if writer >= 0 and self.happened[writer] and writer != t:
                    if rank[writer] > rank[t]:
                        break
                    suspects.add(writer)
            suspects.update(writer for writer in self.unread.get(k, ()) if rank[writer] < rank[t])
        return suspects

    def _path(self, t: int, suspects: set[int]) -> tuple[int, ...]:
        """Return the visibility path from a suspect to `t`, or () if `t` sees no suspect."""
        min_rank = min(self.rank[suspect] for suspect in suspects)
        seen_by = {t: t}  # Breadth-first search from `t`: transaction -> the one that sees it.
        layer = [t]
        while layer:
            reached = []
            for node in layer:
                for other in self._directly_visible(node, min_rank):
                    if other in seen_by:
                        continue
                    seen_by[other] = node
                    if other in suspects:
                        path = [other]
                        while path[-1] != t:
                            path.append(seen_by[path[-1]])
                        return tuple(path)
                    reached.append(other)
            layer = reached if self.closed else []
        return ()

    def _directly_visible(self, t: int, min_rank: int) -> list[int]:
        """Return the transactions that `t` sees directly and whose rank is at least `min_rank`."""
        transactions, rank = self.transactions, self.rank
        visible = []
        before = self.previous[t] if self.previous else -1
        while before >= 0 and rank[before] >= min_rank:
            visible.append(before)
            before = -1 if self.closed else self.previous[before]  # If closed, the search reaches the rest.
        acknowledged_steps = range(transactions.first[t], transactions.last[t]) if transactions.outcome[t] == OK else ()
        for step in acknowledged_steps:
            k, read_version = transactions.key[step], transactions.place[step]
            if transactions.kind[step] != READ or read_version <= 0:
                continue
            base = transactions.versions[k]
            newest = base + read_version - 1
            oldest = base if transactions.ordered[k] == LIST else newest
            for version in range(newest, oldest - 1, -1):
                writer = transactions.writers[version]
                self.steps += 1
                if writer >= 0 and self.happened[writer]:
                    if rank[writer] < min_rank:
                        break
                    if writer != t:
                        visible.append(writer)
        if self.steps > MAX_STEPS:
            raise TooLongError
        return visible
