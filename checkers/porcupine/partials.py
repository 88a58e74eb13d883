"""The longest partial linearizations that a search comes across."""

from typing import Any, NamedTuple


class Node(NamedTuple):
    """A linearized operation (its position in the partition), the resulting state, and a link to the previous node."""

    operation: int
    state: Any
    length: int
    before: Node | None


class LongestPartials:
    """Tracks, for each operation, the longest partial linearization that the search built with it.

    The search traverses a tree whose paths are partial linearizations. The longest one through a node ends at its
    deepest descendant. That descendant is propagated upwards on backtracking, which takes constant time per node.
    Linearizations share their common prefixes.
    """

    def __init__(self) -> None:
        self._path: list[Node] = []
        self._deepest: list[Node] = []  # for each node of the path, the deepest one below it so far
        self._longest: dict[int, Node] = {}

    def push(self, operation: int, state: Any) -> None:
        """Record that the search linearized an operation and reached `state`."""
        node = Node(operation, state, len(self._path) + 1, self._path[-1] if self._path else None)
        self._path.append(node)
        self._deepest.append(node)

    def pop(self) -> None:
        """Record that the search backtracked by one operation."""
        operation = self._path.pop().operation
        deepest = self._deepest.pop()
        known = self._longest.get(operation)
        if known is None or deepest.length > known.length:
            self._longest[operation] = deepest
        if self._deepest and deepest.length > self._deepest[-1].length:
            self._deepest[-1] = deepest

    def witness(self) -> list[Node]:
        """Return the last node of the current path, if any. After a successful search, it ends a full linearization."""
        return self._path[-1:]

    def ends(self) -> list[Node]:
        """Unwind the path, and return the distinct last nodes of the longest partial linearizations, longest first."""
        while self._path:
            self.pop()
        distinct = {id(node): node for _, node in sorted(self._longest.items())}
        return sorted(distinct.values(), key=lambda node: -node.length)


def linearization(end: Node) -> list[Node]:
    """The nodes of a partial linearization in order."""
    nodes = []
    node: Node | None = end
    while node is not None:
        nodes.append(node)
        node = node.before
    nodes.reverse()
    return nodes
