"""The plans of applications with a few long faults on one group."""

from itertools import pairwise
from typing import Any

import pytest

from splitbrain import Adapter, Group, Plan, Test, Tolerance, external
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.support.units import SECOND

pytestmark = pytest.mark.slow

SEEDS = range(0, 400, 5)
"""The other seeds have everyday faults."""


class Shop(Adapter):
    groups = {  # noqa: RUF012
        "db": Group(1, port=1, clients=False),
        "api": Group(2, port=2, tolerance=Tolerance(pause=2)),
        "bank": Group(1, clients=False, tolerance=Tolerance(cut=False)),
    }


class Cluster(Adapter):
    groups = {"master": Group(1, port=1, clients=False), "gateway": Group(port=2)}  # noqa: RUF012


shop = external("shop", "an application", Shop(), workloads=("register",))
cluster = external("cluster", "replicas of two kinds", Cluster(), workloads=("register",))


def long_plans(system: str = "shop", **options: Any) -> list[Plan]:
    """No other plan names its servers."""
    plans = (
        plan_of(setup_of(Test(f"{__name__}:{system}", seed=seed, **{"mode": "simulated"} | options))) for seed in SEEDS
    )
    return [
        plan
        for plan in plans
        if plan.faults and all(fault.on[-1].isdigit() and ":" not in fault.on for fault in plan.faults)
    ]


def test_some_runs_have_a_few_long_faults_on_one_group_with_calm_between() -> None:
    plans = long_plans()
    assert 45 <= len(plans) <= 75
    for plan in plans:
        assert len(plan.faults) <= 4
        assert len({fault.on[:2] for fault in plan.faults}) == 1
        assert all(2 * SECOND <= fault.lasts <= 60 * SECOND for fault in plan.faults)
        assert all(one.begins + one.lasts + 3 * SECOND <= other.begins for one, other in pairwise(plan.faults))
        assert plan.faults[-1].begins + plan.faults[-1].lasts + 3 * SECOND <= plan.outline.time <= 90 * SECOND
    assert max(fault.lasts for plan in plans for fault in plan.faults) > 30 * SECOND


def test_long_faults_stay_within_each_tolerance() -> None:
    drawn = {(fault.family, fault.on.rstrip("12,api") or "api") for plan in long_plans() for fault in plan.faults}
    assert drawn == {("kill", "db"), ("pause", "db"), ("partition", "db"), ("pause", "api"), ("partition", "api")}


def test_long_faults_end_within_a_given_time() -> None:
    plans = long_plans(time="20s")
    assert {plan.outline.time for plan in plans} == {20 * SECOND}
    assert all(fault.begins + fault.lasts <= 17 * SECOND for plan in plans for fault in plan.faults)


def test_named_faults_and_clusters_get_no_long_faults() -> None:
    assert not long_plans(faults="kill")
    assert not long_plans("cluster")
