"""Judges transactions by every level of isolation at once.

Whatever a level forbids is a cycle in a graph of its own. Strict serializability is looked at first: where it holds,
all levels do.
"""

from array import array
from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from msgspec import Struct
from msgspec.structs import replace

from .columns import OK, UNORDERED, Transactions
from .dependencies import Dependencies, Edges
from .graphs import Graph
from .kernel import chronological, dependencies, missed, overtaking, schedule, short_cycle
from .levels import EVERY, LEVELS, STRICT, stronger, weaker
from .problems import OF_LEVEL, Problem
from .visibility import TooLongError

if TYPE_CHECKING:
    from .registers import Implied, Registers

NO_TIMES: Final = array("i")
NOTHING: Final = Edges(array("i"), array("i"))


class Found(Struct, frozen=True):
    """What speaks against a level: a problem with one step, or else transactions of which each comes before the next.

    The last comes before the first. `missed` says of each whether it has not seen what the next one wrote; if that is
    empty, any reason will do.
    """

    problem: tuple[Problem, int, int] | None = None
    cycle: tuple[int, ...] = ()
    missed: tuple[bool, ...] = ()
    ways: Mapping[tuple[int, int], tuple[int, ...]] = {}
    """For pairs of the cycle that are only implied, transactions in their order that show why.

    Where the first has not seen what the second wrote, they lead from whom it has read to the second. Else they lead
    from the first to somebody who read what the second wrote.
    """
    tangle: tuple[int, ...] = ()
    level: str = ""
    """Or else transactions that have no order at this level, whatever the order of their writes."""


