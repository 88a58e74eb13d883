"""The kind of the world of programs that speak Maelstrom's protocol, in real time."""

from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Final

import msgspec

from ....errors import UsageError
from ....nemesis.family import CLOCKS, DISKS, STORAGE
from ....systems.system import System
from ...definition.test import Test
from ..abilities import Abilities, of_processes
from ..kind import Setting, WorldKind
from ..provenance import provenance
from ..world import World

LACKS: Final[dict[str, str]] = {
    **dict.fromkeys(
        CLOCKS, "the bench cannot set the clock of a Maelstrom program; use pause to let its timers expire"
    ),
    **dict.fromkeys((*STORAGE, *DISKS, "power"), "the bench cannot damage the files of a Maelstrom program; use kill"),
}
LEADERLESS: Final = ("echo", "unique_ids", "broadcast", "g_set", "g_counter", "pn_counter")
"""The workloads that each node must serve by itself, so that there is no failover to wait for."""


def _fit(system: System, test: Test) -> System:
    system = system.processes or system
    if test.world != "local":
        raise UsageError(f"{system.name} is made of programs: it runs in --world local")
    if test.network != "loopback":
        raise UsageError(f"{system.name} has a network of its own: leave out --network {test.network}")
    if test.workload in LEADERLESS:
        return replace(system, fault_model=replace(system.fault_model, failover=0))
    return system


def _abilities(test: Test) -> Abilities:
    return msgspec.structs.replace(of_processes(test), directories=True, lacks=LACKS)


def _open(setting: Setting) -> AbstractContextManager[World]:
    from .world import MaelstromWorld  # It needs Linux.

    system = setting.system
    return MaelstromWorld(
        setting.test, setting.deployment, system.program, system.fault_model, setting.logs, setting.data
    )


KIND: Final = WorldKind(
    fit=_fit,
    abilities=_abilities,
    provenance=lambda system, test: provenance(system.deploy.__module__, dict(test.binaries)),
    open=_open,
)
