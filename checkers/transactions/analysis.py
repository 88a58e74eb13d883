"""Decides which isolation levels a set of transactions satisfies.

For example, if two transactions each miss the other's write, the serializable graph has a cycle. That violates all
stronger levels too. The read committed graph omits missed writes (`overwrites`), so that level and all weaker ones
hold.

1. *Problems*, which are anomalies in a single read or write, violate their levels without any graph.
2. The other levels are decided strongest first, because a level that holds settles all weaker ones.
3. Most levels need an acyclic dependency graph. Reads of a list reveal the order of its writes; for registers, that
   order must be searched for. The VISIBILITY levels (read atomic and causal) look for missed writes instead.

An *open read* is one that several writes could explain. `t` is a transaction number, and `spent()` returns whether time
is up. `"committed" in level` selects read uncommitted and the variants of read committed.
"""

from array import array
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.transactions.columns import OK, UNORDERED, Transactions
from splitbrain.histories.transactions.open_reads import INITIAL
from splitbrain.histories.transactions.problems import WEAKEST_FORBIDDING_LEVEL, Problem
from splitbrain.support.time_limit import OutOfTimeError

from ..orders.graphs import shortest_path
from .dependencies import Dependencies, Edges
from .kernel import chronological, dependencies, missed, overtaking, schedule, short_cycle
from .levels import (
    EVERY,
    LEVELS,
    MONOTONIC,
    STRICT,
    UNCOMMITTED,
    VISIBILITY,
    respects_sessions,
    respects_time,
    stronger,
    weaker,
)
from .precedence import Graph
from .violation import Violation
lazy from .anomalies import Anomaly
lazy from .monotonic_view import vanished
lazy from .polygraph import contradiction
lazy from .registers import Implied, Registers, implied_writes

STEPS_PER_TRANSACTION: Final = 200
"""The step budget of the write order search, per transaction. Unlike a time limit, it is deterministic."""
SMALL_HISTORY_TRANSACTIONS: Final = 2_000
"""A shorter history gets as many steps as one of this length."""
REQUIRED_LEVEL_FACTOR: Final = 20
"""The factor by which the level that decides the verdict gets more steps than the others."""

NO_TIMES: Final = array("i")
NO_EDGES: Final = Edges(array("i"), array("i"))


