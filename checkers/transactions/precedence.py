"""The precedence graph of transactions, with its orders and cycles. _native/precedence.hpp is the equivalent in C++.

A cycle violates an isolation level. For a real-time level, so does a path back in time. For example, with A → B,
A called at 5 and B returned at 3, B cannot commit before 5: `schedule` reports it as late, and `overtaking` finds the
path [A, B]. All times here are positions in the history's event order.

`before` edges are write-write, write-read and session dependencies, and `overwrites` edges are anti-dependencies. A
*hub* is an auxiliary node that joins many readers to many writers. Hubs are numbered after the transactions.
"""

from array import array
from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from splitbrain.histories.columns import NEVER

from ..orders.graphs import shortest_cycle
from ..time_limit import in_time
from .dependencies import Edges

MAX_STEPS: Final = 2_000_000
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
    call: array[int] = array("i")
    return_: array[int] = array("i")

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
    transaction_count, nodes = graph.transactions, graph.nodes
    size = nodes + transaction_count if graph.split else nodes
    after: list[list[int]] = [[] for _ in range(size)]
    if not graph.split:
        for edges in (*graph.before, graph.overwrites):
            for source, target in zip(in_time(edges.source), edges.target, strict=True):
                after[source].append(target)
        return after
    for edges in graph.before:
        for source, target in zip(in_time(edges.source), edges.target, strict=True):
            after[nodes + source].append(target)
    for source, target in zip(graph.overwrites.source, graph.overwrites.target, strict=True):
        after[source].append(nodes + target if target < transaction_count else target)
    for start in range(transaction_count):
        after[start].append(nodes + start)
    return after


def add_time(graph: Graph, after: list[list[int]]) -> None:
    """Add real-time order to `after`, through a chain of auxiliary nodes that keeps the edge count linear."""
    commit = graph.commit
    events = [(position, t, True) for t, position in enumerate(graph.return_) if position != NEVER]
    events += [(position, t, False) for t, position in enumerate(graph.call)]
    # Consecutive returns share one time node, which precedes all later calls.
    time_node, follows_return = -1, False
    for _, t, returned in in_time(sorted(events)):
        if not returned:
            follows_return = False
            if time_node >= 0:
                after[time_node].append(t)
            continue
        if not follows_return:
            after.append([])
            if time_node >= 0:
                after[time_node].append(len(after) - 1)
            time_node, follows_return = len(after) - 1, True
        after[t + commit].append(time_node)


def schedule(graph: Graph) -> array[int] | None:
    """Schedule each node as early as possible, and return the commit nodes that still miss their return time.

    Return None if there is a cycle. A valid order exists if and only if the result is an empty array.
    """
    after = successors(graph)
    in_degree = [0] * len(after)
    for others in after:
        for other in others:
            in_degree[other] += 1

    # Kahn's algorithm: a node is ready once all its predecessors are. Nodes on a cycle never become ready.
    ready = [node for node, remaining in enumerate(in_degree) if not remaining]
    if not graph.call:
        for node in ready:  # The loop extends the list.
            for other in after[node]:
                remaining = in_degree[other] - 1
                in_degree[other] = remaining
                if not remaining:
                    ready.append(other)
        return array("i") if len(ready) == len(after) else None
    # A node's earliest time is the latest call among itself and its ancestors. Only start nodes have a call.
    earliest = [*graph.call, *([-1] * (len(after) - graph.transactions))]
    for node in ready:
        now = earliest[node]
        for other in after[node]:
            if earliest[other] < now:
                earliest[other] = now
            remaining = in_degree[other] - 1
            in_degree[other] = remaining
            if not remaining:
                ready.append(other)
    if len(ready) < len(after):
        return None
    first_commit = graph.commit
    return array(
        "i", [node for node, returned_at in enumerate(graph.return_, first_commit) if earliest[node] > returned_at]
    )


def cycle(graph: Graph) -> array[int]:
    """A short cycle: the shortest, unless finding it takes more than MAX_STEPS. Empty if there is none."""
    return array("i", shortest_cycle(successors(graph), MAX_STEPS))


def overtaking(graph: Graph, late: Sequence[int]) -> array[int]:
    """Return a short path that contradicts real time: its last transaction returned before its first was called.

    `late` is the result of `schedule`. The path is the shortest, unless finding that exceeds the step limit.
    """
    after = successors(graph)
    predecessors: list[list[int]] = [[] for _ in after]
    for node, others in enumerate(after):
        for other in others:
            predecessors[other].append(node)
    best: list[int] = []
    steps = 0

    def shorter_path_to(end: int) -> list[int]:
        """Search backwards, breadth first, for a transaction that was called after `end` returned."""
        nonlocal steps
        returned_at = graph.return_[end - graph.commit]
        next_on_path = {end: end}
        layer, depth = [end], 1
        while layer and (not best or depth + 1 < len(best)):
            reached = []
            for node in layer:
                for other in predecessors[node]:
                    steps += 1
                    if other in next_on_path:
                        continue
                    next_on_path[other] = node
                    if other < graph.transactions and graph.call[other] > returned_at:
                        path = [other]
                        while path[-1] != end:
                            path.append(next_on_path[path[-1]])
                        return path
                    reached.append(other)
            layer, depth = reached, depth + 1
        return []

    for end in late:
        best = shorter_path_to(end) or best
        if best and (len(best) == 2 or steps > MAX_STEPS):
            break
    return array("i", best)


def chronological(graph: Graph, return_: Sequence[int]) -> array[int]:
    """Sort the transactions topologically by the acyclic `before` edges, staying close to return order."""
    predecessors: list[list[int]] = [[] for _ in range(graph.transactions)]
    for edges in graph.before:
        for source, target in zip(edges.source, edges.target, strict=True):
            predecessors[target].append(source)

    # Depth-first search along incoming edges: emit each transaction after its predecessors.
    order = array("i")
    status = bytearray(graph.transactions)  # 0: unvisited, 1: waiting for its predecessors, 2: in the order.
    for root in sorted(range(graph.transactions), key=return_.__getitem__):
        stack = [root]
        while stack:
            node = stack[-1]
            if status[node] == 0:
                status[node] = 1
                stack += [other for other in predecessors[node] if not status[other]]
            else:
                stack.pop()
                if status[node] == 1:
                    status[node] = 2
                    order.append(node)
    return order
