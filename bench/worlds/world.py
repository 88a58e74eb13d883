"""The interface through which the driver uses a world, and the choice of the world for a test."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, Protocol

from ...nemesis.fault import Effect
from ...reports.record import Finding, Grade
from ...reports.server_record import ServerRecord
from ...systems.system import Deployment, System
from ..actions import Action, Report
from ..test import Test


class World(Protocol):
    """Where nodes run. See `Simulation` and `LocalWorld` for what the methods do, and what they raise.

    `trace` and `event_log_hash` are empty, and `events` is 0, where the world has no log of all events. A long trace is
    there as `compressed_trace` too, parts of a gzip file of JSON Lines. `facts` are figures of the run in display
    order, `warnings` say what happened that nobody asked for, `findings` what is wrong in the end, when nothing is
    asked any more.
    """

    @property
    def now(self) -> int: ...
    def perform(self, action: Action) -> None: ...
    def advance(self, until: int | None) -> list[Report]: ...
    @property
    def restart(self) -> int: ...
    @property
    def effects(self) -> tuple[Effect, ...]: ...
    @property
    def trace(self) -> Iterable[dict[str, Any]]: ...
    @property
    def compressed_trace(self) -> Sequence[bytes]: ...
    @property
    def events(self) -> int: ...
    @property
    def logs(self) -> Mapping[str, list[str]]: ...
    @property
    def facts(self) -> Sequence[tuple[str, str]]: ...
    @property
    def warnings(self) -> Sequence[str]: ...
    @property
    def objection(self) -> tuple[Grade, str] | None: ...
    def server_record(self) -> ServerRecord | None: ...
    @property
    def unseeded(self) -> Sequence[str]: ...
    def event_log_hash(self) -> str: ...
    def findings(self) -> Sequence[Finding]: ...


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
        from .remote.database_world import RemoteDatabaseWorld

        return RemoteDatabaseWorld(test, deployment, system, logs, say)
    if system.database is not None:
        from .external.world import ExternalWorld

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
    from .remote.machines import Hosts  # paramiko is an extra

    remote = test.remote
    return LocalWorld(
        test,
        deployment,
        system.fault_model,
        logs,
        machines=lambda servers, _: Hosts(remote, system, servers, test.network, logs),
    )
