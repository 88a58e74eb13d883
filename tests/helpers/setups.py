"""Builds the inputs of the runner and the shrinker, which a command would pass down."""

from unittest.mock import patch

from msgspec.structs import replace

from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.runner.prepared_run import PreparedRun
from splitbrain.bench.runtimes.registry import kind_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.failure_hints import hints_of
from splitbrain.bench.shrinking.pinned_test import pinned_tests
from splitbrain.nemesis.plan import Outline, Plan


def prepared_run(test, faults=(), system=None, workload=None):
    """A run with exactly these faults. The system and the workload need not be those that the test names."""
    if system is None:
        setup = setup_of(test)
        system, workload = setup.system, setup.workload
    deployment = system.deploy(test.servers, test.bug)
    plan = Plan(faults, Outline(test.time))
    return PreparedRun(test, system, system, workload, kind_of(system, test), deployment, plan)


def plan_with_faults(test, *faults):
    """The test's plan, with these faults instead of its own."""
    return replace(plan_of(setup_of(test)), faults=faults)


def setup_with(system, **fields):
    """The setup of a system that no module exports."""
    with patch.object(catalogue, "system", return_value=system):
        return setup_of(Test(system.name, **fields))


def hints_for(result):
    return hints_of(result, setup_of(result.test))


def pinned_tests_of(result):
    return pinned_tests(result, setup_of(result.test).workload)
