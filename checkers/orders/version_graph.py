"""The graph of precedences that session guarantees and real time demand between the versions of a register.

A *version* is a value with exactly one source. For example, a process that writes 1 and then reads 2 adds a
READ_YOUR_WRITES path from 1 to 2. A cycle through two versions shows that its constraints cannot all hold.
"""

from collections.abc import Iterable, Mapping, Sequence
from enum import IntFlag
from functools import cached_property
from math import inf
from operator import itemgetter
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Operation
from splitbrain.support.time_limit import in_time

from .graphs import components, topological_order
from .versions import Versions


class Guarantee(IntFlag):
    """The session guarantees, each of which constrains the order of a register's versions."""

    READ_YOUR_WRITES = 1
    MONOTONIC_READS = 2
    MONOTONIC_WRITES = 4
    WRITES_FOLLOW_READS = 8

    @property
    def title(self) -> str:
        """The display name, such as `read-your-writes`."""
        return str(self.name).lower().replace("_", "-")


ALL_GUARANTEES: Final = 15
"""All four guarantees."""

# Further label bits: one write returned before the other was called (REAL_TIME), the initial value precedes all others
# (INITIAL), and a compare-and-set replaced one value with the other (SWAPPED).
REAL_TIME: Final = 16
INITIAL: Final = 32
SWAPPED: Final = 64
KNOWN: Final = 128
"""Labels an edge that the caller added, for example from constraints on other keys."""

ALWAYS: Final = INITIAL | SWAPPED
"""The edge labels that apply regardless of any guarantee."""

Edge = tuple[int, int, Operation | None]
"""(target node, label bit, operation that read or wrote the edge's version). Between two joints, the last is None."""


class VersionGraph(Struct, dict=True):
    """A graph in which a path from version A to version B means that A is not newer than B.

    The nodes below `versions` are versions, in the order of `Versions.writers`. The others are *joints*: auxiliary
    nodes that represent all versions up to some point, and keep the number of edges linear. A `mask` selects edges by
    label.
    """

    versions: int
    edges: list[list[Edge]] = []

    def __post_init__(self) -> None:
        self.edges += [[] for _ in range(self.versions)]

    def add_joint(self) -> int:
        """Add a joint, and return its number."""
        self.edges.append([])
        return len(self.edges) - 1

    def following(self, mask: int, nodes: Iterable[int] | None = None) -> Mapping[int, Sequence[int]]:
        """Return the adjacency lists under `mask` among `nodes` (default: all), for the nodes on or after a cycle."""
        edges = self.edges
        if nodes is None:
            successors = {
                node: [target for target, label, _ in edges[node] if label & mask]
                for node in in_time(range(len(edges)))
            }
        else:
            inside = frozenset(nodes)
            successors = {
                node: [target for target, label, _ in edges[node] if label & mask and target in inside]
                for node in in_time(inside)
            }

        # Repeatedly remove the nodes without predecessors (Kahn's algorithm), which cannot be on a cycle.
        in_degree = dict.fromkeys(successors, 0)
        for targets in successors.values():
            for target in targets:
                in_degree[target] += 1
        removable = [node for node, count in in_degree.items() if not count]
        for node in in_time(removable):
            for target in successors.pop(node):
                in_degree[target] -= 1
                if not in_degree[target]:
                    removable.append(target)
        return successors

    def cycles(self, mask: int, nodes: Iterable[int] | None = None) -> list[list[int]]:
        """Return the strongly connected components with several versions, under `mask` among `nodes` (default: all)."""
        after = self.following(mask, nodes)
        all_components = components(sorted(after), lambda node: after[node])
        # Components are sorted and versions have the lowest numbers, so test whether the second node is a version.
        return [component for component in all_components if component[1] < self.versions]

    @cached_property
    def cyclic(self) -> list[list[int]]:
        """The `cycles` under all four guarantees and real time. It is cached, so the graph must be complete."""
        return self.cycles(ALWAYS | ALL_GUARANTEES | REAL_TIME)

    def sorted(self, mask: int, ranks: Sequence[float]) -> list[int] | None:
        """Sort the versions topologically under `mask`, preferring lower ranks. Return None if a cycle prevents it."""
        after = [[target for target, label, _ in edges if label & mask] for edges in in_time(self.edges)]
        # Joints get the lowest rank, so that they never delay a version.
        ranks = [*ranks, *[-inf] * (len(after) - self.versions)]
        order = [node for node in topological_order(after, ranks) if node < self.versions]
        return order if len(order) == self.versions else None


