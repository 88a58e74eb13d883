"""Undeclared clock jumps and time skips get runs of their own, so that they excuse no failure of an ordinary run."""

from dataclasses import replace as changed

import majority_store
import pytest
from made_up_runs import SITES, STORE, MadeUpRuns
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain import Aim, Outline, Plan, Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.definition.choices import with_choices
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.scheduler import Scheduler, kinds_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.walks.moves import FAULT_MOVES
from splitbrain.reports.metrics.crash_points import RunCoverage

RUNS = 60


def declaring(**limits):
    system = majority_store.system
    groups = {name: changed(tolerance, **limits) for name, tolerance in system.fault_model.groups.items()}
    return changed(system, fault_model=changed(system.fault_model, groups=groups))


UNDECLARED = declaring(expiry=None, clock_jumps=None)
EXPIRING = declaring(expiry=True, clock_jumps=False)
CLOCKLESS = declaring(expiry=False, clock_jumps=True)


def planned_tests(system, avoided=(), **settings):
    test = Test(system, mode="simulated", **settings)
    scheduler = Scheduler(setup_of(test), kinds_of(setup_of(test)), CoverageTable())
    tests = []
    for number in range(RUNS):
        tests.append(with_choices(scheduler.next_test(number, setup_of(replace(test, seed=number))).test))
        scheduler.learn(number, 500, RunCoverage(has_sites=True, avoided=avoided))
    return tests


def fault_moves_of_walks(tests):
    walks = (test.plan.steps for test in tests if test.plan and test.plan.steps)
    return [{verb for step in steps for verb, _ in step.split() if verb in FAULT_MOVES} for steps in walks]


def aims_with_skips(tests):
    return [test.plan.aim for test in tests if test.plan and test.plan.aim and "idle" in test.plan.aim.moves]


def test_only_a_few_walks_have_undeclared_jumps_and_they_have_little_else():
    walks = fault_moves_of_walks(planned_tests(UNDECLARED))
    with_jumps = [moves for moves in walks if "jump" in moves]
    assert 0 < len(with_jumps) <= len(walks) // 8
    assert all(moves <= {"jump", "isolate"} for moves in with_jumps)


@pytest.mark.parametrize(("system", "faults"), [(CLOCKLESS, "swarm"), (UNDECLARED, "swarm,clock")])
def test_ordinary_walks_have_declared_or_named_jumps(system, faults):
    walks = fault_moves_of_walks(planned_tests(system, faults=faults))
    assert any(moves > {"jump", "restart"} for moves in walks)


@pytest.mark.parametrize(("system", "most"), [(UNDECLARED, 4), (EXPIRING, 0)])
def test_skips_that_may_end_a_lease_have_runs_of_their_own(system, most):
    aims = aims_with_skips(planned_tests(system))
    assert {(aim.moves, aim.most) for aim in aims} == {(("fill", "idle", "restart"), most)}


def test_ordinary_crash_point_runs_skip_time_if_nothing_expires():
    aims = aims_with_skips(planned_tests(CLOCKLESS))
    assert len(aims) > 1
    assert all("depose" in aim.moves for aim in aims)


def test_a_search_drops_a_clock_fault_that_has_left_a_failure_unconfirmed():
    assert not any(test.chosen for test in planned_tests(UNDECLARED, avoided=("jump", "idle")))


@pytest.mark.parametrize("system", [STORE, "compacting_store:expiring"])
def test_a_failure_after_a_skip_and_a_crash_point_is_unconfirmed_without_any_control_run(system, monkeypatch):
    made = MadeUpRuns(monkeypatch, lambda had: "lost write" if {"idle", SITES[1]} <= had else "valid")
    plan = Plan((), Outline("20s"), aim=Aim(("idle",), "kill", "power", 4))
    row = run_job(Job(test=Test(system, mode="simulated", plan=plan), localizes=True))
    assert (row.reason_code, row.sites.avoided, row.sites.tried) == ("skipped-time", ("idle",), ())
    assert len(made.runs) == 1


@needs_tracer
@pytest.mark.slow
def test_the_moves_of_earlier_control_runs_do_nothing():
    def log_of(*moves):
        plan = Plan((), Outline("3s"), aim=Aim(moves, "kill", None, 0))
        return run(STORE, mode="simulated", seed=1, plan=plan).record.event_log

    assert log_of("oversleep", "wait", "restart") == log_of("restart")


@needs_tracer
@pytest.mark.slow
@pytest.mark.parametrize("choice", ["clock-jump", "skipped-time"])
def test_a_correct_store_passes_the_runs_with_clock_faults(choice):
    test = next(test for test in planned_tests(UNDECLARED) if choice in test.chosen)
    record = run(test).record
    assert record.grade == "valid", record.sentence
    assert {"clock.jump", "idle"} & {effect.family for effect in record.effects if effect.count}


@needs_tracer
@pytest.mark.slow
def test_the_walks_with_jumps_expose_a_lease_on_the_wall_clock():
    tests = planned_tests("logging_store:default", options={"reaction": "wall-lease"})
    assert "clock-jump" in (run(test).record.reason_code for test in tests if "clock-jump" in test.chosen)