class IsolationAnalysis:
    """Decides isolation levels. `holds` has the decided levels, and `unknown` the reason for each undecided one."""

    def __init__(self, transactions: Transactions, spent: Callable[[], bool] = lambda: False) -> None:
        self.transactions = transactions
        self.spent = spent
        self.steps = STEPS_PER_TRANSACTION * max(SMALL_HISTORY_TRANSACTIONS, len(transactions))
        self.holds: dict[str, bool] = {}
        self.unknown: dict[str, str] = {}
        self.graphs: dict[str, Graph] = {}
        """The graph of each level that is violated by a cycle."""
        self.paths: dict[str, tuple[int, ...]] = {}
        """For each violated visibility level, a path whose last transaction misses a write of the first."""
        self.tangles: dict[str, tuple[int, ...]] = {}
        """For each level that no write order satisfies, the transactions in conflict."""
        # For each level violated by a cycle of inferred edges: the reader that implies each edge.
        self.implied: dict[str, Implied] = {}
        self.anomalies: dict[str, Anomaly] = {}
        self.ordered: set[str] = set()
        """The levels proven by a complete write order, which also explains the open reads."""

    def check(self, levels: Sequence[str] = LEVELS, needed: str = "") -> None:
        """Decide these levels and any that follow from them. The `needed` level gets a larger step budget."""
        for level in self.forbidden:
            self._record_violated(level)
        for level in reversed(EVERY):
            if level in levels:
                self._decide(level)
        if needed:
            self.steps *= REQUIRED_LEVEL_FACTOR
            self._decide(needed)

    def ignores_open_reads(self, level: str) -> bool:
        """Whether a level that holds was decided without the open reads, although they could violate it."""
        if level in self.ordered or level == UNCOMMITTED:
            return False
        # Under read committed, a read that the initial state explains adds no edge.
        return any("committed" not in level or INITIAL not in read.writers for _, _, read in self.transactions.open)

    def directly_violated(self, level: str) -> list[str]:
        """Return the levels, among this one and the weaker ones, that have their own violation, weakest first."""
        required = {level, *weaker(level)}
        return [each for each in EVERY if each in required and self._has_own_violation(each)]

    def _has_own_violation(self, level: str) -> bool:
        return any(
            level in violations
            for violations in (self.forbidden, self.paths, self.graphs, self.tangles, self.anomalies)
        )

    def violation_of(self, level: str) -> Violation:
        """Return the violation that was recorded for a directly violated level."""
        if level in self.forbidden:
            return Violation(self.forbidden[level])
        if level in self.anomalies:
            return Violation(anomaly=self.anomalies[level])
        if level in self.paths:
            return _visibility_violation(self.paths[level])
        if level in self.tangles:
            return Violation(tangle=self.tangles[level], level=level)
        violation = _cycle_violation(self.graphs[level])
        return self._with_proof_paths(level, violation.cycle) if level in self.implied else violation

    @cached_property
    def edges(self) -> Dependencies:
        """The dependencies between the transactions."""
        if not self.transactions.open:
            return dependencies(self.transactions)
        # An open read may have observed an indeterminate transaction. If none did, that transaction can come last.
        outcome = array("B", self.transactions.outcome)
        for read in {read for _, _, read in self.transactions.open}:
            for writer in read.writers.keys() - {INITIAL}:
                outcome[writer] = OK
        return dependencies(replace(self.transactions, outcome=outcome))

    def further_violations(self, level: str) -> Iterator[tuple[str, Violation]]:
        """If problems violate the level, yield (level, violation) for each kind, and for a cycle that they hide."""
        required = {level, *weaker(level)}
        if required.isdisjoint(self.forbidden):
            return
        for kind, t, step in self.problems:
            if WEAKEST_FORBIDDING_LEVEL[kind] in required:
                yield WEAKEST_FORBIDDING_LEVEL[kind], Violation((kind, t, step))
        for each in ("read-committed", "snapshot-isolation", "serializable"):
            if each in required and self._late_commits(each) is None:
                yield each, _cycle_violation(self.graph(each))
                return

    @cached_property
    def problems(self) -> list[tuple[Problem, int, int]]:
        """The first problem of each kind, with its transaction and its step."""
        triples = self.edges.problems
        kinds = self.edges.problems[::3]
        first = ((each, 3 * kinds.index(each)) for each in sorted(WEAKEST_FORBIDDING_LEVEL) if each in kinds)
        return [(each, triples[offset + 1], triples[offset + 2]) for each, offset in first]

    @cached_property
    def forbidden(self) -> dict[str, tuple[Problem, int, int]]:
        """The first problem for each level, filed under the weakest level that forbids it."""
        return {WEAKEST_FORBIDDING_LEVEL[kind]: (kind, t, step) for kind, t, step in reversed(self.problems)}

    def _record_valid(self, level: str) -> None:
        for each in (level, *weaker(level)):
            self.holds[each] = True

    def _record_violated(self, level: str) -> None:
        for each in (level, *stronger(level)):
            self.holds[each] = False

    def _decide(self, level: str) -> None:
        if level in self.holds:
            return
        try:
            if self._are_registers and len(self.transactions) > SMALL_HISTORY_TRANSACTIONS and self.spent():
                raise OutOfTimeError  # their graphs are made in Python, which takes seconds for a long history
            if level in VISIBILITY:
                self._decide_visibility(level)
            elif level == MONOTONIC:
                self._decide_monotonic()
            else:
                self._decide_graph(level)
        except OutOfTimeError:
            searched = "missed writes" if level in VISIBILITY else "an order of writes"
            self.unknown[level] = f"the search for {searched} ran out of {'time' if self.spent() else 'steps'}"

    def _decide_graph(self, level: str) -> None:
        late = self._late_commits(level)
        graph = self.graph(level)
        if late is None or late:  # A cycle, or a path that contradicts real time.
            self.graphs[level] = graph
            self._record_violated(level)
        elif "committed" not in level and (self._are_registers or (graph.split and self.edges.unread)):
            # Under snapshot isolation (`split`), the order of appends that were never read matters too.
            self._decide_registers(level, graph)
        else:
            self._record_valid(level)

    def _decide_registers(self, level: str, graph: Graph) -> None:
        """Decide the level by searching for an order of the writes whose order is not recorded."""
        if paths := contradiction(self.registers, graph, self.steps, self.spent):
            self.tangles[level] = tuple(sorted({t for path in paths for t in self._shortened(level, path)}))
            self._record_violated(level)
        else:
            self.ordered |= {level, *weaker(level)}
            self._record_valid(level)

    def _shortened(self, level: str, path: Sequence[int]) -> Iterator[int]:
        """Yield the path's transactions, skipping any that process order or real time makes redundant."""
        transactions = self.transactions
        timed = respects_time(level)
        position = 0
        while position < len(path):
            t = path[position]
            yield t
            # Jump to the farthest transaction that follows `t` in its process or in real time, or else to the next.
            farthest_first = range(len(path) - 1, position, -1) if respects_sessions(level) else ()
            position = next(
                (
                    i
                    for i in farthest_first
                    if transactions.in_session(t, path[i]) or (timed and transactions.precedes(t, path[i]))
                ),
                position + 1,
            )

    @cached_property
    def _are_registers(self) -> bool:
        return UNORDERED in self.transactions.ordered

    @cached_property
    def registers(self) -> Registers:
        """The reads and writes whose order is not recorded."""
        return Registers(self.transactions, self.edges)

    def _base_holds(self, level: str) -> bool:
        """Decide a level on which another one builds. Raise OutOfTimeError if it stays undecided."""
        self._decide(level)
        if level not in self.holds:
            raise OutOfTimeError
        return self.holds[level]

    def _decide_monotonic(self) -> None:
        if not self._base_holds("read-committed"):
            self._record_violated("read-committed")
        elif anomaly := vanished(self.transactions, self.graph("read-committed")):
            self.anomalies[MONOTONIC] = anomaly
            self._record_violated(MONOTONIC)
        else:
            self._record_valid(MONOTONIC)

    def _decide_visibility(self, level: str) -> None:
        """Decide whether each transaction sees all writes of the transactions that it sees."""
        base_level = "read-committed" if level == "read-atomic" else "strong-session-read-committed"
        if not self._base_holds(base_level):
            self._record_violated(base_level)
            return
        transactions, edges = self.transactions, self.edges
        previous = NO_TIMES if level == "read-atomic" else self._previous
        order = chronological(self.graph(base_level), transactions.return_)
        if self._are_registers:
            # A reader that sees writer A but returns B's value implies A → B. `closed` makes seeing transitive.
            implied = implied_writes(self.registers, order, edges.reads, previous, closed=level == "causal")
            graph = self.graph(base_level)
            graph = replace(graph, before=(*graph.before, Edges.of(implied)))
            if schedule(graph) is None:
                self.implied[level] = implied
                self.graphs[level] = graph
                self._record_violated(level)
                return

        # Look for a transaction that sees another, but misses one of its writes.
        if path := missed(transactions, edges, order, previous, closed=level == "causal"):
            self.paths[level] = tuple(path)
            self._record_violated(level)
        else:
            self._record_valid(level)

    def _late_commits(self, level: str) -> array[int] | None:
        """Return the commit nodes that the level's graph forces past their return, or None if the graph has a cycle.

        An empty array means neither occurs. A level that ignores real time reuses the cached result of its real-time
        variant, because both have the same cycles.
        """
        if level not in self._schedules:
            # With `coarse` times, the variant also has session edges (see `graph`), so its cycles differ.
            with_time = None if self.transactions.coarse else _WITH_TIME.get(level)
            late = schedule(self.graph(level)) if with_time is None else self._late_commits(with_time)
            self._schedules[level] = late if with_time is None or late is None else array("i")
        return self._schedules[level]

    def graph(self, level: str) -> Graph:
        """The graph that has a cycle if the level is violated."""
        transactions, edges = self.transactions, self.edges
        before: tuple[Edges, ...] = (edges.writes, edges.reads)
        if level == "read-uncommitted":
            before = (edges.writes,)
        elif "session" in level or (transactions.coarse and respects_sessions(level)):
            # Real time implies process order, unless times are `coarse`: then equal times count as concurrent.
            before = (*before, self._sessions)
        if transactions.revisions:
            # The database reported version numbers, which order the writes.
            before = (*before, Edges.of([(a, b) for _, a, b in self.registers.reported]))
        timed = respects_time(level)
        return Graph(
            transactions=len(transactions),
            nodes=edges.nodes,
            before=before,
            overwrites=NO_EDGES if "committed" in level else self._overwrites,
            split=level.endswith("snapshot-isolation"),
            call=transactions.call if timed else NO_TIMES,
            return_=transactions.return_ if timed else NO_TIMES,
        )

    @cached_property
    def _overwrites(self) -> Edges:
        """The anti-dependencies that hold under every write order."""
        known = self.edges.overwrites
        if not self._are_registers:
            return known
        more = self.registers.certain
        return Edges(known.source + more.source, known.target + more.target)

    def _with_proof_paths(self, level: str, cycle: tuple[int, ...]) -> Violation:
        """Return the cycle as a violation, with the visibility path that justifies each implied edge."""
        implied = self.implied[level]
        visibility_edges = (self.edges.reads,) if level == "read-atomic" else (self.edges.reads, self._sessions)
        predecessors: dict[int, list[int]] = {}
        for edges in visibility_edges:
            for source, target in zip(edges.source, edges.target, strict=True):
                predecessors.setdefault(target, []).append(source)
        # The last set of edges has the implied ones.
        certain = {
            pair for each in self.graphs[level].before[:-1] for pair in zip(each.source, each.target, strict=True)
        }
        paths = {}
        for pair in zip(cycle, (*cycle[1:], cycle[0]), strict=True):
            if pair in certain:
                continue
            if pair[0] == implied[pair]:  # The edge starts at its own reader, which therefore read the initial value.
                path = self._visibility_path(level, predecessors, pair[1], pair[0])
                return _visibility_violation(path)
            paths[pair] = self._visibility_path(level, predecessors, pair[0], implied[pair])
        if len(paths) != 1:
            return Violation(cycle=cycle, missed=(False,) * len(cycle), proof_paths=paths)
        # With a single implied edge, the violation is simply that its reader missed a write.
        ((first, second), path), *_ = paths.items()
        begin = cycle.index(second)
        write_order_path = cycle[begin:] + cycle[:begin]
        return replace(_visibility_violation(path), proof_paths={(path[-1], first): write_order_path})

    def _visibility_path(
        self, level: str, before: Mapping[int, Sequence[int]], begin: int, end: int
    ) -> tuple[int, ...]:
        """The transactions through which `end` sees `begin`. Only causal consistency has any between the two."""
        if level != "causal":
            return begin, end
        backwards = shortest_path(end, begin, lambda t: before.get(t, ()))
        assert backwards is not None
        return tuple(self._shortened(level, backwards[::-1]))

    @cached_property
    def _schedules(self) -> dict[str, array[int] | None]:
        return {}

    @cached_property
    def _previous(self) -> array[int]:
        """The last acknowledged transaction before each one in its process, -1 where there is none."""
        last: dict[int, int] = {}
        previous = array("i", [-1]) * len(self.transactions)
        for t, (process, happened) in enumerate(zip(self.transactions.process, self.edges.happened, strict=True)):
            if happened:
                previous[t] = last.get(process, -1)
                if self.transactions.outcome[t] == OK and t not in self.transactions.unawaited:
                    last[process] = t
        return previous

    @cached_property
    def _sessions(self) -> Edges:
        return Edges.of([(before, t) for t, before in enumerate(self._previous) if before >= 0])


