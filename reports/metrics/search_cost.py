"""Counts the work that a search has spent on each strategy."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Literal

from msgspec import Struct

from ..formatting.text import pluralize
from .crash_points import SiteCoverage

RunKind = Literal["aimed", "drawn", "walk", "dense", "stall", "hot"]
"""The stored names of crash points, random faults, quorum churn, dense walks, thread suspension and hot keys."""


class SearchCost(Struct, frozen=True, omit_defaults=True):
    """The cost of one search run, excluding its reruns."""

    kind: RunKind
    sizes: tuple[tuple[str, int], ...] = ()
    """The fields of the test that the search has chosen, such as `servers`, with their values."""
    work: int = 0
    """The cost in operations (see `bench/search/scheduler.py`), or 0 if the run produced no result."""
    scenes: int = 0  # The number of quorum changes.
    steps: int = 0  # The number of steps of dense walks.


@dataclass
class SearchTotals:
    """The totals of many search runs. `scenes` counts quorum changes, and `steps` those of dense walks."""

    runs: Counter[RunKind] = field(default_factory=Counter)
    scenes: int = 0
    steps: int = 0
    with_servers: Counter[int] = field(default_factory=Counter)
    """The number of quorum churn runs for each cluster size that the search chose."""

    def add(self, run: SearchCost) -> None:
        self.runs[run.kind] += 1
        self.scenes += run.scenes
        self.steps += run.steps
        if run.kind == "walk":
            self.with_servers.update(value for name, value in run.sizes if name == "servers")

    def sentence(self, sites: SiteCoverage) -> str:
        """For example: 2 crash-point runs stopped servers at 20 of 31 crash points; 1 run had random faults."""
        runs = self.runs
        tried = f"{len(sites.tried):,} of {pluralize(len(sites.seen), 'crash point')}"
        stopped = f"stopped servers at {tried}" if sites.seen else "saw no file changes"
        sizes = ", ".join(
            f"{pluralize(count, 'run')} used {servers} servers" for servers, count in sorted(self.with_servers.items())
        )
        larger = f" ({sizes})" if sizes else ""
        stall_points = pluralize(len(sites.stalled), "location")
        churn_runs = pluralize(runs["walk"], "run")
        churn = f"tested {pluralize(self.scenes, 'quorum change')}{larger}"
        parts: dict[RunKind, str] = {
            "aimed": f"{pluralize(runs['aimed'], 'crash-point run')} {stopped}",
            "walk": f"{churn_runs} {churn}",
            "dense": f"{pluralize(runs['dense'], 'run')} tested {pluralize(self.steps, 'step')} of dense walks",
            "stall": f"{pluralize(runs['stall'], 'run')} suspended threads at {stall_points}",
            "hot": f"{pluralize(runs['hot'], 'run')} had a hot key",
            "drawn": f"{pluralize(runs['drawn'], 'run')} had random faults",
        }
        return "; ".join(text for kind, text in parts.items() if runs[kind])
