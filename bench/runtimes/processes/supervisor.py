"""Starts, kills, pauses and slows down servers that are real processes, on this machine or on a host."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Generic, Protocol, TypeVar

from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.nemesis.injection.primitives import ServerState
from splitbrain.support.units import MILLISECOND

from .throttling import FileLimit, Slow
from .workspace import Process


class Supervised(ServerState, Protocol):
    """A server that consists of real processes."""

    def start(self) -> None: ...
    def kill(self, family: Family) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...
    def processes(self) -> Sequence[Process]:
        """Its processes on this machine; none while it is down. Any thread may ask."""


S = TypeVar("S", bound=Supervised)


@dataclass
class _Shortage:
    """One resource fault at one server."""

    fault: Fault
    effect: Effect
    slow: Slow | None = None
    limit: FileLimit | None = None

    def suspend(self) -> None:
        if self.slow is not None:
            self.effect.count += self.slow.end() // MILLISECOND
            self.slow = None


class Supervisor(Generic[S]):
    """The `Servers` and `Resources` fault primitives for real processes.

    A slow server is stopped and resumed many times a second, which would undo a pause. So throttling ends before a
    pause or a kill, and resumes afterwards. A limit on open files does not survive a restart.
    """

    def __init__(self, servers: Mapping[str, S]) -> None:
        self.seen = servers
        self._shortages: dict[str, dict[int, _Shortage]] = {name: {} for name in servers}

    def start(self, name: str) -> None:
        self.seen[name].start()
        self._slow_down(name)

    def kill(self, name: str, family: Family) -> None:
        self._suspend(name)
        self.seen[name].kill(family)

    def pause(self, name: str) -> None:
        self._suspend(name)
        self.seen[name].pause()

    def resume(self, name: str) -> None:
        self.seen[name].resume()
        self._slow_down(name)

    def hamper(self, name: str, fault: Fault, effect: Effect) -> None:
        """Make a server slow, or let it open no further files."""
        resource_fault = self._shortages[name][fault.unit] = _Shortage(fault, effect)
        if fault.family == "cpu.slow":
            self._slow_down(name)
        else:
            resource_fault.limit = FileLimit(self.seen[name].processes)
            effect.count += resource_fault.limit.count

    def relieve(self, name: str, unit: int) -> None:
        resource_fault = self._shortages[name].pop(unit)
        resource_fault.suspend()
        if resource_fault.limit is not None:
            resource_fault.limit.end()

    def close(self) -> None:
        """Stop throttling all servers."""
        for name, resource_faults in self._shortages.items():
            self._suspend(name)
            resource_faults.clear()

    def _suspend(self, name: str) -> None:
        for resource_fault in self._shortages[name].values():
            resource_fault.suspend()

    def _slow_down(self, name: str) -> None:
        server = self.seen[name]
        for resource_fault in self._shortages[name].values():
            if resource_fault.fault.family == "cpu.slow" and resource_fault.slow is None and not server.blocked:
                resource_fault.slow = Slow(server.processes, resource_fault.fault.rate)
