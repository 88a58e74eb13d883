"""The options and results of a linearizability search.

A *configuration* is a search state: the linearized operations and the resulting model state. A *segment* is the part of
a history around the point where the search is stuck, which is checked on its own.
"""

from collections.abc import Sequence
from enum import IntEnum, IntFlag
from typing import Final

from msgspec import Struct

from .meter import StopReason

STALL_CONFIGURATIONS: Final = 1_000
"""Number of configurations without progress before the depth-first search first checks a segment."""


class PruningRule(IntFlag):
    """Pruning rules, explained in _native/window.hpp. Tests verify that none changes a verdict."""

    GREEDY = 1  # Linearize a read as soon as it is legal.
    SYMMETRY = 2  # Try only one of several identical operations.
    DEAD = 4  # Put writes that no later operation reads just before another write.
    LIVE = 8  # Look ahead, and do not overwrite a value that is still needed.
    DOMINANCE = 16  # Prefer a configuration that used fewer timed-out operations.


ALL_RULES = PruningRule.GREEDY | PruningRule.SYMMETRY | PruningRule.DEAD | PruningRule.LIVE | PruningRule.DOMINANCE


class SearchMethod(IntEnum):
    """A search strategy. ALL alternates between the others.

    REPAIR applies only to registers, and cannot prove a history invalid.
    """

    ALL = 0
    DEPTH = 1
    BREADTH = 2
    SEGMENT = 3
    REPAIR = 4  # Build one order, and change earlier choices when it is stuck.


class SearchResult(Struct, frozen=True):
    """The result of a search. Operations are identified by their numbers in the columns.

    Attributes:
        valid: Whether the history is linearizable, or None if a limit was reached.
        method: The strategy that decided.
        reason: The limit that was reached.
        order: A linearization if valid. Otherwise empty, or a partial one up to the return of `operation`.
        operation: The operation at whose return the search got stuck. For an invalid history without the LIVE rule,
            this ends the shortest non-linearizable prefix.
        since: For SEGMENT, the operation whose call or return begins a segment that fails from any state.
        states: For BREADTH, the possible states just before `operation` returns.
        configurations: The number of configurations visited.
    """

    valid: bool | None
    method: SearchMethod = SearchMethod.ALL
    reason: StopReason = StopReason.NONE
    order: Sequence[int] = ()
    operation: int | None = None
    since: int | None = None
    states: tuple[int, ...] = ()
    configurations: int = 0


class Sweep(Struct, frozen=True):
    """The result of one search of bounded width (_native/frontier.hpp). With a `reason`, it reached a limit."""

    reason: StopReason
    configurations: int
    stuck_at: int | None = None
    """The operation at whose return no configuration was left."""
    is_exact: bool = False
    """Whether no configuration was dropped or merged."""
    updates: Sequence[tuple[int, int]] = ()
    """The event position and the operation of each applied update. A timed-out one stands for any equal one."""