def version_graph(register: Versions) -> VersionGraph:
    """Build the constraints of all four guarantees and real time on a register's versions."""
    version_of = {value: version for version, value in enumerate(register.writers)}
    graph = VersionGraph(len(version_of))
    read = {each.index: version_of.get(register.value_read(each)) for each in in_time(register.operations)}
    written = {each.index: version_of.get(register.value_written(each)) for each in register.operations}
    initial = version_of.get(register.initial)
    processes: dict[int, list[Operation]] = {}
    for operation in in_time(register.operations):
        processes.setdefault(operation.process, []).append(operation)
        older, newer = read[operation.index], written[operation.index]
        if newer is not None and older is not None and newer != older:
            graph.edges[older].append((newer, SWAPPED, operation))
        if newer is not None and initial is not None:
            graph.edges[initial].append((newer, INITIAL, operation))
    for session in processes.values():
        _add_session_edges(graph, session, written, read, Guarantee.READ_YOUR_WRITES.value)
        _add_session_edges(graph, session, read, read, Guarantee.MONOTONIC_READS.value)
        _add_session_edges(graph, session, written, written, Guarantee.MONOTONIC_WRITES.value)
        _add_session_edges(graph, session, read, written, Guarantee.WRITES_FOLLOW_READS.value)
    _add_real_time_edges(graph, register.operations, written)
    return graph


def _add_session_edges(
    graph: VersionGraph,
    session: Sequence[Operation],
    sources: Mapping[int, int | None],
    targets: Mapping[int, int | None],
    label: int,
) -> None:
    """Add the edges of one guarantee for the operations of one process.

    `sources` and `targets` map operation indexes to versions. Each source precedes the targets of all later operations.
    For read-your-writes, they are the versions written and read, so `write 1, write 2, read 3` gives:

        1 → joint → joint → 3
                2 ↗

    An operation with an unknown outcome may take effect late, so it does not constrain later operations.
    """
    previous_joint: int | None = None
    joint: int | None = None
    last_version: int | None = None
    for operation in in_time(session):
        older, newer = sources[operation.index], targets[operation.index]
        # Skip the newest joint if it would give a path from the last version to itself.
        origin = previous_joint if newer == last_version else joint
        if origin is not None and newer is not None:
            graph.edges[origin].append((newer, label, operation))
        if older is not None and older != last_version and operation.outcome == "ok":
            previous_joint, last_version = joint, older
            joint = _joint_after(graph, joint, older, label, operation)


def _add_real_time_edges(
    graph: VersionGraph, operations: Sequence[Operation], written: Mapping[int, int | None]
) -> None:
    """Order each write's version ahead of the versions of the writes that were called after it returned."""
    writers = [operation for operation in operations if written[operation.index] is not None]
    events = [(operation.call, False, operation) for operation in writers]
    events += [(operation.return_, True, operation) for operation in writers if operation.return_ is not None]
    joint: int | None = None
    for _, returned, operation in in_time(sorted(events, key=itemgetter(0))):
        version = written[operation.index]
        assert version is not None
        if returned:
            joint = _joint_after(graph, joint, version, REAL_TIME, operation)
        elif joint is not None:
            graph.edges[joint].append((version, REAL_TIME, operation))


def _joint_after(graph: VersionGraph, last: int | None, version: int, label: int, operation: Operation) -> int:
    """Add a joint that follows both `version` and the joint `last`."""
    joint = graph.add_joint()
    if last is not None:
        graph.edges[last].append((joint, label, None))
    graph.edges[version].append((joint, label, operation))
    return joint
