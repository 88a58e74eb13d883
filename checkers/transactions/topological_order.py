"""A topological order of a graph that stays valid while edges are added and removed.

Nodes have widely spaced integer positions. When a new edge points backwards, only nodes between its two ends move:
either the source and its ancestors to just before the target, or the target and its descendants to just after the
source. All nodes are renumbered only when a gap runs out.
"""

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Final

GAP: Final = 1 << 64
"""The initial distance between neighbours, which leaves room to move nodes between them."""


class TopologicalOrder:
    """Every edge leads to a node with a greater `position`. `moved` has the nodes that the last `add` moved."""

    def __init__(self, after: list[list[int]], preferred: Iterable[int]) -> None:
        """Order a graph without cycles. The `preferred` nodes keep their order as far as the edges allow."""
        self.after = after
        self.before: list[list[int]] = [[] for _ in after]
        for node, others in enumerate(after):
            for other in others:
                self.before[other].append(node)
        self.position = [-1] * len(after)
        self.moved: list[int] = []
        # The work done so far, which the write order search (polygraph.py) counts against its budget.
        self.steps = 0
        position, before = self.position, self.before
        free = 0
        for root in chain(preferred, range(len(after))):
            stack = [root] if position[root] < 0 else []
            while stack:
                if waiting := [each for each in before[stack[-1]] if position[each] < 0]:
                    stack += waiting
                elif position[node := stack.pop()] < 0:
                    position[node] = free
                    free += GAP

    def add(self, source: int, target: int) -> list[int]:
        """Add an edge. If it would close a cycle, leave it out and return a path from the target to the source."""
        self.moved = []
        if self.position[source] >= self.position[target] and (path := self._reorder(source, target)):
            return path
        self.after[source].append(target)
        self.before[target].append(source)
        return []

    def remove(self, source: int, target: int) -> None:
        self.after[source].remove(target)
        self.before[target].remove(source)

    def _reorder(self, source: int, target: int) -> list[int]:
        """Search backwards from the source and forwards from the target in turns, and move the side that ends first."""
        position = self.position
        low = self.position[target]
        high = self.position[source]
        # Each maps a visited node to the node from which it was reached. If the searches meet, there is a cycle.
        ancestors, descendants = {source: source}, {target: target}
        sides = (
            ([source], ancestors, descendants, self.before, target, -1),
            ([target], descendants, ancestors, self.after, source, 1),
        )
        done = 0
        while True:
            for queue, seen, opposite, edges, anchor, direction in sides:
                if done == len(queue):
                    self._move(queue, edges, anchor, direction)
                    return []
                self.steps += 1
                for other in edges[queue[done]]:
                    if low <= position[other] <= high and other not in seen:
                        seen[other] = queue[done]
                        if other in opposite:
                            return _path(descendants, other)[::-1] + _path(ancestors, other)[1:]
                        queue.append(other)
            done += 1

    def _move(self, nodes: list[int], edges: Sequence[Sequence[int]], anchor: int, direction: int) -> None:
        """Put the nodes just after the anchor (direction 1), or just before it (-1)."""
        position, moving = self.position, set(nodes)
        staying = (other for node in nodes for other in edges[node] if other not in moving)
        # The nodes must fit between the anchor and their nearest neighbour that does not move.
        room = min([GAP, *(abs(position[other] - position[anchor]) for other in staying)])
        if room <= len(nodes):
            ranks = {old: rank * GAP for rank, old in enumerate(sorted(set(position)))}
            position[:] = map(ranks.__getitem__, position)
            room = GAP
            self.steps += len(position) // 10
        self.moved = sorted(nodes, key=position.__getitem__)[::direction]
        for number, node in enumerate(self.moved, 1):
            position[node] = position[anchor] + direction * number * (room // (len(nodes) + 1))


def _path(parents: dict[int, int], node: int) -> list[int]:
    path = [node]
    while parents[path[-1]] != path[-1]:
        path.append(parents[path[-1]])
    return path
