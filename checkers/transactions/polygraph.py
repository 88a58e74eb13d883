"""Searches for an order of the writes to registers with which the dependency graph has no cycle.

Of two writers of a key one comes first, and the readers of its value come before the other writer too. A graph with
such choices is a polygraph, and deciding it is NP-complete (Papadimitriou, "The serializability of concurrent database
updates", 1979). Real histories are easy because commits are close to the order of their answers.

The search keeps all nodes in a topological order, and chooses only where this order contradicts a read. When both
orders of two writers close a cycle, it reverses the latest guess behind these cycles and keeps all unrelated guesses
(dynamic backtracking, Ginsberg 1993).

An open read is wrong if the last writer before it does not explain it. Then the read moves before that writer, or a
writer that explains it moves between the two. Each of these moves is a guess of a single edge.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import count, pairwise
from typing import Final, NamedTuple

from splitbrain.histories.transactions.open_reads import INITIAL

from .limits import TooLongError
from .precedence import Graph, add_time, successors
from .registers import Registers, WriteOrder
from .topological_order import TopologicalOrder

EDGE: Final = -1
"""In place of the key of a write order, it says that the two others are nodes with a single edge."""
NEAR: Final = 4
"""How many writers on each side of an open read are tried before all others."""


def contradiction(registers: Registers, graph: Graph, steps: int, spent: Callable[[], bool]) -> list[list[int]]:
    """Paths of transactions that together rule out every order of writes; none if there is an order.

    The graph has the certain edges, and no cycle. Raises TooLongError after this number of steps, or once `spent()`.
    """
    search = _Search(registers, graph)
    while search.changed:
        for wrong in search.unsettled():
            if search.order.steps > steps or spent():
                raise TooLongError
            proof = search.explain(wrong) if isinstance(wrong, _Unexplained) else search.settle(wrong)
            if proof is not None:
                return [search.transactions(each.path) for each in proof.parts()]
    return []


@dataclass(eq=False)
class _Proof:
    """Why an order of writes holds: a `path` in the graph and the proofs of its edges, assuming these `guesses`."""

    guesses: frozenset[int]
    path: list[int] = field(default_factory=list)
    causes: "list[_Proof]" = field(default_factory=list)

    def parts(self) -> "list[_Proof]":
        parts, seen = [self], {self}
        for part in parts:  # which grows
            parts += [each for each in dict.fromkeys(part.causes) if each not in seen]
            seen.update(part.causes)
        return parts


class _Unexplained(NamedTuple):
    """An open read that comes just after a `writer` which is none of its `writers`. Some of these are `near` to it."""

    key: int
    reader: int
    writer: int
    writers: Collection[int]
    near: Sequence[int]


class _Search:
    def __init__(self, registers: Registers, graph: Graph) -> None:
        self.registers, self.graph, self.commit = registers, graph, graph.commit
        after = successors(graph)
        if graph.call:
            add_time(graph, after)
        self.order = TopologicalOrder(after, (t + self.commit for t in registers.by_time))
        self.changed = set(registers.writers)
        """The keys whose readers or writers have moved since they were checked."""
        self.chosen: dict[WriteOrder, tuple[_Proof, list[tuple[int, int]]]] = {}
        self.proofs: dict[tuple[int, int], list[_Proof]] = defaultdict(list)
        """For each edge that is not certain, the proofs of the write orders that added it."""
        self.dependents: dict[int, list[WriteOrder]] = {}
        """For each guess, its own write order and then the ones that follow from it."""
        self.numbers = count()

    def unsettled(self) -> "list[WriteOrder | _Unexplained]":
        """Successive writers of a key whose edges point backwards, and wrong open reads, the earliest first."""
        place, commit = self.order.place, self.commit
        found: list[WriteOrder | _Unexplained] = []
        for k in sorted(self.changed):
            writers = sorted(self.registers.writers.get(k, ()), key=lambda t: place[t + commit])
            self.order.steps += len(writers)
            found += [(k, a, b) for a, b in pairwise(writers) if self._distance((k, a, b)) >= 0]
            if k in self.registers.open:
                found += self._unexplained(k, writers)
        self.changed = {each[0] for each in found}
        return sorted(found, key=lambda each: place[each[1] + commit])

    def settle(self, order: WriteOrder) -> _Proof | None:
        """Choose this order of two writes or its reverse. Returns a proof if no order of all writes is left."""
        order = min(order, _reversed(order), key=self._distance)
        if self._distance(order) < 0:
            return None
        return self._backtrack(self._guess(order)[1])

    def explain(self, read: _Unexplained) -> _Proof | None:
        """Make one move that may explain an open read. Returns a proof if no order of all writes is left."""
        conflicts: list[_Proof] = []
        guesses: set[int] = set()
        for writers in (read.near, self._in_time(read)):
            if (moves := self._moves(read, writers)) is None:
                return None
            for move in sorted(moves, key=self._distance):
                guess, conflict = self._guess(move)
                if conflict is None:
                    return None
                del self.dependents[guess]
                conflicts.append(conflict)
                guesses |= conflict.guesses - {guess}
        return self._backtrack(_Proof(frozenset(guesses), [read.reader], conflicts))

    def _unexplained(self, k: int, writers: Sequence[int]) -> Iterator[_Unexplained]:
        """The wrong open reads of a key with this order of writers."""
        place = self.order.place
        commits = [(place[t + self.commit], t + self.commit) for t in writers]  # numbers of nodes break ties
        for reader, fitting in self.registers.open[k]:
            at = bisect_left(commits, (place[reader], reader))
            if (last := writers[at - 1] if at else INITIAL) not in fitting:
                near = [t for t in writers[max(0, at - NEAR) : at + NEAR] if t in fitting]
                yield _Unexplained(k, reader, last, fitting, near)

    def _in_time(self, read: _Unexplained) -> Iterator[int]:
        """The other writers that would explain the read, without those that real time rules out."""
        precedes = self.registers.given.precedes
        for t in read.writers:
            is_timed = self.graph.call and INITIAL not in (t, read.writer)
            if t not in read.near and not (is_timed and (precedes(t, read.writer) or precedes(read.reader, t))):
                yield t

    def _moves(self, read: _Unexplained, writers: Iterable[int]) -> list[WriteOrder] | None:
        """Edges of which one must hold if one of these writers explains the read; None if the order has changed so."""
        place, reader, last = self.order.place, read.reader, read.writer + self.commit

        def before(a: int, b: int) -> bool:
            return (place[a], a) < (place[b], b)

        if read.writer != INITIAL and before(reader, last):
            return None
        moves = [] if read.writer == INITIAL else [(EDGE, reader, last)]
        for node in (t + self.commit for t in writers if t not in (INITIAL, reader)):
            if before(reader, node):
                moves.append((EDGE, node, reader))
            elif read.writer != INITIAL and before(node, last):
                moves.append((EDGE, last, node))
            else:
                return None
        return moves

    def _guess(self, order: WriteOrder) -> tuple[int, _Proof | None]:
        """The number of a new guess, and the proof of its conflict if it has one."""
        guess = next(self.numbers)
        self.dependents[guess] = []
        return guess, self._choose(order, _Proof(frozenset((guess,))))

    def _backtrack(self, conflict: _Proof | None) -> _Proof | None:
        """Reverse guesses until the conflict is gone, or rests on none."""
        while conflict is not None and conflict.guesses:
            latest = max(conflict.guesses)
            dependents = self.dependents.pop(latest)
            for each in dependents:
                if each in self.chosen and latest in self.chosen[each][0].guesses:
                    self._retract(each)
            conflict = self._choose(_reversed(dependents[0]), _Proof(conflict.guesses - {latest}, causes=[conflict]))
        return conflict

    def transactions(self, nodes: list[int]) -> list[int]:
        return [t for t in map(self.graph.transaction, nodes) if t >= 0]

    def _edges(self, order: WriteOrder) -> Iterator[tuple[int, int]]:
        return iter([order[1:]]) if order[0] == EDGE else self.registers.edges(order, self.commit)

    def _distance(self, order: WriteOrder) -> int:
        """How far the worst edge of a write order points backwards; negative if all point forwards."""
        place, (k, first, second) = self.order.place, order
        if k == EDGE:
            return place[first] - place[second]
        worst, committed = place[first + self.commit] - place[second], place[second + self.commit]
        for reader in self.registers.readers.get((k, first), ()):
            if place[reader] - committed > worst and reader != second:
                worst = place[reader] - committed
        return worst

    def _choose(self, order: WriteOrder, proof: _Proof) -> _Proof | None:
        """Add the edges of a write order. If one would close a cycle, stop and return the proof of this conflict."""
        added: list[tuple[int, int]] = []
        proof.path = [*order[1:]]
        self.chosen[order] = proof, added
        for guess in proof.guesses:
            self.dependents[guess].append(order)
        for edge in self._edges(order):
            if edge[1] in self.order.after[edge[0]] and not self.proofs.get(edge):
                continue  # it is certain
            if path := self.order.add(*edge):
                causes = [proof, *(self.proofs[each][0] for each in pairwise(path) if self.proofs.get(each))]
                self._retract(order)
                return _Proof(frozenset().union(*(each.guesses for each in causes)), path, causes)
            added.append(edge)
            self.proofs[edge].append(proof)
            for t in self.transactions(self.order.moved):
                self.changed.update(self.registers.keys[t])
        return None

    def _retract(self, order: WriteOrder) -> None:
        proof, edges = self.chosen.pop(order)
        for edge in edges:
            self.order.remove(*edge)
            self.proofs[edge].remove(proof)


def _reversed(order: WriteOrder) -> WriteOrder:
    k, first, second = order
    return k, second, first
