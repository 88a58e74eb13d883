"""The *features* of a search: its strategies, and the conditions that only some of its runs create.

A feature has the name under which `RunCoverage.avoided` rules it out.
"""

from collections.abc import Iterator
from typing import Final

from splitbrain.reports.metrics.search_cost import SearchCost

from ..definition.test import Test
from .risky_settings import LARGE_VALUES, TIME_SKIPS
from .strategies import STRATEGIES

POWER: Final = "power"
LARGE_CLUSTER: Final = "servers"
LARGE_CLUSTER_SIZE: Final = 5

LABELS: Final[dict[str, str]] = {
    **{kind: strategy.label for kind, strategy in STRATEGIES.items()},
    POWER: "power failures",
    TIME_SKIPS: "skipped time",
    LARGE_VALUES: "large values",
    LARGE_CLUSTER: f"{LARGE_CLUSTER_SIZE} servers",
}
"""The name of each feature in messages, in display order."""


def planned_features(test: Test, effort: SearchCost) -> Iterator[str]:
    """Yield the features that a planned run is meant to have. Those that depend on chance are left out."""
    yield effort.kind
    if has_large_cluster(effort):
        yield LARGE_CLUSTER
    if aim := test.plan and test.plan.aim:
        if "blackout" in aim.moves:
            yield POWER
        if "idle" in aim.moves:
            yield TIME_SKIPS
        if aim.enlarges_values:
            yield LARGE_VALUES


def has_large_cluster(effort: SearchCost) -> bool:
    return ("servers", LARGE_CLUSTER_SIZE) in effort.sizes
