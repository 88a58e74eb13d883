"""Searches for an order of register writes that keeps the dependency graph acyclic.

A history does not show in which order a register was written. Suppose that A and B write x, and R reads A's value.
Either A wrote first, which adds the edges A → B and R → B, or B did, which adds B → A. If R also read B's value of y,
the edge B → R rules out the first choice. A graph with such choices is a *polygraph*. Deciding it is NP-complete
(Papadimitriou, "The serializability of concurrent database updates", 1979), but real histories are easy, because commit
order is close to response order.

1. Sort the graph topologically, close to response order.
2. Find the places where this order contradicts a read. If there are none, the search has succeeded.
3. At each, guess the order of the two writes and add its edges, which updates the topological order.
4. If that closes a cycle, reverse the latest guess behind the cycle, and keep all unrelated guesses (dynamic
   backtracking, Ginsberg 1993). A cycle that needs no guess proves a violation. Otherwise return to step 2.

An *open read* is one that several writes, its *rivals*, could explain. If the last writer before it is not a rival,
step 3 guesses a single edge, which moves the read before that writer or a rival between the two.

A `WriteOrder` (k, a, b) says that transaction a wrote key k before b. Transaction t starts at node t and commits at
node `t + commit`; the offset is 0 except under snapshot isolation. `graph.call` is empty if the level ignores real
time.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import count, pairwise
from typing import Final, NamedTuple

from splitbrain.histories.transactions.open_reads import INITIAL
from splitbrain.support.time_limit import OutOfTimeError, count_steps, in_time

from .precedence import Graph, add_time, successors
from .registers import Registers, WriteOrder
from .topological_order import TopologicalOrder

EDGE: Final = -1
"""A pseudo-key: the `WriteOrder` (EDGE, a, b) is a single edge from node a to node b."""
NEARBY_WRITERS: Final = 4
"""How many writers on each side of an open read are tried before all others."""


def contradiction(registers: Registers, graph: Graph, steps: int, spent: Callable[[], bool]) -> list[list[int]]:
    """Return transaction paths that together rule out every write order, or [] if an order exists.

    `graph` has the certain edges, and must be acyclic. Raise OutOfTimeError after `steps` steps, or once `spent()`.
    """
    search = _Search(registers, graph)
    while search.changed:
        for conflict in search.conflicts():
            if search.order.steps > steps or spent():
                raise OutOfTimeError
            proof = search.explain(conflict) if isinstance(conflict, _Unexplained) else search.order_writes(conflict)
            if proof is not None:
                return [search.transactions(each.path) for each in proof.parts()]
    return []


@dataclass(eq=False)
class _Proof:
    """Why an order of writes holds: a `path` in the graph and the proofs of its edges, assuming these `guesses`."""

    guesses: frozenset[int]
    path: list[int] = field(default_factory=list)
    premises: list[_Proof] = field(default_factory=list)

    def parts(self) -> list[_Proof]:
        """Return this proof and all its direct and indirect premises."""
        parts, seen = [self], {self}
        for part in parts:  # The loop extends the list.
            parts += [each for each in dict.fromkeys(part.premises) if each not in seen]
            seen.update(part.premises)
        return parts


class _Unexplained(NamedTuple):
    """An open read whose last preceding `writer` is not among its possible `writers`. `near` has the closest ones."""

    key: int
    reader: int
    writer: int
    writers: Collection[int]
    near: Sequence[int]


class _Search:
    def __init__(self, registers: Registers, graph: Graph) -> None:
        self.registers = registers
        self.graph = graph
        self.commit = graph.commit
        successor_lists = successors(graph)
        if graph.call:
            add_time(graph, successor_lists)
        self.order = TopologicalOrder(successor_lists, (t + self.commit for t in registers.by_time))
        self.changed = set(registers.writers)
        """The keys whose readers or writers have moved since they were checked."""
        # The write orders in force, each with its proof and the edges that it added.
        self.chosen: dict[WriteOrder, tuple[_Proof, list[tuple[int, int]]]] = {}
        self.proofs: dict[tuple[int, int], list[_Proof]] = defaultdict(list)
        """For each edge that is not certain, the proofs of the write orders that added it."""
        self.dependents: dict[int, list[WriteOrder]] = {}
        """For each guess, its own write order and then the ones that follow from it."""
        self.guess_numbers = count()

    def conflicts(self) -> list[WriteOrder | _Unexplained]:
        """Return consecutive writers whose edges point backwards, and unexplained open reads, earliest first."""
        position, commit = self.order.position, self.commit
        conflicts: list[WriteOrder | _Unexplained] = []
        for k in sorted(self.changed):
            writers = sorted(self.registers.writers.get(k, ()), key=lambda t: position[t + commit])
            self.order.steps += len(writers)
            count_steps(len(writers))
            conflicts += [(k, a, b) for a, b in pairwise(writers) if self._distance((k, a, b)) >= 0]
            if k in self.registers.open:
                conflicts += self._unexplained(k, writers)
        # Both kinds of conflict begin with (key, transaction).
        self.changed = {conflict[0] for conflict in conflicts}
        return sorted(conflicts, key=lambda each: position[each[1] + commit])

    def order_writes(self, order: WriteOrder) -> _Proof | None:
        """Choose this order of two writes or its reverse. Returns a proof if no order of all writes is left."""
        # Prefer the direction that is closer to the current topological order. If it already fits, guess nothing.
        order = min(order, _reversed(order), key=self._distance)
        if self._distance(order) < 0:
            return None
        _, conflict = self._guess(order)
        return self._backtrack(conflict)

    def explain(self, read: _Unexplained) -> _Proof | None:
        """Make one move that may explain an open read. Returns a proof if no order of all writes is left."""
        conflicts: list[_Proof] = []
        guesses: set[int] = set()
        for writers in (read.near, self._distant_rivals(read)):
            if (moves := self._moves(read, writers)) is None:
                return None
            for move in sorted(moves, key=self._distance):
                guess, conflict = self._guess(move)
                if conflict is None:
                    return None
                del self.dependents[guess]
                conflicts.append(conflict)
                guesses |= conflict.guesses - {guess}
        # Every move closes a cycle, so one of the earlier guesses behind these cycles must be wrong.
        return self._backtrack(_Proof(frozenset(guesses), [read.reader], conflicts))

    def _unexplained(self, k: int, writers: Sequence[int]) -> Iterator[_Unexplained]:
        """Yield the open reads of a key that this order of writers does not explain."""
        position = self.order.position
        commits = [(position[t + self.commit], t + self.commit) for t in writers]  # Node numbers break ties.
        for reader, rivals in in_time(self.registers.open[k]):
            index = bisect_left(commits, (position[reader], reader))
            if (last := writers[index - 1] if index else INITIAL) not in rivals:
                near = [t for t in writers[max(0, index - NEARBY_WRITERS) : index + NEARBY_WRITERS] if t in rivals]
                yield _Unexplained(k, reader, last, rivals, near)

    def _distant_rivals(self, read: _Unexplained) -> Iterator[int]:
        """Yield the other writers that would explain the read, unless real time rules them out."""
        precedes = self.registers.transactions.precedes
        for t in in_time(read.writers):
            is_timed = self.graph.call and INITIAL not in (t, read.writer)
            if t not in read.near and not (is_timed and (precedes(t, read.writer) or precedes(read.reader, t))):
                yield t

    def _moves(self, read: _Unexplained, rivals: Iterable[int]) -> list[WriteOrder] | None:
        """Return the alternative edges that could explain the read, or None if the order has changed in its favor."""
        position = self.order.position
        reader = read.reader
        last_commit = read.writer + self.commit

        def before(a: int, b: int) -> bool:
            return (position[a], a) < (position[b], b)

        if read.writer != INITIAL and before(reader, last_commit):
            return None
        # Move the reader before the last writer, a later rival before the reader, or an earlier rival after the last
        # writer. A rival that is already between the two needs no move.
        moves = [] if read.writer == INITIAL else [(EDGE, reader, last_commit)]
        commits = (t + self.commit for t in rivals if t not in (INITIAL, reader))
        for rival_commit in commits:
            if before(reader, rival_commit):
                moves.append((EDGE, rival_commit, reader))
            elif read.writer != INITIAL and before(rival_commit, last_commit):
                moves.append((EDGE, last_commit, rival_commit))
            else:
                return None
        return moves

    def _guess(self, write_order: WriteOrder) -> tuple[int, _Proof | None]:
        """Make a guess. Return its number, and the proof of its conflict if it closes a cycle."""
        guess = next(self.guess_numbers)
        self.dependents[guess] = []
        return guess, self._choose(write_order, _Proof(frozenset((guess,))))

    def _backtrack(self, conflict: _Proof | None) -> _Proof | None:
        """Reverse guesses until the conflict is resolved. Return a conflict that depends on no guess, or None."""
        while conflict is not None and conflict.guesses:
            latest = max(conflict.guesses)
            dependents = self.dependents.pop(latest)
            for each in dependents:
                if each in self.chosen and latest in self.chosen[each][0].guesses:
                    self._retract(each)
            # The reverse order is not a new guess: it follows from the conflict's remaining guesses.
            conflict = self._choose(_reversed(dependents[0]), _Proof(conflict.guesses - {latest}, premises=[conflict]))
        return conflict

    def transactions(self, nodes: list[int]) -> list[int]:
        return [t for t in map(self.graph.transaction, nodes) if t >= 0]

    def _edges(self, order: WriteOrder) -> Iterator[tuple[int, int]]:
        return iter([order[1:]]) if order[0] == EDGE else self.registers.edges(order, self.commit)

    def _distance(self, write_order: WriteOrder) -> int:
        """How far the worst edge of a write order points backwards; negative if all point forwards."""
        position = self.order.position
        k, first, second = write_order
        if k == EDGE:
            return position[first] - position[second]
        worst = position[first + self.commit] - position[second]
        second_commit = position[second + self.commit]
        for reader in self.registers.readers.get((k, first), ()):
            if position[reader] - second_commit > worst and reader != second:
                worst = position[reader] - second_commit
        return worst

    def _choose(self, write_order: WriteOrder, proof: _Proof) -> _Proof | None:
        """Add the edges of a write order. If one would close a cycle, stop and return the proof of this conflict."""
        count_steps(1)
        added: list[tuple[int, int]] = []
        proof.path = [*write_order[1:]]
        self.chosen[write_order] = proof, added
        for guess in proof.guesses:
            self.dependents[guess].append(write_order)
        for edge in self._edges(write_order):
            if edge[1] in self.order.after[edge[0]] and not self.proofs.get(edge):
                continue  # The graph had this edge from the start.
            if path := self.order.add(*edge):
                premises = [proof, *(self.proofs[each][0] for each in pairwise(path) if self.proofs.get(each))]
                self._retract(write_order)
                return _Proof(frozenset().union(*(premise.guesses for premise in premises)), path, premises)
            added.append(edge)
            self.proofs[edge].append(proof)
            for t in self.transactions(self.order.moved):
                self.changed.update(self.registers.keys[t])
        return None

    def _retract(self, write_order: WriteOrder) -> None:
        proof, edges = self.chosen.pop(write_order)
        for edge in edges:
            self.order.remove(*edge)
            self.proofs[edge].remove(proof)


def _reversed(order: WriteOrder) -> WriteOrder:
    k, first, second = order
    return k, second, first
