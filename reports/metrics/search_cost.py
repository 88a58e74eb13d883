"""The work that a search has put into each kind of run."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Literal

from msgspec import Struct

from ..formatting.text import pluralize
from .crash_points import SiteCoverage

RunKind = Literal["aimed", "drawn", "walk", "stall"]


class SearchCost(Struct, frozen=True, omit_defaults=True):
    """One run of a search, without its repeats."""

    kind: RunKind
    sizes: tuple[tuple[str, int], ...] = ()
    """The fields of the test that the search has chosen, such as `servers`, with their values."""
    work: int = 0
    """Its cost, counted in operations (bench/search/scheduler.py). It is 0 if the run came to no result."""
    scenes: int = 0


@dataclass
class Efforts:
    """The sum of many runs."""

    runs: Counter[RunKind] = field(default_factory=Counter)
    scenes: int = 0
    with_servers: Counter[int] = field(default_factory=Counter)
    """The number of walks with each number of servers that the search has chosen."""

    def add(self, run: SearchCost) -> None:
        self.runs[run.kind] += 1
        self.scenes += run.scenes
        self.with_servers.update(value for name, value in run.sizes if name == "servers")

    def sentence(self, sites: SiteCoverage) -> str:
        """For example: 2 crash-point runs stopped servers at 20 of 31 crash points; 1 run had random faults."""
        runs = self.runs
        tried = f"{len(sites.tried):,} of {pluralize(len(sites.seen), 'crash point')}"
        stopped = f"stopped servers at {tried}" if sites.seen else "saw no file changes"
        sizes = ", ".join(
            f"{pluralize(walks, 'run')} used {servers} servers" for servers, walks in sorted(self.with_servers.items())
        )
        larger = f" ({sizes})" if sizes else ""
        stall_points = pluralize(len(sites.stalled), "location")
        churn_runs = pluralize(runs["walk"], "run")
        churn = f"tested {pluralize(self.scenes, 'quorum change')}{larger}"
        parts: dict[RunKind, str] = {
            "aimed": f"{pluralize(runs['aimed'], 'crash-point run')} {stopped}",
            "walk": f"{churn_runs} {churn}",
            "stall": f"{pluralize(runs['stall'], 'run')} suspended threads at {stall_points}",
            "drawn": f"{pluralize(runs['drawn'], 'run')} had random faults",
        }
        return "; ".join(words for kind, words in parts.items() if runs[kind])
