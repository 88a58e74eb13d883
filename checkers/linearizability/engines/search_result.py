"""Options and answer of a search for a linearization, the same for native code and its twin in Python."""

from collections.abc import Sequence
from enum import IntEnum, IntFlag
from typing import Final

from msgspec import Struct

from .meter import StopReason

PATIENCE: Final = 1_000
"""How many configurations to hold without getting any further before the first look at a segment."""


class PruningRule(IntFlag):
    """Rules that prune the search, explained in python/configurations.py. None changes an answer, as tests verify."""

    GREEDY = 1
    SYMMETRY = 2
    DEAD = 4
    LIVE = 8
    DOMINANCE = 16


ALL_RULES = PruningRule.GREEDY | PruningRule.SYMMETRY | PruningRule.DEAD | PruningRule.LIVE | PruningRule.DOMINANCE


class SearchMethod(IntEnum):
    """How to search: all ways in turns, or one of them alone. An answer says which one gave it.

    REPAIR is for registers, and finds only linearizations.
    """

    ALL = 0
    DEPTH = 1
    BREADTH = 2
    SEGMENT = 3
    REPAIR = 4


class SearchResult(Struct, frozen=True):
    """What a search found out. Operations are given by their numbers in the columns.

    `valid` is None where a limit, the `reason`, was reached; else `way` is the one that decided. `order` is a
    linearization, if there is one. `operation` is how far the search got: the one at whose return there was no way to
    go on. Without LIVE that is the end of the shortest prefix that is not linearizable; breadth first, `states` are
    those possible just before. By a segment, there is no order from the call or return of `since` on, whatever was
    before. If there is no linearization, `order` is empty, or a partial one that ends at the return of `operation`.
    """

    valid: bool | None
    way: SearchMethod = SearchMethod.ALL
    reason: StopReason = StopReason.NONE
    order: Sequence[int] = ()
    operation: int | None = None
    since: int | None = None
    states: tuple[int, ...] = ()
    configurations: int = 0


class Sweep(Struct, frozen=True):
    """The result of one search of bounded width (python/frontier.py). With a `reason`, it reached a limit."""

    reason: StopReason
    configurations: int
    stuck_at: int | None = None
    """The operation at whose return no configuration was left."""
    is_exact: bool = False
    """Whether no configuration was dropped or merged."""
    updates: Sequence[tuple[int, int]] = ()
    """The event position and the operation of each applied update. A timed-out one stands for its class."""
