"""Shares the work of a search among the kinds of runs. A search asks for the `next_test`, and lets it `learn`.

    aimed    stops servers at the rare steps of their files     aims.py
    drawn    has the faults that its seed draws                 nemesis/planner.py
    walk     changes the majority in the middle of a protocol   walks.py
    stall    lets single threads stand, to find races           stalls.py

The next run is of the kind that is furthest behind its share. Work is counted and not timed, and each run learns from
a fixed number of the runs before it. So a search repeats on any machine, and with any number of workers.

Runs with certain fixed numbers are independent: they have random faults whatever the earlier results are. Idle workers
start them ahead of their turn, which changes the order of the runs but not their plans.
"""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from splitbrain.nemesis.aiming import tuning
from splitbrain.nemesis.family import KILLS
from splitbrain.reports.effort import Effort, RunKind
from splitbrain.reports.sites import RunSites
from splitbrain.support.units import SECOND

from ..definition.test import Test
from ..run import RunResult
from . import sizes
from .aims import aimed, first_aim, is_traced
from .site_table import SiteTable
from .stalls import can_stall, stalling, with_riding_stalls
from .walks import can_walk, is_store, walking


@dataclass(frozen=True)
class Turn:
    """A run that is to be made. Failures with the `unplaced` keys are not blamed, because an earlier one was."""

    test: Test
    effort: Effort
    unplaced: tuple[str, ...] = ()


def kinds_of(test: Test) -> tuple[RunKind, ...]:
    """The kinds of runs that apply to a test, in the order in which a search begins with them."""
    applies: dict[RunKind, bool] = {
        "aimed": first_aim(test) is not None,
        "drawn": True,
        "walk": can_walk(test),
        "stall": can_stall(test),
    }
    return tuple(kind for kind in applies if applies[kind])


def work_of(result: RunResult) -> int:
    """The cost of a run, counted in operations."""
    record, servers = result.record, result.test.servers
    starts = servers + sum(len(each.targets) for each in record.effects if each.family in KILLS)
    server_seconds = servers * (record.ended_at - record.started_at) // SECOND
    return len(result.history) + tuning.WORK_OF_START * starts + tuning.WORK_OF_SECOND * server_seconds


