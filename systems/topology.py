"""The neighbours to which each server forwards values. Links go in both directions."""

from collections.abc import Callable, Mapping, Sequence
from math import isqrt
from typing import Final

type Neighbours = Mapping[str, tuple[str, ...]]


def line(names: Sequence[str]) -> Neighbours:
    """Link each server to the previous one and the next one."""
    return _from_links(names, [(number, number + 1) for number in range(len(names) - 1)])


def grid(names: Sequence[str], width: int | None = None) -> Neighbours:
    """Arrange the servers in a grid with horizontal and vertical links. By default, it is roughly square."""
    width = width or max(1, isqrt(len(names)))
    right = [(number, number + 1) for number in range(len(names) - 1) if (number + 1) % width]
    below = [(number, number + width) for number in range(len(names) - width)]
    return _from_links(names, right + below)


def tree(names: Sequence[str], children: int = 4) -> Neighbours:
    """Link each server to its parent and to at most `children` children."""
    return _from_links(names, [((number - 1) // children, number) for number in range(1, len(names))])


def total(names: Sequence[str]) -> Neighbours:
    """Link every pair of servers."""
    return _from_links(names, [(one, other) for one in range(len(names)) for other in range(one)])


def star(names: Sequence[str]) -> Neighbours:
    """Link the first server to all others."""
    return tree(names, max(1, len(names) - 1))


TOPOLOGIES: Final[Mapping[str, Callable[[Sequence[str]], Neighbours]]] = {
    "line": line,
    "grid": grid,
    "tree": tree,
    "star": star,
    "total": total,
}


def _from_links(names: Sequence[str], links: Sequence[tuple[int, int]]) -> Neighbours:
    neighbours: dict[str, list[str]] = {name: [] for name in names}
    for one, other in links:
        neighbours[names[one]].append(names[other])
        neighbours[names[other]].append(names[one])
    return {name: tuple(others) for name, others in neighbours.items()}
