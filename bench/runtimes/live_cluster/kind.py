"""The `RuntimeKind` for a cluster that is already running.

A *probe* (`splitbrain probe`) runs one command of the user instead of generated faults.
"""

import sys
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.mode_names import RUNNING
from splitbrain.systems.system import System

from ...definition.test import Test
from ..capabilities import BASIC_PRIMITIVES, Capabilities
from ..kind import CustomFaultPlanner, RuntimeConfig, RuntimeKind
from ..provenance import provenance
from ..runtime import Runtime
from .plan import VERBS, families_of, plan
lazy from .runtime import LiveClusterRuntime  # It needs POSIX.


def _adapt_system(system: System, test: Test) -> System:
    """Validate the options. A probe does not check liveness, because its command may never be undone."""
    _require_cluster(system)
    if sys.platform == "win32":
        raise UsageError("the commands for a running cluster need a POSIX shell: on Windows use WSL")
    if (test.mode, test.servers, test.remote, test.binaries) != (RUNNING, system.servers, None, ()):
        raise UsageError(f"{system.name} is a running cluster: remove --mode, --servers, --hosts and --binary")
    return replace(system, fault_model=replace(system.fault_model, liveness=None)) if test.probe else system


def _require_cluster(system: System) -> RunningCluster:
    if system.cluster is None:
        raise UsageError(f"{system.name} is not a running cluster: pass a URL or a cluster file")
    return system.cluster


def _open(config: RuntimeConfig) -> AbstractContextManager[Runtime]:
    return LiveClusterRuntime(config.test, config.system, config.logs, config.on_progress)


KIND: Final = RuntimeKind(
    adapt_system=_adapt_system,
    # The keys of `VERBS` are all fault types that a cluster can have. `families_of` checks the specific cluster.
    capabilities=lambda test: Capabilities(
        name="a running cluster", primitives=BASIC_PRIMITIVES, packet_faults=tuple(VERBS)
    ),
    provenance=lambda system, test: provenance(system.deploy.__module__, {}),
    open=_open,
    fault_planner=CustomFaultPlanner(
        families=lambda system, test: families_of(test, _require_cluster(system)),
        plan=lambda system, test: plan(test, _require_cluster(system), system.fault_model),
    ),
    implied_options=("mode", "servers"),  # The cluster determines them, so printed commands omit them.
)
