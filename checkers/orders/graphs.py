"""Strongly connected components, shortest paths and cycles, and topological orders of graphs with numbered nodes.

networkx has these algorithms too, and the tests compare with it. It is not used here, because loading it takes longer
than most checks.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from heapq import heapify, heappop, heappush


def components(nodes: Iterable[int], successors: Callable[[int], Iterable[int]]) -> Iterator[list[int]]:
    """The strongly connected components of more than one node, with their nodes in ascending order.

    Tarjan, "Depth-first search and linear graph algorithms" (SIAM J. Comput. 1972), without recursion.
    """
    # `number` is the visit order, and `path` has the visited nodes without a component yet. `low` is the lowest number
    # on `path` that a node is known to reach. `work` replaces the call stack.
    number: dict[int, int] = {}
    low: dict[int, int] = {}
    path: list[int] = []
    on_path: set[int] = set()
    for root in nodes:
        if root in number:
            continue
        number[root] = low[root] = len(number)
        path.append(root)
        on_path.add(root)
        work = [(root, iter(successors(root)))]
        while work:
            node, following = work[-1]
            for after in following:
                if after not in number:
                    number[after] = low[after] = len(number)
                    path.append(after)
                    on_path.add(after)
                    work.append((after, iter(successors(after))))
                    break
                if after in on_path:
                    low[node] = min(low[node], number[after])
            else:
                work.pop()
                if work:
                    low[work[-1][0]] = min(low[work[-1][0]], low[node])
                if low[node] == number[node]:
                    component = _split_off(path, node)
                    on_path.difference_update(component)
                    if len(component) > 1:
                        yield sorted(component)


def _split_off(path: list[int], node: int) -> list[int]:
    start = len(path) - 1
    while path[start] != node:
        start -= 1
    component = path[start:]
    del path[start:]
    return component


def shortest_path(start: int, end: int, successors: Callable[[int], Iterable[int]]) -> Sequence[int] | None:
    """Return a shortest path of at least one edge from `start` to `end`, including both, or None if there is none."""
    before: dict[int, int] = {}
    work = deque((start,))
    while work:
        node = work.popleft()
        for after in successors(node):
            if after in before:
                continue
            before[after] = node
            if after == end:
                return [*_path(before, start, node), end]
            work.append(after)
    return None


def shortest_cycle(after: Sequence[Sequence[int]], max_steps: int) -> list[int]:
    """The nodes of a shortest cycle, in a graph without edges from a node to itself; empty if there is none.

    After `max_steps` edges the search stops with the shortest cycle so far.
    """
    cyclic_components = components(range(len(after)), after.__getitem__)
    component = {node: number for number, nodes in enumerate(cyclic_components) for node in nodes}
    best: list[int] = []
    steps = 0

    def shorter_through(start: int) -> list[int]:
        """Search breadth first for a cycle through `start` that is shorter than `best`. Return [] if there is none."""
        nonlocal steps
        before = {start: start}
        layer, depth = [start], 1
        while layer and (not best or depth < len(best)):
            reached = []
            for node in layer:
                for other in after[node]:
                    steps += 1
                    if other == start:
                        return _path(before, start, node)
                    if other not in before and component.get(other) == component[start]:
                        before[other] = node
                        reached.append(other)
            layer, depth = reached, depth + 1
        return []

    for start in sorted(component):
        best = shorter_through(start) or best
        if len(best) == 2 or steps > max_steps:
            break
    return best


def topological_order(after: Sequence[Sequence[int]], ranks: Sequence[float]) -> list[int]:
    """Sort the nodes topologically, preferring lower ranks (Kahn 1962). Omit nodes on or after a cycle."""
    in_degree = [0] * len(after)
    for targets in after:
        for target in targets:
            in_degree[target] += 1
    ready = [(ranks[node], node) for node, count in enumerate(in_degree) if not count]
    heapify(ready)
    order = []
    while ready:
        _, node = heappop(ready)
        order.append(node)
        for target in after[node]:
            in_degree[target] -= 1
            if not in_degree[target]:
                heappush(ready, (ranks[target], target))
    return order


def _path(before: dict[int, int], start: int, end: int) -> list[int]:
    path = [end]
    while path[-1] != start:
        path.append(before[path[-1]])
    return path[::-1]
