"""The strategies and churn steps that a search chooses for a course lab. No server runs here."""

import sys
from collections import Counter
from types import ModuleType
from uuid import uuid4

import pytest
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain import CourseLab, Outline, Plan, Process, Scene, Test, Tolerance, UsageError, run, store
from splitbrain.bench.search.churn.planning import with_churn_plan
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.scheduler import Scheduler, kinds_of, rotation_of
from splitbrain.reports.metrics.crash_points import RunCoverage

pytestmark = needs_tracer


@pytest.fixture
def declare(monkeypatch):
    def declared_test(lab, durable=True, **fields):
        module = ModuleType(f"lab_{uuid4().hex}")
        client = Process(command="true {endpoint}", read="get {key}", write="put {key} {value}", value="{value}")
        tolerance = Tolerance(kill=1, pause=1, power=3)
        module.system = store(
            "true {endpoint}", client=client, port=7000, tolerance=tolerance, durable=durable, lab=lab
        )
        monkeypatch.setitem(sys.modules, module.__name__, module)
        return Test(f"{module.__name__}:system", mode="simulated", **fields)

    return declared_test


def strategies(test, runs):
    """Count the strategies of a search whose runs all cost the same."""
    scheduler, counts = Scheduler(test, kinds_of(test), CoverageTable()), Counter()
    for number in range(runs):
        counts[scheduler.next_test(number, replace(test, seed=number)).effort.kind] += 1
        scheduler.learn(number, 1000, RunCoverage(has_sites=True))
    return counts


def steps(test):
    return [step for seed in range(5) for step in with_churn_plan(replace(test, seed=seed), 28).plan.walk]


def test_a_kit_sets_the_shares(declare):
    assert strategies(declare(CourseLab()), 15) == {"drawn": 2, "walk": 12, "stall": 1}
    assert strategies(declare(CourseLab(churn_share=2, suspension_share=0)), 9) == {"drawn": 3, "walk": 6}


def test_chosen_faults_keep_the_usual_shares(declare):
    test = declare(CourseLab(suspension_share=0), faults="swarm,stall")
    assert rotation_of(test).shares == {"aimed": 1, "drawn": 1, "walk": 2, "stall": 1.5}


@pytest.mark.parametrize("share", [-1, "2", float("nan")])
def test_a_bad_share_is_refused(share):
    with pytest.raises(UsageError, match="churn_share"):
        CourseLab(churn_share=share)


def test_only_labs_get_the_steps_for_labs(declare):
    planned = steps(declare(CourseLab()))
    assert {name for step in planned for name in step.message_faults} == {"loss", "delay"}
    assert any(step.keeps_clients for step in planned)
    assert any(step.loses_power and not step.writes for step in planned)
    assert not any(step.keeps_clients or step.message_faults for step in steps(declare(None)))


def test_steps_use_only_the_allowed_faults(declare):
    assert {step.restarts for step in steps(declare(CourseLab(), durable=False))} == {"nobody"}
    only_partitions = steps(declare(CourseLab(), faults="partition"))
    assert {(step.restarts, step.message_faults) for step in only_partitions} == {("nobody", ())}


@pytest.mark.parametrize(
    ("lab", "step", "name"),
    [
        (None, Scene(keeps_clients=True), "keeps_clients"),
        (None, Scene(message_faults=["loss"]), "message_faults"),
        (CourseLab(), Scene(message_faults=["duplicate"]), "duplicate"),
        (CourseLab(), Scene(ends_at="response"), "ends_at"),
        (CourseLab(), Scene(races=True), "races"),
    ],
)
def test_a_field_without_an_effect_is_refused(declare, lab, step, name):
    with pytest.raises(UsageError, match=f"`{name}`"):
        run(declare(lab, plan=Plan([], Outline("1s"), walk=[step])))
