"""Selects the runtime for a test."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from splitbrain.errors import SplitbrainError, UsageError
from splitbrain.support.loading import resolve
from splitbrain.systems.mode_names import MODES, RUNNING
from splitbrain.systems.system import System

from ..definition import catalogue
from ..definition.test import Test
from .kind import RuntimeKind

# "Traced" kinds run external programs in simulated mode, and "real" runs Python nodes in real mode.
KINDS: Final[Mapping[str, str]] = {
    "simulated": "splitbrain.bench.runtimes.node_simulator.kind:KIND",  # Python nodes
    "real": "splitbrain.bench.runtimes.node_processes.kind:KIND",
    "databases": "splitbrain.bench.runtimes.adapters.kind:KIND",  # external servers with an adapter
    "traced databases": "splitbrain.bench.runtimes.adapters.kind:SIMULATED_KIND",
    "maelstrom": "splitbrain.bench.runtimes.maelstrom.kind:KIND",  # programs that speak Maelstrom's protocol
    "traced": "splitbrain.bench.runtimes.maelstrom.kind:SIMULATED_KIND",
    "running": "splitbrain.bench.runtimes.live_cluster.kind:KIND",  # a cluster that Splitbrain does not start
}


def kind_of(system: System | None, test: Test) -> RuntimeKind:
    """Return the runtime kind for a system, before or after `adapt_system`. If it is None, the test alone decides.

    Raises UsageError for an unknown mode. The kind's `adapt_system` rejects a system that does not support the mode.
    """
    if test.mode not in (*MODES, RUNNING):
        raise UsageError(f"unknown mode {test.mode!r}: choose from {', '.join(MODES)}")
    simulated = test.mode == "simulated"
    servers = system
    if system is not None and not simulated:
        servers = system.processes or system  # A system may have a variant for real processes.
    # `probe` is the command of `splitbrain probe`, and `cluster` describes servers that are already running.
    if test.mode == RUNNING or test.probe is not None or (system and system.cluster):
        name = "running"
    elif catalogue.is_simulated_compose_file(test.system, test.mode):  # even if the file is gone
        name = "traced databases"
    # `database` is the system's adapter, and `adapters` replaces it for specific workloads.
    elif servers and (servers.database is not None or test.workload in servers.adapters):
        name = "traced databases" if simulated else "databases"
    elif servers and servers.program:
        name = "traced" if simulated else "maelstrom"
    else:
        name = "simulated" if simulated else "real"
    kind: RuntimeKind = resolve(KINDS[name])
    return kind


def runtime_kind_for(test: Test) -> RuntimeKind:
    """Return the runtime kind for a test, even a stored one whose system no longer exists."""
    system = None
    if test.mode != RUNNING:  # A live cluster's file need not be read for this.
        with suppress(SplitbrainError):
            system = catalogue.system(test.system, test.mode, test.workload, test.options)
    return kind_of(system, test)
