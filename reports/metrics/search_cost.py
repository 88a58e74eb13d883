"""The work that a search has spent on a run."""

from typing import Literal

from msgspec import Struct

RunKind = Literal["aimed", "drawn", "walk", "dense", "stall", "hot", "narrow", "combined"]
"""The stored names of crash points, random faults, quorum churn, dense walks, thread suspension, hot keys, and
narrow and combined walks."""


class SearchCost(Struct, frozen=True, omit_defaults=True):
    """The cost of one search run, excluding its reruns."""

    kind: RunKind
    sizes: tuple[tuple[str, int], ...] = ()
    """The fields of the test that the search has chosen, such as `servers`, with their values."""
    work: int = 0
    """The cost in operations (see `bench/search/scheduler.py`), or 0 if the run produced no result."""
    scenes: int = 0  # The number of steps of quorum churn.
    steps: int = 0  # The number of steps of dense, narrow or combined walks.
