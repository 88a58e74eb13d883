"""The kind of the local world: nodes as processes, on this machine or on remote hosts."""

from contextlib import AbstractContextManager
from typing import Final

from ..abilities import of_processes
from ..kind import Setting, WorldKind
from ..provenance import provenance
from ..world import World


def _open(setting: Setting) -> AbstractContextManager[World]:
    from .world import LocalWorld  # It needs Linux.

    test, system, logs = setting.test, setting.system, setting.logs
    if test.remote is None:
        return LocalWorld(test, setting.deployment, system.fault_model, logs, setting.capture)
    from .on_hosts import Hosts  # paramiko is an extra

    return LocalWorld(
        test,
        setting.deployment,
        system.fault_model,
        logs,
        machines=lambda servers, _: Hosts(test, system, servers, logs),
    )


KIND: Final = WorldKind(
    fit=lambda system, test: system.processes or system,
    abilities=of_processes,
    provenance=lambda system, test: provenance(system.deploy.__module__, {}),
    open=_open,
)
