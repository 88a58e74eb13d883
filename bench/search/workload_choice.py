"""Lets a search of Python nodes or asyncio services use the `kv` workload, unless the user has named a workload.

A register hides a write that is lost or applied twice, unless it is read at the right moment. With appends, each later
read of the key shows the damage: "1 2 2 3".
"""

from collections.abc import Collection

from splitbrain.nemesis import search_tuning

from ..definition.test import Test
from ..runner.preparation import resolve
from .crash_points.planning import is_traced, leaves_faults_open


def may_choose_workload(test: Test, fixed: Collection[str]) -> bool:
    """`fixed` names the fields of the test that the user has set, perhaps to their defaults."""
    if "workload" in fixed or not test.rules.varies_node_search or not leaves_faults_open(test) or is_traced(test):
        return False
    offered = resolve(test)[0].workloads  # The first is the system's default.
    return "kv" in offered and test.workload == offered[0] == "register"


def workload_of_run(number: int) -> str:
    """The workload of a search's run, counted from 0."""
    if number < search_tuning.RANDOM_RUNS_FIRST:
        return "register"
    return search_tuning.WORKLOADS[number % len(search_tuning.WORKLOADS)]
