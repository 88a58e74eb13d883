"""The strategies and steps that a search chooses for a course lab. No server runs here."""

import sys
from collections import Counter
from types import ModuleType
from uuid import uuid4

import pytest
from msgspec.structs import replace
from traced import needs_tracer
from walks import drawn

from splitbrain import CourseLab, Process, Test, Tolerance, UsageError, store
from splitbrain.bench.search.coverage_table import CoverageTable
from splitbrain.bench.search.scheduler import Scheduler, kinds_of, rotation_of
from splitbrain.bench.setup.setup import setup_of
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
    scheduler, counts = Scheduler(setup_of(test), kinds_of(setup_of(test)), CoverageTable()), Counter()
    for number in range(runs):
        counts[scheduler.next_test(number, setup_of(replace(test, seed=number))).effort.kind] += 1
        scheduler.learn(number, 1000, RunCoverage(has_sites=True))
    return counts


def verbs(test):
    return {verb for number in range(20) for step in drawn(test, number).plan.steps for verb, _ in step.split()}


def test_a_kit_sets_the_shares(declare):
    assert strategies(declare(CourseLab()), 15) == {"drawn": 2, "walk": 12, "stall": 1}
    assert strategies(declare(CourseLab(churn_share=2, suspension_share=0)), 9) == {"drawn": 3, "walk": 6}


def test_chosen_faults_keep_the_usual_shares(declare):
    test = declare(CourseLab(suspension_share=0), faults="swarm,stall")
    assert rotation_of(setup_of(test)).shares == {"aimed": 1, "drawn": 1, "walk": 2, "stall": 1.5}


@pytest.mark.parametrize("share", [-1, "2", float("nan")])
def test_a_bad_share_is_refused(share):
    with pytest.raises(UsageError, match="churn_share"):
        CourseLab(churn_share=share)


def test_only_clients_that_choose_their_server_are_steered_by_the_network(declare):
    assert {"trap", "hide", "lose-responses", "power"} <= verbs(declare(CourseLab()))
    assert {"trap", "hide"}.isdisjoint(verbs(declare(None)))


def test_steps_use_only_the_allowed_faults(declare):
    assert {"restart", "power", "kill"}.isdisjoint(verbs(declare(CourseLab(), durable=False)))
    assert {"restart", "power", "lose-responses"}.isdisjoint(verbs(declare(CourseLab(), faults="partition")))
