"""Counts the work of each search strategy, and picks the one that is furthest behind its share.

For example, random faults have a share of 1 and walks a share of 2. If they have cost 1,000 and 1,600 operations
so far, their work per share is 1,000 and 800, so a walk runs next.
"""

from collections import Counter
from collections.abc import Collection, Mapping

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.family import KILLS
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import RunKind
from splitbrain.reports.model.reason_codes import LARGE_VALUES
from splitbrain.support.units import SECOND

from ..pipeline.run import RunResult
from .coverage_table import CoverageTable, SearchPosition


def work_of(result: RunResult) -> int:
    """The cost of a run, counted in operations."""
    record, servers = result.record, result.test.servers
    starts = servers + sum(len(effect.targets) for effect in record.effects if effect.family in KILLS)
    server_seconds = servers * (record.ended_at - record.started_at) // SECOND
    is_enlarged = LARGE_VALUES in result.test.chosen
    operations = len(result.history) * (search_tuning.WORK_OF_LARGE_VALUE if is_enlarged else 1)
    return operations + search_tuning.WORK_OF_START * starts + search_tuning.WORK_OF_SECOND * server_seconds


class WorkLedger:
    """Tracks the work of each strategy. Runs that are unlikely to find anything new are charged extra.

    A run with random faults that replaces an unsuitable strategy counts as their work.
    """

    def __init__(
        self,
        shares: Mapping[RunKind, float],
        tried: Collection[str],
        stalls: CoverageTable,
        position: SearchPosition,
        *,
        owns_files: bool,
        has_failovers: bool,
    ) -> None:
        self.stalls = stalls  # the suspension points tried so far
        self.first_start = 0  # the shortest known time that the servers need to start
        self.runs: Counter[RunKind] = Counter()
        self.avoided: set[str] = set()
        """The strategies and sizes that do not suit the system."""
        self.kinds = tuple(shares)
        self.has_replacement = False
        self._shares = shares
        self._has_failovers = has_failovers
        self._tried_sites = {*tried}
        self._point_weight = 1 if owns_files else search_tuning.APPLICATION_CRASH_POINT_COST
        """The cost factor of crash-point and suspension runs. It makes them rare for an application, whose files mostly
        belong to a well-tested database.
        """
        self._work = Counter({kind: round(position.leads.get(kind, 0) * share) for kind, share in shares.items()})
        self._last_work: dict[RunKind, int] = {}
        # `has_sites`: some run changed a file, so crash points (*sites*) exist. `_is_exhausted`: few are left to try.
        self.has_sites = self._is_exhausted = False

    def add(self, kind: RunKind, work: int, coverage: RunCoverage) -> None:
        work = work or self._expected_work(kind)  # The work is 0 if the run produced no result.
        self.runs[kind] += 1
        self.avoided.update(coverage.avoided)
        self._last_work[kind] = work
        self.has_sites |= coverage.has_sites
        if kind == "aimed":
            self._is_exhausted = self._has_few_sites_left(coverage)
        penalty = search_tuning.NO_NEW_SITES_COST if kind == "aimed" and self._is_exhausted else 1
        is_replacement = kind in coverage.avoided
        self.has_replacement |= is_replacement
        self._work["drawn" if is_replacement else kind] += work * penalty
        self._tried_sites.update(coverage.tried)
        self.first_start = min(filter(None, (self.first_start, coverage.first_start)), default=0)
        if coverage.stalled:
            self.stalls.add(coverage)
        if self.runs["aimed"] and not self.has_sites and self.runs.total() >= search_tuning.MAX_RUNS_WITHOUT_SITES:
            self.avoided.add("aimed")

    def leads(self) -> dict[str, int]:
        """Return how far each strategy's work per share is ahead. One that does not suit the system comes last."""
        work = {kind: self._work[kind] / self._shares[kind] for kind in self.kinds if kind not in self.avoided}
        least, most = min(work.values(), default=0), max(work.values(), default=0)
        return {kind: round(work.get(kind, most) - least) for kind in self.kinds}

    def next_strategy(self, started_runs: dict[RunKind, int]) -> RunKind:
        """Return the strategy furthest behind its share. An unfinished run is assumed to cost as much as the last."""

        def work(kind: RunKind) -> float:
            """Return the strategy's work per share."""
            done_and_running = self._work[kind] + (started_runs[kind] - self.runs[kind]) * self._expected_work(kind)
            weight = self._point_weight if kind in ("aimed", "stall") else 1
            handicap = (weight - 1) * self._expected_work("drawn")  # so that a rare kind does not come first
            return handicap + weight * done_and_running / self._shares[kind]

        kinds: list[RunKind] = [kind for kind in self.kinds if kind not in self.avoided]
        # Without failovers, crash-point runs take turns with random runs and walks while new points remain.
        takes_turns = {"aimed", "drawn"} <= {*kinds} and self._point_weight == 1
        takes_turns &= not (self._has_failovers or self._is_exhausted)
        if takes_turns and started_runs["aimed"] <= started_runs["drawn"] + started_runs.get("walk", 0):
            # Tiny random-fault runs would use up the user's --seeds.
            return "aimed"
        return min(kinds, key=work) if kinds else "drawn"

    def _has_few_sites_left(self, coverage: RunCoverage) -> bool:
        """Return whether few crash points are left to try, given the latest crash-point run."""
        newly_tried = set(coverage.tried) - self._tried_sites
        if coverage.untried:  # Some known points remain. They may be unreachable, so give up once progress stops.
            return self.runs["aimed"] > search_tuning.UNTRIED_SITE_RUNS and not newly_tried
        # The first run does not decide this, because it skips the expensive ways to reach new points.
        return self.runs["aimed"] > 1 and len(newly_tried) < search_tuning.MIN_FAULTS_PER_ROUND

    def _expected_work(self, kind: RunKind) -> int:
        return self._last_work.get(kind) or max(self._last_work.values(), default=1)