class Judgement:
    """Which levels of isolation transactions keep. `holds` has what was decided, `unknown` why others were not."""

    def __init__(self, given: Transactions) -> None:
        self.given = given
        self.holds: dict[str, bool] = {}
        self.unknown: dict[str, str] = {}
        self.graphs: dict[str, Graph] = {}
        """The graph of each level that is violated by a cycle."""
        self.paths: dict[str, tuple[int, ...]] = {}
        """For levels without such a graph, transactions of which the last misses what the first wrote."""
        self.tangles: dict[str, tuple[int, ...]] = {}
        """For registers, transactions that have no order, whatever the order of their writes."""
        self.implied: dict[str, Implied] = {}

    def judge(self, wanted: Sequence[str] = LEVELS) -> None:
        """Decide these levels, and perhaps others."""
        for level in self.forbidden:
            self._violated(level)
        for level in reversed(EVERY):
            if level in wanted:
                self._decide(level)
        for level in self.holds.keys() & self.unknown.keys():
            del self.unknown[level]

    def least(self, level: str) -> str:
        """The weakest level that is violated, of those that a violated one implies, and of itself."""
        own = {level, *weaker(level)}
        return next(each for each in EVERY if each in own and self._speaks_against(each))

    def _speaks_against(self, level: str) -> bool:
        return any(level in found for found in (self.forbidden, self.paths, self.graphs, self.tangles))

    def against(self, level: str) -> Found:
        """What speaks against a level that is violated, though no weaker one need be."""
        if level in self.forbidden:
            return Found(self.forbidden[level])
        if level in self.paths:
            path = self.paths[level]
            return Found(cycle=path, missed=(*[False] * (len(path) - 1), True))
        if level in self.tangles:
            return Found(tangle=self.tangles[level], level=level)
        found = _found(self.graphs[level])
        return self._with_ways(level, found.cycle) if level in self.implied else found

    @cached_property
    def found(self) -> Dependencies:
        """What comes before what."""
        return dependencies(self.given)

    @cached_property
    def forbidden(self) -> dict[str, tuple[Problem, int, int]]:
        """The first problem of a single step that each level forbids, and no weaker one."""
        problems = self.found.problems
        first: dict[str, tuple[Problem, int, int]] = {}
        for at in range(0, len(problems), 3):
            problem = Problem(problems[at])
            if problem != Problem.AMBIGUOUS:
                first.setdefault(OF_LEVEL[problem], (problem, problems[at + 1], problems[at + 2]))
        return first

    def _holds(self, level: str) -> None:
        for each in (level, *weaker(level)):
            self.holds[each] = True

    def _violated(self, level: str) -> None:
        for each in (level, *stronger(level)):
            self.holds[each] = False

    def _decide(self, level: str) -> None:
        if level in self.holds:
            return
        if level in ("read-atomic", "strong-session-read-atomic", "causal"):
            self._decide_visibility(level)
            return
        late = self._late(level)
        graph = self.graph(level)
        if late is None or late:
            self.graphs[level] = graph
            self._violated(level)
        elif "committed" not in level and (self._are_registers or (graph.split and self.found.unread)):
            self._decide_registers(level, graph)
        else:
            self._holds(level)

    def _decide_registers(self, level: str, graph: Graph) -> None:
        """Whether the level allows some order of those writes whose order nobody has recorded."""
        answer, tangle = self._registers.decide(graph, sessions="session" in level)
        if answer.value == "yes":
            self._holds(level)
        elif answer.value == "no":
            self.tangles[level] = tangle
            self._violated(level)
        else:
            self.unknown[level] = "nobody has recorded in which order keys were written, and there are too many ways"

    @cached_property
    def _are_registers(self) -> bool:
        return UNORDERED in self.given.ordered

    @cached_property
    def _registers(self) -> "Registers":
        from .registers import Registers  # which histories of lists do not need

        return Registers(self.given, self.found)

    def _decide_visibility(self, level: str) -> None:
        """Whether everybody sees all that was written by those whom he sees."""
        below = "read-committed" if level == "read-atomic" else "strong-session-read-committed"
        self._decide(below)
        if not self.holds[below]:
            self._violated(below)
            return
        given, found = self.given, self.found
        order = chronological(self.graph(below), given.return_)
        if self._are_registers:
            from .registers import implied_writes

            previous = NO_TIMES if level == "read-atomic" else self._previous
            implied = implied_writes(self._registers, order, found.reads, previous, closed=level == "causal")
            pairs = Edges(array("i", [a for a, _ in implied]), array("i", [b for _, b in implied]))
            graph = self.graph(below)
            graph = replace(graph, before=(*graph.before, pairs))
            if schedule(graph) is None:
                self.implied[level] = implied
                self.graphs[level] = graph
                self._violated(level)
                return
        try:
            previous = NO_TIMES if level == "read-atomic" else self._previous
            path = missed(given, found, order, previous, closed=level == "causal")
        except TooLongError:
            self.unknown[level] = "too many transactions would have to be followed"
            return
        if path:
            self.paths[level] = tuple(path)
            self._violated(level)
        else:
            self._holds(level)

    def _late(self, level: str) -> "array[int] | None":
        """What `schedule` says of the graph of a level. Where real time does not matter, that of the same one with it
        tells whether there is a cycle."""
        if level not in self._schedules:
            with_time = _WITH_TIME.get(level)
            late = schedule(self.graph(level)) if with_time is None else self._late(with_time)
            self._schedules[level] = late if with_time is None or late is None else array("i")
        return self._schedules[level]

    def graph(self, level: str) -> Graph:
        """The graph that has a cycle if the level is violated."""
        given, found = self.given, self.found
        before: tuple[Edges, ...] = (found.writes, found.reads)
        if level == "read-uncommitted":
            before = (_committed_writes(given),)
        elif "session" in level:
            before = (*before, self._sessions)
        timed = level in _WITH_TIME.values()
        return Graph(
            transactions=len(given),
            nodes=found.nodes,
            before=before,
            overwrites=NOTHING if "committed" in level else self._overwrites,
            split=level.endswith("snapshot-isolation"),
            call=given.call if timed else NO_TIMES,
            return_=given.return_ if timed else NO_TIMES,
        )

    @cached_property
    def _overwrites(self) -> Edges:
        """Who has certainly not seen whose write."""
        known = self.found.overwrites
        if not self._are_registers:
            return known
        more = self._registers.certain
        return Edges(known.source + more.source, known.target + more.target)

    def _with_ways(self, level: str, cycle: tuple[int, ...]) -> Found:
        """The cycle, with the ways that show why steps of it are implied."""
        implied = self.implied[level]
        seen = (self.found.reads,) if level == "read-atomic" else (self.found.reads, self._sessions)
        before: dict[int, list[int]] = {}
        for edges in seen:
            for source, target in zip(edges.source, edges.target, strict=True):
                before.setdefault(target, []).append(source)
        ways = {}
        for pair in zip(cycle, (*cycle[1:], cycle[0]), strict=True):
            if pair in implied and pair[0] != implied[pair]:
                ways[pair] = _way(before, pair[0], implied[pair])
        if len(ways) != 1:
            return Found(cycle=cycle, ways=ways)
        # Then the reader itself has missed a write.
        ((first, second), way), *_ = ways.items()
        begin = cycle.index(second)
        rest = cycle[begin:] + cycle[:begin]
        return Found(cycle=way, missed=(*[False] * (len(way) - 1), True), ways={(way[-1], first): rest})

    @cached_property
    def _schedules(self) -> "dict[str, array[int] | None]":
        return {}

    @cached_property
    def _previous(self) -> "array[int]":
        """The transaction before each one in its process, -1 where there is none."""
        last: dict[int, int] = {}
        previous = array("i", [-1]) * len(self.given)
        for t, (process, happened) in enumerate(zip(self.given.process, self.found.happened, strict=True)):
            if happened:
                previous[t] = last.get(process, -1)
                last[process] = t
        return previous

    @cached_property
    def _sessions(self) -> Edges:
        pairs = [(before, t) for t, before in enumerate(self._previous) if before >= 0]
        return Edges(array("i", [before for before, _ in pairs]), array("i", [t for _, t in pairs]))


