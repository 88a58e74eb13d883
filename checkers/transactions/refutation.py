"""Proves by cases that a small polygraph has no order. It shares no code with `polygraph`, whose results it checks.

A *polygraph* has certain edges and choices between further edges. For example, with the certain edges 0 → 1 → 2, a
choice between 1 → 0 and 2 → 0 is refuted, because both close a cycle. Bit b of `reach[a]` says that a reaches b.
"""

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Final

type Edges = Sequence[tuple[int, int]]
type Choice = tuple[Edges, ...]
"""Alternative sets of edges, called sides. All edges of at least one side must hold."""

MAX_STEPS: Final = 300_000
"""The number of choices that may be examined before the proof is given up."""


def is_refuted(
    nodes: int, certain: Edges, choices: Sequence[Choice], spent: Callable[[], bool] = lambda: False
) -> bool:
    """Return whether every combination of choices provably closes a cycle. Return False at the step or time limit."""
    steps = 0

    def refutes(reach: list[int] | None, open_choices: Sequence[Choice], depth: int) -> bool:
        """Rule out sides of choices, with at most `depth` nested assumptions, until a cycle remains."""
        nonlocal steps
        if reach is None:
            return True
        while depth and steps < MAX_STEPS and not spent():
            known = reach
            # Drop the choices that already have a side that holds.
            open_choices = [
                each for each in open_choices if not any(all(known[a] >> b & 1 for a, b in side) for side in each)
            ]
            steps += len(open_choices) + 1
            for sides in open_choices:
                unrefuted = (side for side in sides if not refutes(_with_edges(reach, side), open_choices, depth - 1))
                # With no side left, the choice is refuted. With one, that side is forced. With two, nothing follows.
                possible = [*islice(unrefuted, 2)]
                if len(possible) < 2:
                    reach = _with_edges(reach, possible[0]) if possible else None
                    if reach is None:
                        return True
            if reach == known:
                break
        return False

    start = _with_edges([1 << node for node in range(nodes)], certain)
    return any(refutes(start, choices, depth) for depth in range(len(choices) + 1))


def _with_edges(reach: list[int], edges: Iterable[tuple[int, int]]) -> list[int] | None:
    """Add edges to a transitive closure, which has a reachability bit mask per node. Return None on a cycle."""
    for a, b in edges:
        if reach[b] >> a & 1:
            return None
        if not reach[a] >> b & 1:
            reach = [each | reach[b] if each >> a & 1 else each for each in reach]
    return reach
