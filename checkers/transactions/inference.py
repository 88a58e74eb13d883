"""Finds a readable proof, a single cycle, for transactions that violate an isolation level under every write order.

The search in polygraph.py identifies only the set of these transactions, the *tangle*. This module infers edges among
them until there is a cycle. For transactions A and B that write the same key:

1. A's write precedes B's if A started before B committed.
2. A's write precedes B's if A committed before a reader of B's value started.
3. A read that several writes could explain (an *open read* and its *rivals*) precedes any other write W of the key, if
   each rival is older than W or too late for the read.

For example, A writes x and y. B reads A's y, and writes x and z. R reads B's z, but A's x. The edge A → B orders the
writes of x by rule 1, so R missed B's write. The new edge R → B closes a cycle with B → R.

Transaction t starts at node t and commits at node `t + commit`; the offset is 0 except under snapshot isolation. A
write order (k, a, b) says that a wrote key k before b. `graph.call` is empty if the level ignores real time.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import pairwise, permutations

from msgspec import Struct

from splitbrain.histories.transactions.open_reads import INITIAL
from splitbrain.support.time_limit import count_steps, in_time

from .anomalies import REALTIME, RW, WW, Reason, last_written, reason_between
from .precedence import Graph, successors
from .registers import Registers, WriteOrder


def inferred_cycle(
    registers: Registers, graph: Graph, tangle: Sequence[int], spent: Callable[[], bool], *, sessions: bool
) -> tuple[Reason, ...]:
    """Return a cycle among the tangle's transactions, or () if the rules do not suffice or time runs out.

    With `sessions`, process order is included.
    """
    inference = _Inference(registers, graph, tangle, sessions=sessions)
    while not spent():
        trees = {node: inference.tree(node) for node in inference.after}
        cycles = [_path(tree, node, node) for node, tree in trees.items() if node in tree]
        if cycles:
            return min(map(inference.reasons, cycles), key=_size)

        # Use rule 2 only if rule 1 gives nothing. Rule 3 adds its edges itself.
        rules = list(inference.by_writers(trees)) or list(inference.by_readers(trees))
        if not inference.by_open_reads(trees) and not rules:
            return ()
        for rule in sorted(rules, key=lambda each: len(each.path)):
            inference.apply(rule)
    return ()


class _Rule(Struct, frozen=True):
    """A write order, with the path from its first writer to the second, or to a `reader` of the second."""

    order: WriteOrder
    path: list[int]
    reader: int = -1


class _Miss(Struct, frozen=True):
    """An open read of a key missed a write. Each rival has a path to that writer, or from the reader."""

    key: int
    paths: list[list[int]]
    by_time: list[tuple[int, int]]
    """The real-time precedences that rule out the remaining rivals."""


# `trees[a][b]` is the node before b on a shortest path from a, so `b in trees[a]` means that a reaches b.
type _Trees = dict[int, dict[int, int]]


class _Inference:
    def __init__(self, registers: Registers, graph: Graph, tangle: Sequence[int], *, sessions: bool) -> None:
        self.registers = registers
        self.graph = graph
        self.commit = graph.commit
        self.after: dict[int, dict[int, _Rule | _Miss | None]] = {
            node: {} for t in tangle for node in (t, t + self.commit)
        }
        """The successors of each node, with the rule behind the edge; None for a certain edge."""

        # Copy the known edges within the tangle, and add real-time and process order.
        certain = successors(graph)
        transactions = registers.transactions
        for node, edges in self.after.items():
            for other in certain[node]:
                # Skip over auxiliary nodes, which belong to no transaction.
                ends = certain[other] if graph.transaction(other) < 0 else (other,)
                edges.update(dict.fromkeys(end for end in ends if end in self.after))
        for a, b in in_time(permutations(tangle, 2)):
            if (graph.call and transactions.precedes(a, b)) or (sessions and transactions.in_session(a, b)):
                self.after[a + self.commit][b] = None

        # List the candidates for the rules.
        keys = sorted({k for t in tangle for k in registers.keys[t]})
        writers = {k: [t for t in registers.writers.get(k, ()) if t in self.after] for k in keys}
        self.undecided_orders = dict.fromkeys((k, a, b) for k in keys for a, b in in_time(permutations(writers[k], 2)))
        self.reads = [
            (k, reader, writer, rivals)
            for k in keys
            for reader, rivals in registers.open.get(k, ())
            for writer in (writers[k] if reader in self.after else ())
            if writer != reader and writer not in rivals
        ]
        """(key, open reader, a writer that does not explain the read, the writers that do)."""
        self.explained: dict[tuple[int, int], Reason] = {}

    def tree(self, root: int) -> dict[int, int]:
        """For each node that the root reaches, its predecessor on a shortest path."""
        parents: dict[int, int] = {}
        queue = [root]
        for node in queue:  # The loop extends the queue.
            count_steps(len(self.after[node]))
            new = [other for other in self.after[node] if other not in parents]
            parents.update(dict.fromkeys(new, node))
            queue += new
        return parents

    def by_writers(self, trees: _Trees) -> Iterator[_Rule]:
        """Yield the write orders that follow from rule 1."""
        for k, a, b in in_time(self.undecided_orders):
            if b + self.commit in trees[a]:
                yield _Rule((k, a, b), _path(trees[a], a, b + self.commit))

    def by_readers(self, trees: _Trees) -> Iterator[_Rule]:
        """Yield the write orders that follow from rule 2."""
        for k, a, b in in_time(self.undecided_orders):
            for reader in self.registers.readers.get((k, b), ()):
                if reader in trees[a + self.commit]:
                    yield _Rule((k, a, b), _path(trees[a + self.commit], a + self.commit, reader), reader)

    def by_open_reads(self, trees: _Trees) -> bool:
        """Add the edges from open reads to the writes that they missed. Returns whether there were new ones."""
        has_new_edges = False
        for k, reader, writer, rivals in in_time(self.reads):
            edges = self.after[reader]
            if writer + self.commit not in edges and (miss := self._miss(trees, k, reader, writer, rivals)):
                edges[writer + self.commit] = miss
                has_new_edges = True
        return has_new_edges

    def _miss(self, trees: _Trees, k: int, reader: int, writer: int, rivals: Collection[int]) -> _Miss | None:
        """Return the proof that rule 3 applies, or None if some rival cannot be ruled out."""
        miss = _Miss(k, [], [])
        for rival in in_time(rivals):
            if rival in (INITIAL, reader):
                continue
            pairs = (rival, writer), (reader, rival)
            if paths := [_path(trees[a], a, b + self.commit) for a, b in pairs if b + self.commit in trees.get(a, ())]:
                miss.paths.append(min(paths, key=len))
            elif self.graph.call and (timed := [pair for pair in pairs if self.registers.transactions.precedes(*pair)]):
                miss.by_time.append(timed[0])
            else:
                return None
        return miss

    def apply(self, rule: _Rule) -> None:
        self.undecided_orders.pop(rule.order, None)
        for source, target in self.registers.edges(rule.order, self.commit):
            if source in self.after:
                self.after[source].setdefault(target, rule)

    def reasons(self, path: Sequence[int]) -> tuple[Reason, ...]:
        """Return the reason for each edge of a path, except edges from a transaction's start to its own commit."""
        edges = [(a, b) for a, b in pairwise(path) if self.graph.transaction(a) != self.graph.transaction(b)]
        for edge in edges:
            if edge not in self.explained:
                self.explained[edge] = self._reason(*edge)
        return tuple(self.explained[edge] for edge in edges)

    def _reason(self, source: int, target: int) -> Reason:
        transactions = self.registers.transactions
        rule = self.after[source][target]
        before, after = self.graph.transaction(source), self.graph.transaction(target)
        if rule is None:
            # With separate commit nodes, exactly the edges that leave a start node are `rw` edges.
            return reason_between(transactions, before, after, source == before if self.commit else None)
        if isinstance(rule, _Miss):
            key = transactions.key_named(rule.key)
            rivals = (*map(self.reasons, rule.paths), *((Reason(*pair, REALTIME),) for pair in rule.by_time))
            return Reason(before, after, RW, key, later=last_written(transactions, after, key), rivals=rivals)

        # A write order adds a `ww` edge from its first writer, and an `rw` edge from each reader of that writer.
        k, first_writer, _ = rule.order
        key, proof = transactions.key_named(k), self.reasons(rule.path)
        old = last_written(transactions, first_writer, key)
        new = last_written(transactions, after, key)
        ww_reason = Reason(first_writer, after, WW, key, old, new, rule.reader, proof)
        if before == first_writer:
            return ww_reason
        return Reason(before, after, RW, key, old, new, via=proof if rule.reader < 0 else (ww_reason,))


def _path(parents: dict[int, int], root: int, end: int) -> list[int]:
    path = [end, parents[end]]
    while path[-1] != root:
        path.append(parents[path[-1]])
    return path[::-1]


def _size(reasons: Sequence[Reason]) -> int:
    return sum(1 + _size(reason.via) + sum(map(_size, reason.rivals)) for reason in reasons)
