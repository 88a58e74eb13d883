"""The search strategy that runs walks (bench/walks/). A walk that fails is repeated, and stored, as its recording."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from splitbrain.reports.formatting.text import truncate_text
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model import reason_codes
from splitbrain.reports.model.failure import underlying_failure
from splitbrain.reports.model.pass_rule import permits_pass
from splitbrain.support.units import SECOND
from splitbrain.systems.groups import defines
from splitbrain.systems.random_streams import derive, stream

from ..definition.catalogue import is_users
from ..definition.choices import DENSE_WALKS, without_choices
from ..definition.recorded_walk import with_steps
from ..definition.test import Test
from ..pipeline.run import RunResult
from ..runner.requests.read_only import reads_of
from ..runner.requests.scenario import plain_writes
from ..setup.setup import Setup, setup_of
from ..shrinking.recordings import recordings
from ..walks.abilities import abilities_of
from ..walks.planning import draw_steps, has_faults
from ..walks.translation import steps_of
from . import sizes
from .cost_accounting import work_of
from .crash_points.planning import leaves_faults_open
from .knob_choice import draw_knobs, open_knobs, with_knobs, without_knobs
from .resized_run import ResizedRun
from .run_coverage import pairs_of
from .search_run import MAX_QUOTED_CHARS
from .search_strategy import PlannedRun, SearchState, SearchStrategy

STEPS_OF_PROGRAMS, STEPS_OF_NODES = 30, 50
"""The length of a walk. A longer one would delay the verdict, and make each rerun more expensive."""
MAX_LENGTH_FACTOR: Final = 4
"""Servers that take seconds to start get longer walks: once as many steps more for each second."""
WALKS_OF_NODES, WALKS_OF_SERVICES = 16, 2
"""The walks in one run of a search. Those of external programs are one run each."""
JUMP: Final = "jump"
JUMPS_EVERY: Final = 2
"""One walk of external programs in this many has clock jumps, because they may leave its failure unconfirmed."""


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
        groups, knobs = abilities_of(setup), open_knobs(setup)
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

    def _decide(self, result: RunResult) -> None:
        if result.record.reason_code == reason_codes.CLOCK_JUMP:
            self._decide_without_jumps(result)
        elif has_tested_little(result):
            self._fall_back_to_random_faults(result)
        else:
            super()._decide(result)

    def _decide_without_jumps(self, result: RunResult) -> None:
        """The system may rely on its clocks. A failure that also occurs without jumps is certain."""
        self._set_result(result)
        for test in _without_jumps(result):
            if (control := self._investigation.control(test)).found_by:
                super()._decide(control)
                return
        self._avoid(JUMP)
        self._conclude(result)

    def _fall_back_to_random_faults(self, result: RunResult) -> None:
        random_test = replace(sizes.with_default_sizes(result.test, dict(self.effort.sizes)), plan=None)
        is_larger = random_test.servers != result.test.servers
        self._avoid("servers" if is_larger else "walk")
        dropped = f"runs with {result.test.servers} servers" if is_larger else "walks"
        reason = truncate_text(result.record.sentence, MAX_QUOTED_CHARS)
        self._notes.append(
            f"a walk was inconclusive ({reason}), so the search continues without {dropped}. "
            f"Run again: {self._save_control(result)}"
        )
        self.effort = SearchCost("drawn")
        self._conclude(self._record_coverage(self._run(random_test)))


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
        if setup.is_traced:
            random = stream(test.seed, "nemesis", "walk")
            length = round(STEPS_OF_PROGRAMS * min(1 + state.ledger.first_start / SECOND, MAX_LENGTH_FACTOR))
            has_jumps = JUMP not in state.ledger.avoided and state.earlier_runs % JUMPS_EVERY == 1
            groups = abilities_of(setup, without=() if has_jumps else ["clock.jump"])
            test = with_steps(test, draw_steps(groups, length, test.seed, random))
        return PlannedRun(test, SearchCost("walk", tuple(chosen.items())))


def is_store(setup: Setup) -> bool:
    """Return whether to search the system as a store, rather than as an application.

    A single primary or gateway gives a system the application fault model. It still counts as a store if it uses a
    bundled workload and defines no `checks`.
    """
    system = setup.system
    has_checks = system.database is not None and defines(system.database, "checks")
    return not system.fault_model.application or not (has_checks or is_users(setup.test.workload))


def has_tested_little(result: RunResult) -> bool:
    """Return whether the run is inconclusive although the system recovered. Without recovery, the verdict stands."""
    healed_at = result.record.healed_at
    if result.grade not in ("vacuous", "inert") or healed_at is None:
        return False
    if not permits_pass(result.record):  # A run with other faults could pass, and hide the problem.
        return False
    if result.record.tested and result.record.tested.unrecovered:
        return False
    after_faults = [op for op in result.history.operations if op.invoked >= healed_at]
    # Recovered: each operation type that was tried after the faults had an attempt without an error.
    return {op.f for op in after_faults} == {op.f for op in after_faults if op.outcome == "ok" or not op.error}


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


def _without_jumps(result: RunResult) -> Iterator[Test]:
    """Yield the walk's recording with jumps of size 0, and then its steps without jumps.

    A server that ignores its clock runs the first one in the same way. One that seeds its timers with it does not.
    """
    for recording in recordings(result)[:1]:
        plan = recording.plan
        assert plan is not None
        faults = tuple(replace(fault, delay=1) if fault.family == "clock.jump" else fault for fault in plan.faults)
        yield replace(
            recording, plan=replace(plan, faults=faults, hint=tuple(step.without(JUMP) for step in plan.hint))
        )
    yield with_steps(result.test, tuple(step.without(JUMP) for step in steps_of(result.plan)))
