"""The neighbours that the message `topology` suggests to each node in the broadcast workload."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial

Neighbours = Mapping[str, Sequence[str]]


def grid(names: Sequence[str]) -> Neighbours:
    """Arrange the nodes in a grid that is as square as possible."""
    width = math.ceil(math.sqrt(len(names)))
    return _joined(
        names,
        # `other` is below `one`, or to its right in the same row.
        lambda one, other: other - one == width or (other - one == 1 and other % width != 0),
    )


def line(names: Sequence[str]) -> Neighbours:
    """Connect each node to its predecessor and successor."""
    return _joined(names, lambda one, other: other - one == 1)


def tree(children: int, names: Sequence[str]) -> Neighbours:
    """Arrange the nodes in a tree with up to `children` children per node."""
    return _joined(names, lambda one, other: (other - 1) // children == one)


def total(names: Sequence[str]) -> Neighbours:
    """Connect every pair of nodes."""
    return _joined(names, lambda one, other: True)


def _joined(names: Sequence[str], joins: Callable[[int, int], bool]) -> Neighbours:
    """Return each node's neighbours. The nodes at indices i < j are neighbours if `joins(i, j)`."""
    return {
        name: [other for j, other in enumerate(names) if j != i and joins(min(i, j), max(i, j))]
        for i, name in enumerate(names)
    }


TOPOLOGIES: Mapping[str, Callable[[Sequence[str]], Neighbours]] = {
    "grid": grid,
    "line": line,
    "tree": partial(tree, 2),
    "tree2": partial(tree, 2),
    "tree3": partial(tree, 3),
    "tree4": partial(tree, 4),
    "total": total,
}