def _visibility_violation(path: tuple[int, ...]) -> Violation:
    return Violation(cycle=path, missed=(*[False] * (len(path) - 1), True), by_visibility=True)


_WITH_TIME: Final = {
    "read-committed": "strong-read-committed",
    "snapshot-isolation": "strong-snapshot-isolation",
    "serializable": STRICT,
}
"""Maps a level to the variant that also respects real time."""


def _cycle_violation(graph: Graph) -> Violation:
    """Convert a cycle in the graph, or a path that contradicts real time, to a cycle of transactions."""
    late = schedule(graph)
    path = short_cycle(graph) if late is None else overtaking(graph, late)
    path_edges = list(zip(path, (*path[1:], path[0]), strict=True))
    cycle: list[int] = []
    missed_next: list[bool] = []
    for node, next_node in path_edges:
        t = graph.transaction(node)
        if t >= 0 and (not cycle or cycle[-1] != t):
            cycle.append(t)
            missed_next.append(False)
        if graph.split and t >= 0:
            # In a split graph, an edge from a start node is a missed write, unless it leads to its own commit.
            missed_next[-1] = node < graph.transactions and next_node != graph.nodes + t
    if cycle[0] == cycle[-1]:  # the path began at a commit, and ends at the start of the same transaction
        del cycle[-1], missed_next[-1]
    return Violation(cycle=tuple(cycle), missed=tuple(missed_next) if graph.split or not graph.overwrites else ())