def _way(before: Mapping[int, Sequence[int]], begin: int, end: int) -> tuple[int, ...]:
    """The shortest way between two transactions, given who is directly before whom."""
    following = {end: end}
    for node in (queue := [end]):  # which grows
        for other in before.get(node, ()):
            if other not in following:
                following[other] = node
                queue.append(other)
    way = [begin]
    while way[-1] != end:
        way.append(following[way[-1]])
    return tuple(way)


_WITH_TIME: Final = {
    "read-committed": "strong-read-committed",
    "snapshot-isolation": "strong-snapshot-isolation",
    "serializable": STRICT,
}
"""Levels, each with the one that differs by real time alone."""


def _committed_writes(given: Transactions) -> Edges:
    """Who wrote a version comes before who wrote the next one that was committed for sure."""
    source, target = array("i"), array("i")
    for k, (first, last) in enumerate(pairwise(given.versions)):
        if given.ordered[k] != UNORDERED:
            writers = [w for w in given.writers[first:last] if w >= 0 and given.outcome[w] == OK]
            for before, after in pairwise(writers):
                if before != after:
                    source.append(before)
                    target.append(after)
    return Edges(source, target)


def _found(graph: Graph) -> Found:
    """A cycle in the graph, as transactions."""
    late = schedule(graph)
    path = short_cycle(graph) if late is None else overtaking(graph, late)
    steps = list(zip(path, (*path[1:], path[0]), strict=True))
    cycle: list[int] = []
    unseen: list[bool] = []
    for node, after in steps:
        t = node if node < graph.transactions else node - graph.nodes if node >= graph.nodes else -1
        if t >= 0 and (not cycle or cycle[-1] != t):
            cycle.append(t)
            unseen.append(False)
        if graph.split and t >= 0:
            unseen[-1] = node < graph.transactions and after != graph.nodes + t
    return Found(cycle=tuple(cycle), missed=tuple(unseen) if graph.split else ())
