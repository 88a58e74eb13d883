"""Describes the two runtimes for Maelstrom programs: real and simulated.

A Maelstrom program exchanges JSON messages on standard input and output. Each `NO_` table maps unsupported fault types
to the explanation that the user sees.
"""

from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Final

import msgspec

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import CLOCKS, FILE_ERRORS, STORAGE
from splitbrain.systems.system import System

from ...definition.test import Test
from ..capabilities import Capabilities, process_capabilities
from ..kind import RuntimeConfig, RuntimeKind
from ..provenance import Provenance, provenance
from ..runtime import Runtime
from ..tracer.host import properties
from ..tracer.self_test import isolation_note
from ..tracer.tracer import VERSION, is_supported
from .command import command_of, fingerprint

NO_CLOCKS: Final[dict[str, str]] = dict.fromkeys(
    CLOCKS, "Splitbrain cannot set the clock of a Maelstrom program in real mode; use --mode simulated, or pause"
)
NO_DAMAGE: Final[dict[str, str]] = dict.fromkeys(
    (*STORAGE, *FILE_ERRORS, "power"),
    "Splitbrain cannot corrupt the files of a Maelstrom program in real mode; use kill with --mode simulated",
)
NO_POWER: Final[dict[str, str]] = dict.fromkeys(
    (*FILE_ERRORS, "power"),
    "supported only for servers with an adapter; killing a simulated Maelstrom program already loses its unsynced "
    "writes",
)
LEADERLESS: Final = ("echo", "unique_ids", "broadcast", "g_set", "g_counter", "pn_counter")
"""The workloads that each node must serve independently, so there is no failover to wait for."""


def _adapt_system(system: System, test: Test) -> System:
    system = system.processes or system  # Use the system's variant made of programs, if it has one.
    if test.world not in ("local", "simulated"):
        raise UsageError(f"{system.name} consists of external programs: use --mode real or simulated")
    if test.network != "loopback":
        raise UsageError(f"{system.name} has its own network: remove --network {test.network}")
    if test.workload in LEADERLESS:
        return replace(system, fault_model=replace(system.fault_model, failover=0))
    return system


def _adapt_to_simulator(system: System, test: Test) -> System:
    system = _adapt_system(system, test)
    # `traced` means that writes and syncs are visible, so that kills can target them.
    return replace(system, fault_model=replace(system.fault_model, traced=True))


def _capabilities(test: Test) -> Capabilities:
    return msgspec.structs.replace(
        process_capabilities(test), has_directories=True, unsupported_faults=NO_CLOCKS | NO_DAMAGE
    )


def _simulated_capabilities(test: Test) -> Capabilities:
    return Capabilities(name="simulated mode", needs_linux=True, has_directories=True, unsupported_faults=NO_POWER)


def _simulated_provenance(system: System, test: Test) -> Provenance:
    """Include a hash of the program's files, because a seed reproduces a run only with the same program."""
    files = fingerprint(command_of(system.program, dict(test.binaries)))  # `binaries` holds the `--bin` commands.
    programs = {name: f"{command} ({files})" for name, command in test.binaries}
    return msgspec.structs.replace(provenance(system.deploy.__module__, programs, kernel=VERSION), host=properties())


def _open(config: RuntimeConfig) -> AbstractContextManager[Runtime]:
    from .real_time import RealTimeMaelstromRuntime  # It needs Linux.

    return RealTimeMaelstromRuntime(config)


def _open_simulated(config: RuntimeConfig) -> AbstractContextManager[Runtime]:
    from .virtual_time import SimulatedMaelstromRuntime  # It needs Linux.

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
