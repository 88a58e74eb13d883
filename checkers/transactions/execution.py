"""Runs transactions on registers again, each as soon as it finds what it has read: if all can run, there is an order.

A write waits until everybody has read what it replaces. Of several that could be next, the first in a given order is.
If that was the wrong one, some transactions end up waiting for each other. Then one write that came too early is
undone, with all that followed, and comes after the other one.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from heapq import heappop, heappush
from typing import Final

from msgspec import Struct

from .graphs import Graph, add_time, successors

UNDONE: Final = 20
"""How often each step may be undone, on average, before the search ends."""


class Accesses(Struct, frozen=True):
    """What transactions did with registers.

    `reads` has the writer of what each found in each key, -1 for what was there at first; `writes` the keys that each
    wrote.
    """

    reads: Mapping[int, Mapping[int, int]]
    writes: Mapping[int, Sequence[int]]


class Execution:
    """Transactions of a graph that are run again.

    If it is `split`, they read when they start and write when they commit, and nobody else writes their keys between.
    """

    def __init__(self, graph: Graph, rank: Sequence[int], accesses: Accesses) -> None:
        self.graph, self.rank = graph, rank
        self.reads, self.writes = accesses.reads, accesses.writes
        self.after = successors(graph)
        if graph.call:
            add_time(graph, self.after)
        self.before: list[list[int]] = [[] for _ in self.after]
        for node, others in enumerate(self.after):
            for other in others:
                self.before[other].append(node)
        self.waits = [len(others) for others in self.before]
        self.current: dict[int, int] = defaultdict(lambda: -1)
        """Who wrote what each key holds."""
        self.readers: dict[tuple[int, int], set[int]] = defaultdict(set)
        """Who is still to read a version, by key and writer."""
        for t, found in accesses.reads.items():
            for version in found.items():
                self.readers[version].add(t)
        self.owner: dict[int, int] = {}
        """Who has started and is to write a key."""
        self.place = [-1] * len(self.after)
        """When each node was run."""
        self.done: list[tuple[int, dict[int, int]]] = []
        """The nodes that were run, with who had written the keys before."""
        self.ready: list[tuple[int, int]] = []
        self.parked: dict[int, list[int]] = {}
        """For each node that has to be run first, those that wait for it."""
        self.later: set[tuple[int, int]] = set()
        """Pairs of transactions that were found to write in this order."""

    def run(self) -> bool:
        """Whether all transactions ran."""
        undone = 0
        for node, waits in enumerate(self.waits):
            if not waits:
                self._push(node)
        while len(self.done) < len(self.after):
            if self.ready:
                _, node = heappop(self.ready)
                if self.place[node] >= 0 or self.waits[node]:
                    continue  # it was undone since
                obstacle = self._obstacle(node)
                if obstacle is None:
                    self._take(node)
                else:
                    self.parked.setdefault(obstacle[0], []).append(node)
                continue
            swap = self._wrong_order()
            if swap is None or undone > UNDONE * len(self.after):
                return False
            undone += self._undo(*swap)
        return True

    def _push(self, node: int) -> None:
        t = self._transaction(node)
        heappush(self.ready, (self.rank[t] if t >= 0 else -1, node))

    def _transaction(self, node: int) -> int:
        if node < self.graph.transactions:
            return node
        t = node - self.graph.nodes
        return t if self.graph.split and 0 <= t < self.graph.transactions else -1

    def _obstacle(self, node: int) -> tuple[int, int] | None:
        """What has to be run first, and the transaction that is in the way: -1 if it is not."""
        t = self._transaction(node)
        commit = self.graph.nodes if self.graph.split else 0
        for k, writer in self.reads.get(t, {}).items() if node == t else ():
            if self.current[k] != writer:
                return commit + writer, -1
        for k in self.writes.get(t, ()):
            if node == t and commit and k in self.owner:
                return commit + self.owner[k], self.owner[k]
            if node == t + commit:
                others = self.readers[k, self.current[k]]
                if others and others != {t}:
                    return min(others - {t}), self.current[k]
        return None

    def _take(self, node: int) -> None:
        t = self._transaction(node)
        replaced: dict[int, int] = {}
        if node == t:
            for version in self.reads.get(t, {}).items():
                self.readers[version].discard(t)
        for k in self.writes.get(t, ()):
            if node == t and self.graph.split:
                self.owner[k] = t
                continue
            replaced[k] = self.current[k]
            self.current[k] = t
            self.owner.pop(k, None)
        self.place[node] = len(self.done)
        self.done.append((node, replaced))
        for other in self.after[node]:
            self.waits[other] -= 1
            if not self.waits[other]:
                self._push(other)
        for other in self.parked.pop(node, ()):
            self._push(other)

    def _wrong_order(self) -> tuple[int, int] | None:
        """Two transactions, of which the first waits for the second in a cycle, and should have come before it."""
        parked = (node for group in self.parked.values() for node in group if self.place[node] < 0)
        node = min(parked, key=lambda each: (self.rank[self._transaction(each)], each), default=-1)
        seen: dict[int, int] = {}
        way: list[tuple[int, int]] = []
        while node >= 0 and node not in seen:
            seen[node] = len(way)
            if self.waits[node]:
                way.append((node, -1))
                node = next(other for other in self.before[node] if self.place[other] < 0)
                continue
            obstacle = self._obstacle(node)
            if obstacle is None:
                return None
            way.append((node, obstacle[1]))
            node = obstacle[0]
        pairs = [(self._transaction(each), early) for each, early in way[seen.get(node, 0) :] if early >= 0]
        pairs = [(t, early) for t, early in pairs if (early, t) not in self.later and (t, early) not in self.later]
        return max(pairs, key=lambda pair: (self.place[pair[1]], pair), default=None)

    def _undo(self, t: int, early: int) -> int:
        """Undo all from a transaction on, which has to come after t; how many steps that were."""
        begin = self.place[early]
        steps = len(self.done) - begin
        while len(self.done) > begin:
            self._take_back(*self.done.pop())
        self.later.add((t, early))
        source = t + (self.graph.nodes if self.graph.split else 0)
        self.after[source].append(early)
        self.before[early].append(source)
        self.waits[early] += 1
        for group in self.parked.values():
            for node in group:
                self._push(node)
        self.parked.clear()
        return steps

    def _take_back(self, node: int, replaced: Mapping[int, int]) -> None:
        t = self._transaction(node)
        self.place[node] = -1
        if node == t:
            for version in self.reads.get(t, {}).items():
                self.readers[version].add(t)
        if self.graph.split:
            for k in self.writes.get(t, ()):
                if node == t:
                    self.owner.pop(k, None)
                else:
                    self.owner[k] = t
        self.current.update(replaced)
        for other in self.after[node]:
            self.waits[other] += 1
        self._push(node)


def accesses(reads: Iterator[tuple[int, int, int]], writers: Mapping[int, Sequence[int]]) -> Accesses:
    """Reads (transaction, key, writer) and the writers of each key, by transaction."""
    found: dict[int, dict[int, int]] = defaultdict(dict)
    for t, k, writer in reads:
        found[t][k] = writer
    written: dict[int, list[int]] = defaultdict(list)
    for k, own in writers.items():
        for t in own:
            written[t].append(k)
    return Accesses(dict(found), dict(written))
