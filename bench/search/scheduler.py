"""Chooses the strategy (*kind*) and the variant of each run in a search, by the schedule in rotation.py.

For each run, the caller waits for `is_ready`, gets a plan from `next_test`, and reports the result to `learn`.

Runs execute in parallel, but a search must be the same on any machine and with any number of workers. So work is
counted, not timed, and each plan uses the results of a fixed set of earlier runs, even if more have finished:

- The *ledger* sums up each strategy's work. It lags behind: the strategy of run 20 depends on runs 0 to 14, so runs 15
  to 19 may still be running.
- The *table* counts the tries of each crash point. It lags too: the ninth crash-point run ("aimed") sees the first six.
- Runs with certain fixed numbers are *independent*. They need no earlier result, so idle workers can start them early.

The ledger and the table take runs in order. Their counts, `ledger.runs.total()` and `table.runs`, are therefore also
the position of the next run to add: among all runs, and among the crash-point runs.
"""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace as changed

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.faults.fault_type import SWARM
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import RunKind, SearchCost
from splitbrain.support.units import SECOND

from ..setup.setup import Setup
from ..walks.abilities import abilities_of
from . import rotation, sizes
from .cost_accounting import WorkLedger
from .coverage_table import CoverageTable, SearchPosition
from .crash_points.planning import needs_skip_runs
from .rotation import RANDOM, Rotation, Variant
from .search_strategy import PlannedRun, SearchState
from .strategies import STRATEGIES
from .walks import is_store, needs_jump_runs


def kinds_of(setup: Setup) -> tuple[RunKind, ...]:
    """Return the strategies that apply to a test."""
    schedule = rotation_of(setup)
    return tuple(kind for kind in STRATEGIES if schedule.shares.get(kind) and STRATEGIES[kind].applies(setup))


def rotation_of(setup: Setup) -> Rotation:
    """Return the schedule of a test. A course kit sets its own shares, unless the user has chosen the fault types."""
    lab = setup.system.lab
    if not setup.is_traced:
        schedule = rotation.NODES
    elif lab is not None:
        schedule = rotation.LABS
    elif not is_store(setup):
        schedule = rotation.APPLICATIONS
    else:
        schedule = rotation.STORES if _has_failovers(setup) else rotation.STORES_WITHOUT_FAILOVER
    if not needs_skip_runs(setup):
        schedule = schedule.without(rotation.ONLY_SKIPS)
    if not needs_jump_runs(setup):
        schedule = schedule.without(rotation.ONLY_JUMPS)
    if lab is None or setup.test.faults != SWARM:
        return schedule
    return changed(schedule, shares={"drawn": 1, "walk": lab.churn_share, "stall": lab.suspension_share})


