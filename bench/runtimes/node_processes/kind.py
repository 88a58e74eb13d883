"""The `RuntimeKind` for Python nodes that run as processes, on this machine or on remote hosts."""

from contextlib import AbstractContextManager
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.cluster.primitives import Primitive

from ...definition.test import Test
from ..capabilities import NODE_PRIMITIVES, Capabilities, process_capabilities
from ..kind import RuntimeConfig, RuntimeKind
from ..provenance import provenance
from ..runtime import Runtime
lazy from .remote_machines import RemoteMachines  # paramiko is an extra
lazy from .runtime import LocalRuntime  # It needs Linux.


def _capabilities(test: Test) -> Capabilities:
    refusals = {Primitive.NODE_SIMULATOR: "needs the simulator: use --mode simulated, or remove it"}
    return replace(process_capabilities(test, NODE_PRIMITIVES), refusals=refusals)


def _open(config: RuntimeConfig) -> AbstractContextManager[Runtime]:
    test, system, logs = config.test, config.system, config.logs
    if test.remote is None:
        return LocalRuntime(test, config.deployment, system.fault_model, logs, config.capture)
    return LocalRuntime(
        test,
        config.deployment,
        system.fault_model,
        logs,
        machines=lambda servers, _: RemoteMachines(test, system, servers, logs),
    )


KIND: Final = RuntimeKind(
    # `processes` is an equivalent system that consists of programs, if there is one.
    adapt_system=lambda system, test: system.processes or system,
    capabilities=_capabilities,
    provenance=lambda system, test: provenance(system.deploy.__module__, {}),
    open=_open,
)
