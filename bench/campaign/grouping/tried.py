"""Sums up the features (bench/search/features.py) that runs have had, according to their rows."""

from dataclasses import dataclass, field

from splitbrain.reports.metrics.search_cost import OLD_WALKS, SearchCost
from splitbrain.systems import large_values

from ...search.features import LARGE_CLUSTER, POWER, has_large_cluster
from ...search.risky_settings import LARGE_VALUES, TIME_SKIPS
from ..execution.row import ResultRow


@dataclass
class TriedFeatures:
    """`steps` counts those of walks."""

    names: set[str] = field(default_factory=set)
    steps: int = 0
    random_fault_types: set[str] = field(default_factory=set)

    def add(self, row: ResultRow) -> None:
        effort = row.effort or SearchCost("drawn")
        fault_types = set(row.tested.episodes if row.tested else ())  # those that had an effect
        if effort.kind == "drawn":
            self.random_fault_types |= fault_types
        if effort.kind != "drawn" or fault_types:
            self.names.add("walk" if effort.kind in OLD_WALKS else effort.kind)
        self.steps += effort.scenes + effort.steps
        self.names |= fault_types & {POWER, TIME_SKIPS}
        if (large_values.OPTION, "large") in row.options:
            self.names.add(LARGE_VALUES)
        if has_large_cluster(effort) and ("servers", row.servers) in effort.sizes:  # A refused size is reset.
            self.names.add(LARGE_CLUSTER)
