"""Lets a search use another bundled workload for some runs, unless the user has named one.

A register hides a write that is lost or applied twice, unless it is read at the right moment. With the appends of `kv`,
each later read of the key shows the damage: "1 2 2 3". But only registers can have large values.
"""

from collections.abc import Collection

from splitbrain.errors import UsageError

from ..setup.setup import Setup
from .crash_points.planning import leaves_faults_open
from .rotation import Variant


def open_workloads(setup: Setup, fixed: Collection[str]) -> list[str]:
    """Return the workloads that may replace the test's. `fixed` names the fields that the user has set."""
    if "workload" in fixed or not leaves_faults_open(setup):
        return []
    default, *others = setup.system.workloads
    replaceable = ("register", "read_write", "kv")
    if setup.test.workload != default or default not in replaceable:
        return []
    return [name for name in ("kv", "read_write") if name in others and _accepts_options(setup, name)]


def workload_for(variant: Variant, default: str, others: Collection[str]) -> str:
    if variant.appends and "kv" in others:
        return "kv"
    if variant.large_values and default == "kv" and "read_write" in others:
        return "read_write"
    return default


def _accepts_options(setup: Setup, workload: str) -> bool:
    try:
        setup.with_changes(workload=workload)
    except UsageError:
        return False
    return True