class Scheduler:
    """Plans the runs of one test, numbered from 0. `fixed` names the fields that the user set, even to a default.

    `table` has the points that earlier searches tried and the position at which they stopped. This one updates it.
    """

    def __init__(
        self, setup: Setup, kinds: Sequence[RunKind], table: CoverageTable, fixed: Collection[str] = ()
    ) -> None:
        self._table = table
        self._fixed = {*fixed, *sizes.explicit_sizes(setup.test)}
        self._kinds = kinds
        self._rotation = rotation_of(setup)
        self._turns = Counter(table.position.turns)
        """The number of each strategy's planned runs, including those of earlier searches."""
        self._turns_after: list[Counter[str]] = []  # their values after each run
        self._untried = [kind for kind in self._rotation.first_kinds(self._turns) if kind in kinds]
        """The strategies of the first runs that are still to come."""
        shares = {kind: self._rotation.shares[kind] for kind in kinds if kind in self._rotation.shares}
        self._ledger = WorkLedger(
            shares,
            table.tried,
            table.take_stall_points(),
            table.position,
            owns_files=is_store(setup),
            has_failovers=_has_failovers(setup),
        )
        self._is_traced = setup.is_traced  # external programs, as opposed to Python nodes or services
        self._has_resized_runs = "drawn" in kinds and not self._is_traced
        self._variants: list[Variant] = []
        """The variant of each run so far."""
        self._runs: dict[RunKind, list[int]] = {kind: [] for kind in ("drawn", *kinds)}
        """The numbers of each strategy's runs."""
        self._outcomes: dict[int, tuple[int, RunCoverage]] = {}

    def is_ready(self, number: int) -> bool:
        """Return whether all runs that this run's plan depends on have ended."""
        if self._is_independent(number):
            return True
        if not all(run in self._outcomes for run in range(self._ledger.runs.total(), _known_run_count(number))):
            return False
        if self._is_crash_point_run_waiting():  # No later kind may be decided before that run is planned.
            return False
        # `variant_of` may make this run the latest crash-point run, so the check is repeated.
        return self.variant_of(number).kind != "aimed" or not self._is_crash_point_run_waiting()

    def next_test(self, number: int, setup: Setup) -> PlannedRun:
        """Plan a run, from the test with its seed. Runs must be ready, and in order unless they are independent."""
        variant = self.variant_of(number)
        kind = variant.kind
        if kind == "drawn" and self._is_independent(number):
            return PlannedRun(setup.test, SearchCost("drawn"))
        if kind == "aimed":
            self._add_to_table(self._prerequisite_runs())
        # `_runs[kind]` already includes this run.
        state = SearchState(
            variant, len(self._runs[kind]) - 1, self._fixed | self._ledger.avoided, self._ledger, self._table
        )
        return STRATEGIES[kind].plan_run(setup, state)

    def learn(self, number: int, work: int, coverage: RunCoverage) -> None:
        """Record a finished run, which may be from before the campaign was resumed."""
        # Planning does not use these lists.
        self._outcomes[number] = work, replace(coverage, seen=(), operations=(), interrupted=(), pairs=())

    @property
    def position(self) -> SearchPosition:
        return self._table.position

    @property
    def outcomes(self) -> Mapping[int, tuple[int, RunCoverage]]:
        """The work and the coverage of each finished run, by its number."""
        return self._outcomes

    def final_table(self, last: float, reached: Collection[str] | None = None) -> CoverageTable:
        """The table with all runs up to the number `last`, which had the features `reached`. No run may follow.

        Without `reached`, the table keeps its position.
        """
        ended = [number for number in self._outcomes if number <= last and not self._is_independent(number)]
        self.variant_of(max(ended, default=0))  # Fills `_runs` up to that run.
        self._add_to_table([run for run in self._runs.get("aimed", [])[self._table.runs :] if run <= last])
        ledger, stalls = self._ledger, self._ledger.stalls
        for number in sorted(number for number in ended if number >= ledger.runs.total()):
            ledger.add(self._variants[number].kind, *self._outcome(number))
        if ended and reached is not None:
            turns = self._turns_after[max(ended)]
            skipped = [*filter(self._is_skipped, STRATEGIES)]
            turns.update([kind for kind in self._rotation.first_kinds(turns) if kind in skipped])
            settled = tuple(sorted({*self._table.position.settled, *reached, *ledger.avoided, *skipped}))
            self._table.position = SearchPosition(dict(turns), ledger.leads(), settled)
        self._table.tried.update(stalls.tried)  # `__init__` moved the suspension points to the ledger.
        self._table.failing.update(stalls.failing)
        return self._table

    def variant_of(self, number: int) -> Variant:
        """Return a ready run's variant, deciding earlier ones first. A resumed campaign gets the same ones."""
        if self._is_independent(number):
            variant = self._rotation.independent_run(number)
            return variant if variant.kind in self._kinds else RANDOM
        for undecided in range(len(self._variants), number + 1):
            for known in range(self._ledger.runs.total(), _known_run_count(undecided)):
                self._ledger.add(self._variants[known].kind, *self._outcome(known))
            variant = self.variant_of(undecided) if self._is_independent(undecided) else self._next_variant(undecided)
            self._variants.append(variant)
            self._turns_after.append(self._turns.copy())
            self._runs[variant.kind].append(undecided)
        return self._variants[number]

    def _next_variant(self, number: int) -> Variant:
        kind = "drawn" if self._is_resized(number) else self._next_strategy()
        variant = self._rotation.planned_run(kind, self._turns[kind])
        self._turns[kind] += 1
        return variant

    def _next_strategy(self) -> RunKind:
        while self._untried:
            kind = self._next_untried()
            self._untried.remove(kind)
            if not self._is_skipped(kind):
                return kind
            self._turns[kind] += 1
        return self._ledger.next_strategy({kind: len(runs) for kind, runs in self._runs.items()})

    def _next_untried(self) -> RunKind:
        """Servers that start slowly get long walks. These take turns with the other first runs, which cost far less."""
        follows_long_walk = self._ledger.first_start >= SECOND and self._variants[-1].kind == "walk"
        others = [kind for kind in self._untried if kind != "walk"]
        return others[0] if follows_long_walk and others else self._untried[0]

    def _is_skipped(self, kind: RunKind) -> bool:
        """Whether a first run is needless: its strategy is unsuitable, or random faults have replaced another."""
        return kind in self._ledger.avoided or (kind == "drawn" and self._ledger.has_replacement)

    def _is_independent(self, number: int) -> bool:
        """A few late runs of external programs are independent. For Python nodes and services, most runs are."""
        if "drawn" not in self._kinds:
            return False
        if self._ledger.kinds == ("drawn",):
            return True
        if self._is_traced:
            offset = number - search_tuning.FIRST_INDEPENDENT
            return offset >= 0 and offset % search_tuning.INDEPENDENT_EVERY == 0
        offset = number - len(self._rotation.opening)
        return offset < 0 or (offset % search_tuning.WALKS_EVERY > 0 and not self._is_resized(number))

    def _is_resized(self, number: int) -> bool:
        """Whether it has random faults and more servers. It depends on earlier runs, which may rule that size out."""
        offset = number - search_tuning.FIRST_RESIZED
        return self._has_resized_runs and offset >= 0 and offset % search_tuning.RESIZED_EVERY == 0

    def _is_crash_point_run_waiting(self) -> bool:
        is_latest = bool(self._variants) and self._variants[-1].kind == "aimed"
        return is_latest and not all(run in self._outcomes for run in self._prerequisite_runs())

    def _prerequisite_runs(self) -> list[int]:
        """Return the runs that the table still needs before the latest crash-point run can be planned.

        These are the earlier crash-point runs, except the newest 1/OVERLAP of them, which may still be running.
        """
        earlier = len(self._runs["aimed"]) - 1
        return self._runs["aimed"][self._table.runs : earlier - earlier // search_tuning.OVERLAP]

    def _add_to_table(self, numbers: Sequence[int]) -> None:
        for number in numbers:
            _, coverage = self._outcome(number)
            self._table.add(coverage)

    def _outcome(self, number: int) -> tuple[int, RunCoverage]:
        return self._outcomes.get(number, (0, RunCoverage()))


def _has_failovers(setup: Setup) -> bool:
    return any("failover" in group.traits and "partition" in group.selected for group in abilities_of(setup).values())


def _known_run_count(number: int) -> int:
    """The number of runs whose work decides the kind of this run. The others may still be running."""
    return number - max(search_tuning.MIN_OVERLAP, number // search_tuning.OVERLAP)
