"""Chooses the world for a test."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path

from ...systems.system import Deployment, System
from ..definition.test import Test
from .world import World


def world_of(
    test: Test,
    system: System,
    deployment: Deployment,
    logs: Path | None,
    capture: Path | None = None,
    *,
    trace: bool = False,
    data: Path | None = None,
    say: Callable[[str], None] = lambda _: None,
) -> AbstractContextManager[World]:
    """The world of a test. With `logs`, a directory, what happens is kept, and servers log there. `capture` is the
    file that packets are written to. `trace` has a simulation remember its messages. What programs have in their
    directories in the end is copied to `data`, and `say` is told what their start waits for."""
    # Each world is imported when it is chosen: all but the simulated one need Linux.
    if system.cluster is not None:
        from .running.world import RunningWorld

        return RunningWorld(test, system, logs, say)
    if system.database is not None and test.remote is not None:
        from .databases.on_hosts import RemoteDatabaseWorld

        return RemoteDatabaseWorld(test, deployment, system, logs, say)
    if system.database is not None:
        from .databases.world import ExternalWorld

        return ExternalWorld(test, deployment, system, logs, capture, data, say)
    if system.program:
        from .maelstrom.world import MaelstromWorld

        return MaelstromWorld(test, deployment, system.program, system.fault_model, logs, data)
    if test.world == "simulated":
        from .simulated.world import Simulation

        return Simulation(
            deployment,
            test.clients,
            test.seed,
            model=system.fault_model,
            monitors=system.monitors,
            trace=trace,
            moves=test.trace,
            beyond_tolerance=test.beyond_tolerance,
        )
    from .local.world import LocalWorld

    if test.remote is None:
        return LocalWorld(test, deployment, system.fault_model, logs, capture)
    from .local.on_hosts import Hosts  # paramiko is an extra

    remote = test.remote
    return LocalWorld(
        test,
        deployment,
        system.fault_model,
        logs,
        machines=lambda servers, _: Hosts(remote, system, servers, test.network, logs),
    )