class Scheduler:
    """The runs of one test, numbered from 0. `fixed` names fields that the user has given, perhaps as their defaults.

    `table` has the sites that earlier searches have tried, and gets those of this one.
    """

    def __init__(self, test: Test, kinds: Sequence[RunKind], table: SiteTable, fixed: Collection[str] = ()) -> None:
        self._table, self._first_aim = table, first_aim(test)
        self._fixed = {*fixed, *sizes.given(test)}
        self._ledger = _Ledger(kinds, table.tried, table.take_stall_points(), is_application=not is_store(test))
        self._has_independent_runs = "drawn" in kinds
        self._is_traced = is_traced(test)
        self._kinds: list[RunKind] = []
        """The kind of each run so far."""
        self._runs: dict[RunKind, list[int]] = {kind: [] for kind in ("drawn", *kinds)}
        self._ended: dict[int, tuple[int, RunSites]] = {}

    def is_ready(self, number: int) -> bool:
        """Whether the runs have ended from which this one learns."""
        if self._is_independent(number):
            return True
        if not all(each in self._ended for each in range(self._ledger.runs.total(), _known_to(number))):
            return False
        if self._is_aimed_run_waiting():  # No later kind may be decided before that run is planned.
            return False
        return self._kind_of(number) != "aimed" or not self._is_aimed_run_waiting()

    def next_test(self, number: int, test: Test) -> Turn:
        """Plan a run, from the test with its seed. Runs must be ready, and in order unless they are independent."""
        if self._is_independent(number):
            return Turn(test, Effort("drawn"))
        kind = self._kind_of(number)
        earlier = len(self._runs[kind]) - 1
        if kind == "aimed":
            assert self._first_aim is not None
            self._add_to_table(self._teachers())
            return Turn(aimed(test, self._first_aim, self._table), Effort(kind), tuple(sorted(self._table.unplaced)))
        choose = sizes.of_walk if kind == "walk" else sizes.of_drawn_run
        chosen = choose(test, earlier, self._fixed | self._ledger.avoided)
        test, effort = replace(test, **chosen), Effort(kind, tuple(chosen.items()))
        if kind != "walk":
            return Turn(self._with_stalls(test, kind, earlier), effort, tuple(sorted(self._ledger.stalls.unplaced)))
        scenes = min(tuning.MOST_SCENES, tuning.FIRST_SCENES * (earlier + 1))
        return Turn(walking(test, scenes), effort, tuple(sorted(self._ledger.failures_of_walks)))

    def learn(self, number: int, work: int, sites: RunSites) -> None:
        """A run has ended, now or in an earlier sitting of its campaign."""
        self._ended[number] = work, replace(sites, seen=(), operations=(), interrupted=())

    def final_table(self, last: float) -> SiteTable:
        """The table with all runs up to the number `last`. No run may follow."""
        ended = [number for number in self._ended if number <= last and not self._is_independent(number)]
        self._kind_of(max(ended, default=0))
        self._add_to_table([each for each in self._runs.get("aimed", [])[self._table.runs :] if each <= last])
        stalls = self._ledger.stalls
        for number in (each for each in ended if each >= self._ledger.runs.total()):
            self._ledger.add_stalls(self._outcome(number)[1])
        self._table.tried.update(stalls.tried)
        self._table.failing.update(stalls.failing)
        return self._table

    def _with_stalls(self, test: Test, kind: RunKind, earlier: int) -> Test:
        """Half the runs with stalls have many kills. Stalls ride along in some drawn runs, once threads have stood."""
        ledger = self._ledger
        if kind == "stall":
            return stalling(
                test, ledger.stalls, ends_with_kills=ledger.has_sites and earlier % tuning.WITHOUT_KILLS > 0
            )
        may_ride = ledger.stalls.runs and "stall" not in ledger.avoided and earlier >= tuning.PLAIN_RUNS
        is_named = "stall" in self._runs and "stall" in test.faults
        return with_riding_stalls(test) if is_named or (may_ride and earlier % 2 == 0) else test

    def _kind_of(self, number: int) -> RunKind:
        """A resumed campaign decides the kinds of its earlier runs again, and comes to the same ones."""
        if self._is_independent(number):
            return "drawn"
        ledger = self._ledger
        for undecided in range(len(self._kinds), number + 1):
            for known in range(ledger.runs.total(), _known_to(undecided)):
                ledger.add(self._kinds[known], *self._outcome(known))
            begun = {kind: len(runs) for kind, runs in self._runs.items()}
            self._kinds.append("drawn" if self._is_independent(undecided) else ledger.least_served(begun))
            self._runs[self._kinds[-1]].append(undecided)
        return self._kinds[number]

    def _is_independent(self, number: int) -> bool:
        if not self._has_independent_runs:
            return False
        if self._is_traced:
            offset = number - tuning.FIRST_INDEPENDENT
            return offset >= 0 and offset % tuning.INDEPENDENT_EVERY == 0
        offset = number - tuning.RANDOM_RUNS_FIRST
        return offset < 0 or offset % tuning.NODE_WALK_EVERY > 0

    def _is_aimed_run_waiting(self) -> bool:
        return self._kinds[-1:] == ["aimed"] and not all(each in self._ended for each in self._teachers())

    def _teachers(self) -> list[int]:
        """The aimed runs that the table still needs for the latest one. The first runs wait for all before them."""
        earlier = len(self._runs["aimed"]) - 1
        return self._runs["aimed"][self._table.runs : earlier - earlier // tuning.OVERLAP]

    def _add_to_table(self, numbers: Sequence[int]) -> None:
        for number in numbers:
            _, sites = self._outcome(number)
            self._table.add(sites)

    def _outcome(self, number: int) -> tuple[int, RunSites]:
        return self._ended.get(number, (0, RunSites()))


class _Ledger:
    """The work that each kind has had. A run that promises little counts as several."""

    def __init__(
        self, kinds: Sequence[RunKind], tried: Collection[str], stalls: SiteTable, *, is_application: bool
    ) -> None:
        self.stalls = stalls
        self.runs: Counter[RunKind] = Counter()
        self.avoided: set[str] = set()
        """The kinds and the sizes that do not suit the system."""
        self.failures_of_walks: set[str] = set()
        self._kinds, self._tried = kinds, {*tried}
        self._weight_of_aimed = tuning.AIMED_IN_APPLICATIONS if is_application else 1
        self._work: Counter[RunKind] = Counter()
        self._last_work: dict[RunKind, int] = {}
        self.has_sites = self._is_exhausted = False

    def add(self, kind: RunKind, work: int, sites: RunSites) -> None:
        work = work or self._expected(kind)
        self.runs[kind] += 1
        self.avoided.update(sites.avoided)
        self._last_work[kind] = work
        self.has_sites |= sites.has_sites
        if kind == "aimed":
            self._is_exhausted = self._has_run_out(sites)
        self._work[kind] += work * (tuning.WITHOUT_NEW_SITES if kind == "aimed" and self._is_exhausted else 1)
        self._tried.update(sites.tried)
        self.add_stalls(sites)
        if kind == "walk" and sites.unplaced:
            self.failures_of_walks.add(sites.unplaced)
        if self.runs["aimed"] and not self.has_sites and self.runs.total() >= tuning.WITHOUT_SITES:
            self.avoided.add("aimed")

    def add_stalls(self, sites: RunSites) -> None:
        if sites.stalled:
            self.stalls.add(sites)

    def least_served(self, begun: dict[RunKind, int]) -> RunKind:
        """The kind that is furthest behind its share, if the runs that have begun cost as much as those before them."""

        def work(kind: RunKind) -> float:
            so_far = self._work[kind] + (begun[kind] - self.runs[kind]) * self._expected(kind)
            weight = self._weight_of_aimed if kind in ("aimed", "stall") else 1
            head_start = (weight - 1) * self._expected("drawn")  # so that a rare kind does not come first
            return head_start + weight * so_far / tuning.SHARES[kind]

        kinds: list[RunKind] = [kind for kind in self._kinds if kind not in self.avoided]
        takes_turns = (
            kinds[:2] == ["aimed", "drawn"]
            and "walk" not in kinds
            and self._weight_of_aimed == 1
            and not self._is_exhausted
        )
        if takes_turns and begun["aimed"] <= begun["drawn"]:  # Tiny drawn runs would use up the user's --seeds.
            return "aimed"
        return min(kinds, key=work) if kinds else "drawn"

    def _has_run_out(self, sites: RunSites) -> bool:
        """Whether an aimed run leaves little to try. The first run lacks some moves, and a site may be out of reach."""
        is_early = self.runs["aimed"] <= (tuning.FOR_UNTRIED_SITES if sites.untried else 1)
        return not is_early and len({*sites.tried} - self._tried) < (1 if sites.untried else tuning.FEW)

    def _expected(self, kind: RunKind) -> int:
        return self._last_work.get(kind) or max(self._last_work.values(), default=1)


def _known_to(number: int) -> int:
    """The number of runs whose work decides the kind of this run. The others may still be running."""
    return number - max(tuning.LEAST_OVERLAP, number // tuning.OVERLAP)
