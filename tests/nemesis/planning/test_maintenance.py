"""The default faults of external servers include their operations, and graceful restarts."""

import pytest

from splitbrain import Test
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.nemesis.schedule_validation import validate_schedule


def faults_of(seed, **options):
    return plan_of(setup_of(Test("maintained_stores:log", seed=seed, **options))).faults


@pytest.mark.parametrize("seed", range(5))
def test_the_default_faults_include_each_declared_operation(seed):
    faults = faults_of(seed)
    assert {fault.type for fault in faults if fault.family == "admin"} == {"compact", "read_only"}
    validate_schedule(faults, None, "plan")


@pytest.mark.parametrize(
    ("faults", "stops"), [("admin", set()), ("admin,power", {"power"}), ("swarm", {"kill", "deploy"})]
)
def test_operations_combine_only_with_the_selected_stops(faults, stops):
    following = set()
    for seed in range(10):
        plan = faults_of(seed, faults=faults)
        operations = {fault.unit for fault in plan if fault.family == "admin"}
        following |= {fault.family for fault in plan if fault.refers_to & operations}
    assert following == stops
