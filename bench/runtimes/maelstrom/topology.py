"""The neighbours that the message `topology` suggests to each node in the broadcast workload."""

import math
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from splitbrain.systems.topology import Neighbours, grid, line, total, tree


def _wide_grid(names: Sequence[str]) -> Neighbours:
    """Round the width up, and list the neighbours in the order of `names`."""
    neighbours = grid(names, width=math.ceil(math.sqrt(len(names))))
    return {name: tuple(sorted(others, key=names.index)) for name, others in neighbours.items()}


TOPOLOGIES: Mapping[str, Callable[[Sequence[str]], Neighbours]] = {
    "grid": _wide_grid,
    "line": line,
    "tree": partial(tree, children=2),
    "tree2": partial(tree, children=2),
    "tree3": partial(tree, children=3),
    "tree4": partial(tree, children=4),
    "total": total,
}
