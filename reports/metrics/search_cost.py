"""The work that a search has spent on a run."""

from typing import Final, Literal

from msgspec import Struct

RunKind = Literal["aimed", "drawn", "walk", "dense", "stall", "hot", "narrow", "combined"]
"""The stored names of crash points, random faults, walks and thread suspension. The others are those of `OLD_WALKS`."""
OLD_WALKS: Final = ("dense", "hot", "narrow", "combined")
"""The kinds of walks in the stored campaigns of 0.13 and earlier."""


class SearchCost(Struct, frozen=True, omit_defaults=True):
    """The cost of one search run, excluding its reruns."""

    kind: RunKind
    sizes: tuple[tuple[str, int], ...] = ()
    """The fields of the test that the search has chosen, such as `servers`, with their values."""
    work: int = 0
    """The cost in operations (see `bench/search/scheduler.py`), or 0 if the run produced no result."""
    scenes: int = 0  # Some walks of 0.13 and earlier counted their steps here.
    steps: int = 0  # The number of steps of walks.
