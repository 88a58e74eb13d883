"""The search strategy that runs walks (bench/walks/). A walk that fails is repeated, and stored, as its recording."""

from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.selection import names_jumps
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.failure import underlying_failure
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.support.units import SECOND
from splitbrain.systems.groups import defines
from splitbrain.systems.random_streams import derive, stream

from ..definition.catalogue import is_users
from ..definition.choices import DENSE_WALKS, without_choices
from ..definition.recorded_walk import with_steps
from ..definition.test import Test
from ..runner.requests.read_only import reads_of
from ..runner.requests.scenario import plain_writes
from ..setup.setup import Setup, setup_of
from ..shrinking.recordings import recordings
from ..walks.abilities import Abilities, abilities_of
from ..walks.planning import draw_steps, has_faults
from ..walks.themes import JUMPS
from . import sizes
from .cost_accounting import work_of
from .crash_points.planning import leaves_faults_open
from .knob_choice import draw_knobs, open_knobs, with_knobs, without_knobs
from .resized_run import ResizedRun
from .risky_settings import CLOCK_JUMPS
from .run_coverage import pairs_of
from .search_strategy import PlannedRun, SearchState, SearchStrategy

STEPS_OF_PROGRAMS, STEPS_OF_NODES = 30, 50
"""The length of a walk. A longer one would delay the verdict, and make each rerun more expensive."""
MAX_LENGTH_FACTOR: Final = 4
"""Servers that take seconds to start get longer walks: once as many steps more for each second."""
WALKS_OF_NODES, WALKS_OF_SERVICES = 16, 2
"""The walks in one run of a search. Those of external programs are one run each."""
STEPS_WITH_JUMPS: Final = 20
"""The length of a walk that tests undeclared clock jumps."""


class WalkRun(ResizedRun):
    def execute(self, test: Test) -> None:
        """Run the planned walk, or else the walks of the seed until one does not pass."""
        walks = [test] if test.plan else self._walks(test)
        steps, work, pairs = 0, 0, list[str]()
        for walk in walks:
            result = self._first_run(walk)
            steps += len(result.timing.walk.step_starts) if result.timing.walk else 0
            work += work_of(result)
            pairs += pairs_of(result)
            if not permits_pass(result.record) or result.was_stopped:
                break
        self._record_coverage(result)
        self.effort = replace(self.effort, steps=steps, work=work)
        self.coverage = replace(self.coverage, pairs=tuple(pairs))
        self._decide(result)
        self._record_failure()

    def _walks(self, test: Test) -> Iterator[Test]:
        """Each walk draws its own knobs, because a short search has only a few of these runs."""
        test = without_choices(without_knobs(test, self.knobs), DENSE_WALKS)
        setup = setup_of(test)
        groups, knobs = _ordinary_abilities(setup), open_knobs(setup)
        count = WALKS_OF_SERVICES if setup.fault_model.sockets else WALKS_OF_NODES
        random = stream(test.seed, "nemesis", "walk")
        for number in range(count):
            self.knobs = draw_knobs(knobs, derive(test.seed, "walk", str(number)))
            steps = draw_steps(groups, STEPS_OF_NODES, test.seed * count + number, random)
            yield with_steps(with_knobs(test, self.knobs), steps)

    def _record_failure(self) -> None:
        """Replace a failed walk with the run of its recording. If that passes, the servers are not deterministic."""
        walk = self.result
        failure = underlying_failure(walk)
        if failure is None or walk.was_stopped or walk.record.doubts:
            return
        for recording in recordings(walk):
            rerun = self._investigation.control(recording)
            if rerun.grade == walk.grade and failure.is_related(underlying_failure(rerun)):
                self._set_result(rerun, *self._advice(rerun))
                return


class Walks(SearchStrategy):
    label = "walks"
    search_run = WalkRun

    def applies(self, setup: Setup) -> bool:
        if not (leaves_faults_open(setup) and is_store(setup)):
            return False
        groups = setup.system.database.groups.values() if setup.system.database else ()
        if groups and not any(group.clients for group in groups):
            return False
        abilities = abilities_of(setup, without=["clock.jump"])  # Not every walk has jumps.
        return (setup.is_traced or _leaves_requests_open(setup)) and any(map(has_faults, abilities.values()))

    def plan_run(self, setup: Setup, state: SearchState) -> PlannedRun:
        chosen = sizes.for_walk(setup, state.variant, state.fixed)
        setup = setup.with_changes(**chosen)
        test = setup.test
        random = stream(test.seed, "nemesis", "walk")
        if state.variant.clock_fault and CLOCK_JUMPS not in state.ledger.avoided:
            groups = {name: group for name, group in abilities_of(setup).items() if "clock.jump" in group.selected}
            test = with_steps(test, draw_steps(groups, STEPS_WITH_JUMPS, test.seed, random, [JUMPS]))
        elif setup.is_traced:
            length = round(STEPS_OF_PROGRAMS * min(1 + state.ledger.first_start / SECOND, MAX_LENGTH_FACTOR))
            test = with_steps(test, draw_steps(_ordinary_abilities(setup), length, test.seed, random))
        return PlannedRun(test, SearchCost("walk", tuple(chosen.items())))


def is_store(setup: Setup) -> bool:
    """Return whether to search the system as a store, rather than as an application.

    A single primary or gateway gives a system the application fault model. It still counts as a store if it uses a
    bundled workload and defines no `checks`.
    """
    system = setup.system
    has_checks = system.database is not None and defines(system.database, "checks")
    return not system.fault_model.application or not (has_checks or is_users(setup.test.workload))


def needs_jump_runs(setup: Setup) -> bool:
    """Whether clocks may jump, but only in walks of their own, because that may make a correct system fail."""
    is_undeclared = any(each.clock_jumps is None for each in setup.fault_model.groups.values())
    is_selected = any("clock.jump" in group.selected for group in abilities_of(setup).values())
    return is_undeclared and is_selected and not names_jumps(setup.test.faults)


def _ordinary_abilities(setup: Setup) -> Mapping[str, Abilities]:
    return abilities_of(setup, without=["clock.jump"] if needs_jump_runs(setup) else ())


def _leaves_requests_open(setup: Setup) -> bool:
    """Whether a walk may send its own reads and writes to Python code. A user's workload may rely on its order."""
    test, workload = setup.test, setup.workload
    # A test is `open_ended` unless it sets its time or requests.
    if (
        not test.open_ended
        or {"operations", "rate"}.intersection(sizes.explicit_sizes(test))
        or is_users(test.workload)
    ):
        return False
    calls = workload.calls_of(test)
    return bool(reads_of(workload, calls) and plain_writes(calls))
