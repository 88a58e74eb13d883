"""The `RuntimeKind` for a cluster that is already running."""

import sys
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Final

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.system import System

from ...definition.mode_names import RUNNING
from ...definition.test import Test
from ..capabilities import Capabilities
from ..kind import OwnFaults, RuntimeConfig, RuntimeKind
from ..provenance import provenance
from ..runtime import Runtime
from .plan import VERBS, families_of, plan


def _fit(system: System, test: Test) -> System:
    """Validate the options. A probe does not check liveness, because its command may never be undone."""
    _cluster(system)
    if sys.platform == "win32":
        raise UsageError("the commands for a running cluster need a POSIX shell: on Windows use WSL")
    if (test.world, test.servers, test.remote, test.binaries) != (RUNNING, system.servers, None, ()):
        raise UsageError(f"{system.name} is a running cluster: remove --mode, --servers, --hosts and --binary")
    return replace(system, fault_model=replace(system.fault_model, liveness=None)) if test.probe else system


def _cluster(system: System) -> RunningCluster:
    if system.cluster is None:
        raise UsageError(f"{system.name} is not a running cluster: pass a URL or a cluster file")
    return system.cluster


def _open(setting: RuntimeConfig) -> AbstractContextManager[Runtime]:
    from .runtime import RunningWorld  # It needs POSIX.

    return RunningWorld(setting.test, setting.system, setting.logs, setting.say)


KIND: Final = RuntimeKind(
    fit=_fit,
    abilities=lambda test: Capabilities(name="a running cluster", carried=tuple(VERBS)),
    provenance=lambda system, test: provenance(system.deploy.__module__, {}),
    open=_open,
    own_faults=OwnFaults(
        families=lambda system, test: families_of(test, _cluster(system)),
        plan=lambda system, test: plan(test, _cluster(system), system.fault_model),
    ),
    implied=("world", "servers"),
)
