"""Describes the two runtimes for Maelstrom programs: real and simulated.

A Maelstrom program exchanges JSON messages on standard input and output.
"""

from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.nemesis.cluster.primitives import Primitive
from splitbrain.systems.maelstrom import with_liveness
from splitbrain.systems.system import System

from ...definition.test import Test
from ..capabilities import BASIC_PRIMITIVES, MESSAGE_PRIMITIVES, NODE_PRIMITIVES, Capabilities, process_capabilities
from ..kind import RuntimeConfig, RuntimeKind
from ..provenance import Provenance, provenance
from ..runtime import Runtime
from ..tracer.host import properties
from ..tracer.self_test import isolation_note
from ..tracer.tracer import VERSION, is_supported
from .command import command_of, fingerprint
lazy from .real_time import RealTimeMaelstromRuntime  # It needs Linux.
lazy from .virtual_time import SimulatedMaelstromRuntime  # It needs Linux.

REAL_MODE_REFUSALS: Final = dict.fromkeys(
    (Primitive.DISK_LOSS, Primitive.PARTIAL_WRITES, Primitive.FILES),
    "Splitbrain cannot corrupt the files of a Maelstrom program in real mode; use kill with --mode simulated",
)
SIMULATED_MODE_REFUSALS: Final = {
    Primitive.FILES: "supported only for servers with an adapter; killing a simulated Maelstrom program already loses "
    "its unsynced writes"
}
LEADERLESS: Final = ("echo", "unique_ids", "broadcast", "g_set", "g_counter", "pn_counter")
"""The workloads that each node must serve independently, so there is no failover to wait for."""


def _adapt_system(system: System, test: Test) -> System:
    system = system.processes or system  # Use the system's variant made of programs, if it has one.
    if test.mode not in ("real", "simulated"):
        raise UsageError(f"{system.name} consists of external programs: use --mode real or simulated")
    if test.network != "loopback":
        raise UsageError(f"{system.name} has its own network: remove --network {test.network}")
    system = with_liveness(system, test.options)
    if test.workload in LEADERLESS:
        return replace(system, fault_model=replace(system.fault_model, failover=0))
    return system


def _adapt_to_simulator(system: System, test: Test) -> System:
    system = _adapt_system(system, test)
    # `traced` means that writes and syncs are visible, so that kills can target them.
    return replace(system, fault_model=replace(system.fault_model, traced=True))


def _capabilities(test: Test) -> Capabilities:
    return msgspec.structs.replace(
        process_capabilities(test, BASIC_PRIMITIVES | MESSAGE_PRIMITIVES),
        has_directories=True,
        refusals=REAL_MODE_REFUSALS,
    )


def _simulated_capabilities(test: Test) -> Capabilities:
    return Capabilities(
        name="simulated mode",
        needs_linux=True,
        has_directories=True,
        primitives=NODE_PRIMITIVES | {Primitive.TRACER},
        refusals=SIMULATED_MODE_REFUSALS,
    )


def _simulated_provenance(system: System, test: Test) -> Provenance:
    """Include a hash of the program's files, because a seed reproduces a run only with the same program."""
    files = fingerprint(command_of(system.program, dict(test.binaries)))  # `binaries` holds the `--bin` commands.
    programs = {name: f"{command} ({files})" for name, command in test.binaries}
    return msgspec.structs.replace(provenance(system.deploy.__module__, programs, kernel=VERSION), host=properties())


def _open(config: RuntimeConfig) -> AbstractContextManager[Runtime]:
    return RealTimeMaelstromRuntime(config)


def _open_simulated(config: RuntimeConfig) -> AbstractContextManager[Runtime]:
    return SimulatedMaelstromRuntime(config)


KIND: Final = RuntimeKind(
    adapt_system=_adapt_system,
    capabilities=_capabilities,
    provenance=lambda system, test: provenance(system.deploy.__module__, dict(test.binaries)),
    open=_open,
    can_be_simulated=is_supported(),
)
SIMULATED_KIND: Final = RuntimeKind(
    adapt_system=_adapt_to_simulator,
    capabilities=_simulated_capabilities,
    provenance=_simulated_provenance,
    open=_open_simulated,
    is_deterministic=True,
    machine_note=isolation_note,
)
