"""The precedence graph of transactions, with its orders and cycles. _native/precedence.hpp is the equivalent in C++."""

from array import array
from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from splitbrain.histories.columns import NEVER

from ..orders.graphs import shortest_cycle
from .dependencies import Edges

STEPS: Final = 2_000_000
"""The number of edges to follow when looking for a shorter cycle. Unlike a time limit, it is deterministic."""


class Graph(Struct, frozen=True):
    """A precedence graph of transactions and hubs (see `Dependencies`).

    Normally a transaction is one node. For snapshot isolation the graph is `split`: transaction t starts at node t and
    commits at node `nodes + t`. A `before` edge then leads from a commit to a start, and an `overwrites` edge from a
    reader's start to the commit that it missed.

    `call` and `return_` are empty if the level ignores real time.
    """

    transactions: int
    nodes: int
    before: Sequence[Edges]
    overwrites: Edges
    split: bool = False
    call: "array[int]" = array("i")
    return_: "array[int]" = array("i")

    @property
    def commit(self) -> int:
        """Transaction t commits at node `t + commit`."""
        return self.nodes if self.split else 0

    def transaction(self, node: int) -> int:
        """The transaction that starts or commits at a node; -1 for other nodes."""
        t = node if node < self.transactions else node - self.commit
        return t if 0 <= t < self.transactions else -1


def successors(graph: Graph) -> list[list[int]]:
    """Return the adjacency list of each node."""
    own, nodes = graph.transactions, graph.nodes
    after: list[list[int]] = [[] for _ in range(nodes + own * graph.split)]
    if not graph.split:
        for edges in (*graph.before, graph.overwrites):
            for source, target in zip(edges.source, edges.target, strict=True):
                after[source].append(target)
        return after
    for edges in graph.before:
        for source, target in zip(edges.source, edges.target, strict=True):
            after[nodes + source].append(target)
    for source, target in zip(graph.overwrites.source, graph.overwrites.target, strict=True):
        after[source].append(nodes + target if target < own else target)
    for start in range(own):
        after[start].append(nodes + start)
    return after


def add_time(graph: Graph, after: list[list[int]]) -> None:
    """Add real-time order to `after`, through a chain of auxiliary nodes that keeps the edge count linear."""
    commit = graph.commit
    events = [(position, t, True) for t, position in enumerate(graph.return_) if position != NEVER]
    events += [(position, t, False) for t, position in enumerate(graph.call)]
    moment, fresh = -1, False
    for _, t, returned in sorted(events):
        if not returned:
            fresh = False
            if moment >= 0:
                after[moment].append(t)
            continue
        if not fresh:
            after.append([])
            if moment >= 0:
                after[moment].append(len(after) - 1)
            moment, fresh = len(after) - 1, True
        after[t + commit].append(moment)


def schedule(graph: Graph) -> "array[int] | None":
    """Schedule each node as early as possible, and return the commit nodes that still miss their return time.

    Return None if there is a cycle. A valid order exists if and only if the result is an empty array.
    """
    after = successors(graph)
    in_degree = [0] * len(after)
    for others in after:
        for other in others:
            in_degree[other] += 1
    ready = [node for node, remaining in enumerate(in_degree) if not remaining]
    if not graph.call:
        for node in ready:  # The loop extends the list.
            for other in after[node]:
                remaining = in_degree[other] - 1
                in_degree[other] = remaining
                if not remaining:
                    ready.append(other)
        return array("i") if len(ready) == len(after) else None
    time = [*graph.call, *([-1] * (len(after) - graph.transactions))]
    for node in ready:
        now = time[node]
        for other in after[node]:
            if time[other] < now:
                time[other] = now
            remaining = in_degree[other] - 1
            in_degree[other] = remaining
            if not remaining:
                ready.append(other)
    if len(ready) < len(after):
        return None
    first = graph.commit
    return array("i", [node for node, limit in enumerate(graph.return_, first) if time[node] > limit])


def cycle(graph: Graph) -> "array[int]":
    """A short cycle: the shortest, unless finding it takes more than STEPS. Empty if there is none."""
    return array("i", shortest_cycle(successors(graph), STEPS))


def overtaking(graph: Graph, late: Sequence[int]) -> "array[int]":
    """Return a short path that contradicts real time: its last transaction returned before its first was called.

    `late` is the result of `schedule`. The path is the shortest, unless finding that takes more than STEPS.
    """
    after = successors(graph)
    earlier: list[list[int]] = [[] for _ in after]
    for node, others in enumerate(after):
        for other in others:
            earlier[other].append(node)
    seen = array("i", [-1]) * len(after)
    following = [0] * len(after)
    best = array("i")
    steps = 0
    for end in late:
        limit = graph.return_[end - graph.commit]
        layer, depth, seen[end] = [end], 1, end
        while layer and (not best or depth + 1 < len(best)):
            reached: list[int] = []
            for node in layer:
                for other in earlier[node]:
                    steps += 1
                    if seen[other] == end:
                        continue
                    seen[other], following[other] = end, node
                    if other < graph.transactions and graph.call[other] > limit:
                        best = array("i", [other])
                        while best[-1] != end:
                            best.append(following[best[-1]])
                        reached.clear()
                        break
                    reached.append(other)
                else:
                    continue
                break
            layer, depth = reached, depth + 1
        if best and (len(best) == 2 or steps > STEPS):
            break
    return best


def chronological(graph: Graph, return_: Sequence[int]) -> "array[int]":
    """Sort the transactions topologically by the acyclic `before` edges, staying close to return order."""
    earlier: list[list[int]] = [[] for _ in range(graph.transactions)]
    for edges in graph.before:
        for source, target in zip(edges.source, edges.target, strict=True):
            earlier[target].append(source)
    order = array("i")
    seen = bytearray(graph.transactions)
    for root in sorted(range(graph.transactions), key=return_.__getitem__):
        stack = [root]
        while stack:
            node = stack[-1]
            if seen[node] == 0:
                seen[node] = 1
                stack += [other for other in earlier[node] if not seen[other]]
            else:
                stack.pop()
                if seen[node] == 1:
                    seen[node] = 2
                    order.append(node)
    return order
