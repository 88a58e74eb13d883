"""A segment tree that tracks which points become free while intervals are removed.

monitors.py uses it to find instants at which no value is certainly in a container. For example, with `range(0, 3)` and
`range(2, 4)` over five points, only point 4 is free. Removing the first interval frees 0 and 1.
"""

from collections import defaultdict
from collections.abc import Iterable


class Coverage:
    """Intervals over the points below `size`. A point is `free` once at most `tolerated` intervals cover it.

    An interval is counted in the O(log n) nodes that span it. The depth of a node is the sum of the counts from the
    root to it, capped at `tolerated + 1`. Depths only fall, so all removals together update each node that often.
    """

    def __init__(self, size: int, intervals: Iterable[range], tolerated: int = 0) -> None:
        self.free = bytearray(size)
        self._size = size
        self._cap = tolerated + 1
        # Node 1 is the root, node n has the children 2n and 2n + 1, and point p is the leaf `size + p`.
        self._counts = [0] * (2 * size)
        self._depths = [0] + [self._cap] * (2 * size - 1)  # Entry 0 acts as the root's parent.
        self._has_free = bytearray(2 * size)  # Whether any point below the node is free.
        self._waiting: defaultdict[int, list[int]] = defaultdict(list)
        for interval in intervals:
            for node in self._nodes(interval):
                self._counts[node] += 1
        self._update([1])

    def wait(self, interval: range, waiter: int) -> None:
        """Make `remove` return the waiter when a point of the interval becomes free. None may be free yet."""
        for node in self._nodes(interval):
            self._waiting[node].append(waiter)

    def remove(self, interval: range) -> list[int]:
        """Remove one of the intervals, and return the waiters that this wakes. A waiter may be woken repeatedly."""
        nodes = self._nodes(interval)
        for node in nodes:
            self._counts[node] -= 1
        return self._update(nodes)

    def _update(self, nodes: list[int]) -> list[int]:
        """Propagate lower depths from these nodes to the leaves, and return the waiters above newly free points."""
        depths, counts, has_free, size = self._depths, self._counts, self._has_free, self._size
        woken: list[int] = []
        while nodes:
            node = nodes.pop()
            depth = depths[node >> 1] + counts[node]
            if depth >= depths[node]:
                continue
            depths[node] = depth
            if node < size:
                nodes += (2 * node, 2 * node + 1)
                continue
            self.free[node - size] = 1
            while node and not has_free[node]:
                has_free[node] = 1
                woken += self._waiting.pop(node, ())
                node >>= 1
        return woken

    def _nodes(self, interval: range) -> list[int]:
        """Return the nodes whose leaves together are exactly the interval."""
        low, high = interval.start + self._size, interval.stop + self._size
        nodes = []
        while low < high:
            if low & 1:
                nodes.append(low)
            if high & 1:
                nodes.append(high - 1)
            low, high = (low + 1) >> 1, high >> 1
        return nodes
