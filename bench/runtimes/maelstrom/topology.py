"""The neighbours that the message `topology` suggests to each node in the broadcast workload."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial

Neighbours = Mapping[str, Sequence[str]]


def grid(names: Sequence[str]) -> Neighbours:
    """A grid that is as square as it can be."""
    width = math.ceil(math.sqrt(len(names)))
    return _joined(
        names,
        lambda one, other: other - one == width or (other - one == 1 and other % width != 0),
    )


def line(names: Sequence[str]) -> Neighbours:
    """One after the other."""
    return _joined(names, lambda one, other: other - one == 1)


def tree(children: int, names: Sequence[str]) -> Neighbours:
    """A tree in which each has up to so many children."""
    return _joined(names, lambda one, other: (other - 1) // children == one)


def total(names: Sequence[str]) -> Neighbours:
    """Everybody with everybody."""
    return _joined(names, lambda one, other: True)


def _joined(names: Sequence[str], joins: Callable[[int, int], bool]) -> Neighbours:
    """The neighbours of each, where `joins` says of two places, the smaller one first, whether they are."""
    return {
        name: [other for far, other in enumerate(names) if far != at and joins(min(at, far), max(at, far))]
        for at, name in enumerate(names)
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
