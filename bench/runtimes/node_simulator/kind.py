"""Describes the simulated runtime, which runs nodes and asyncio services in this process, in virtual time."""

from dataclasses import replace
from typing import Final

from splitbrain.nemesis.cluster.primitives import Primitive
from splitbrain.systems.system import System

from ...definition.test import Test
from ..capabilities import NODE_PRIMITIVES, Capabilities
from ..kind import RuntimeConfig, RuntimeKind
from ..provenance import KERNEL_VERSION, Provenance, provenance
from .runtime import Simulation

PRIMITIVES: Final = NODE_PRIMITIVES | {Primitive.NODE_SIMULATOR}


def _fit(system: System, test: Test) -> System:
    """Disable service-only faults for the first two planner versions, which did not have them."""
    if test.rules.has_faults_of_services or not system.fault_model.sockets:
        return system
    return replace(system, fault_model=replace(system.fault_model, sockets=False))


def _provenance(system: System, test: Test) -> Provenance:
    # Only a service has `processes`, its real-mode variant, and only services run on the simulated kernel.
    return provenance(system.deploy.__module__, {}, 0 if system.processes is None else KERNEL_VERSION)


def _open(config: RuntimeConfig) -> Simulation:
    test, system = config.test, config.system
    return Simulation(
        config.deployment,
        test.clients,
        test.seed,
        model=system.fault_model,
        monitors=system.monitors,
        trace=config.trace,  # whether to retain the event log
        beyond_tolerance=test.beyond_tolerance,
        observed=config.observed,
        moves=test.trace,  # a model checker's counterexample to follow
        options=test.options,
        explains_refusals=test.rules.tolerates_disk_errors_and_jumps,
    )


KIND: Final = RuntimeKind(
    adapt_system=_fit,
    capabilities=lambda test: Capabilities(name="simulated mode", primitives=PRIMITIVES),
    provenance=_provenance,
    open=_open,
    is_deterministic=True,
    inspect=_open,
)
