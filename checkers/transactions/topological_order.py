"""Detects whether a new edge closes a cycle, by maintaining a topological order while edges are added and removed.

Each node has an integer position, and every edge points to a greater one. A new edge that points forwards needs no
work. For one that points backwards, only the nodes between its ends are searched and moved. With a GAP of 10:

    the edge a → b    a=0  b=10  c=20
    add(c, b)         a=0  c=5   b=10    c moves into the gap before b
    add(b, a)         unchanged          rejected: returns the existing path [a, b]

Nodes with no path between them may share a position.
"""

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Final

from splitbrain.support.time_limit import in_time

GAP: Final = 1 << 64
"""The initial distance between neighbours, which leaves room to move nodes between them."""


class TopologicalOrder:
    """Every edge leads to a node with a greater `position`. `moved` has the nodes that the last `add` moved."""

    def __init__(self, after: list[list[int]], preferred: Iterable[int]) -> None:
        """Order an acyclic graph in which `after[n]` lists the successors of node n. `add` and `remove` modify `after`.

        The `preferred` nodes keep their order as far as the edges allow.
        """
        self.after = after
        self.before: list[list[int]] = [[] for _ in after]
        for node, others in enumerate(in_time(after)):
            for other in others:
                self.before[other].append(node)
        self.position = [-1] * len(after)
        self.moved: list[int] = []
        # The work done so far, which the write order search (polygraph.py) counts against its budget.
        self.steps = 0

        # Depth-first search along incoming edges: place each node after all its predecessors. -1 means unplaced.
        position, before = self.position, self.before
        next_position = 0
        for root in in_time(chain(preferred, range(len(after)))):
            stack = [root] if position[root] < 0 else []
            while stack:
                if unplaced_predecessors := [each for each in before[stack[-1]] if position[each] < 0]:
                    stack += unplaced_predecessors
                elif position[node := stack.pop()] < 0:
                    position[node] = next_position
                    next_position += GAP

    def add(self, source: int, target: int) -> list[int]:
        """Add an edge and return []. If it would close a cycle, omit it and return a path from `target` to `source`.

        The two nodes must differ: a self-loop is not detected.
        """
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
        """Move nodes so that `source` precedes `target` and return [], or return the path that makes this impossible.

        Either the source and its ancestors move before the target, or the target and its descendants move after the
        source. Two breadth-first searches collect these groups in turns, so the smaller one finishes first and moves.
        """
        position = self.position
        low = self.position[target]
        high = self.position[source]
        # Each maps a visited node to the node from which it was reached. If the searches meet, there is a cycle.
        ancestors, descendants = {source: source}, {target: target}
        searches = (
            # (queue, own visited nodes, the other search's, and the last three arguments of `_move`)
            ([source], ancestors, descendants, self.before, target, -1),
            ([target], descendants, ancestors, self.after, source, 1),
        )

        queue_index = 0
        while True:
            for queue, seen, seen_by_other, neighbours, anchor, direction in searches:
                if queue_index == len(queue):
                    self._move(queue, neighbours, anchor, direction)
                    return []
                self.steps += 1
                for other in neighbours[queue[queue_index]]:
                    if low <= position[other] <= high and other not in seen:
                        seen[other] = queue[queue_index]
                        if other in seen_by_other:
                            return _path(descendants, other)[::-1] + _path(ancestors, other)[1:]
                        queue.append(other)
            queue_index += 1

    def _move(self, nodes: list[int], neighbours: Sequence[Sequence[int]], anchor: int, direction: int) -> None:
        """Put the nodes just after the node `anchor` (direction 1) or just before it (-1), keeping their order.

        `neighbours[n]` lists the nodes that n must not pass: its successors for direction 1, otherwise its
        predecessors.
        """
        position, moving = self.position, set(nodes)
        staying = (other for node in nodes for other in neighbours[node] if other not in moving)
        # The nodes must fit between the anchor and their nearest neighbour that does not move.
        room = min([GAP, *(abs(position[other] - position[anchor]) for other in staying)])
        if room <= len(nodes):
            # The gap is used up, so spread all nodes GAP apart again.
            respaced = {old: rank * GAP for rank, old in enumerate(sorted(set(position)))}
            position[:] = map(respaced.__getitem__, position)
            room = GAP
            # A rough cost for the budget: ten renumbered nodes count as one search step.
            self.steps += len(position) // 10

        # Space the nodes evenly in that room, starting next to the anchor.
        self.moved = sorted(nodes, key=position.__getitem__)[::direction]
        for number, node in enumerate(self.moved, 1):
            position[node] = position[anchor] + direction * number * (room // (len(nodes) + 1))


def _path(parents: dict[int, int], node: int) -> list[int]:
    """Return the path from the node back to the root of its search, which is its own parent."""
    path = [node]
    while parents[path[-1]] != path[-1]:
        path.append(parents[path[-1]])
    return path
