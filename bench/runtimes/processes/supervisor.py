"""Starts, kills, pauses and slows down servers that are real processes, on this machine or on a host."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from splitbrain.nemesis.cluster.primitives import ServerState, UnhandledFaultError
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.support.units import MILLISECOND

from .throttling import CpuThrottle, FileLimit
from .workspace import Process


class Supervised(ServerState, Protocol):
    """A server that consists of real processes."""

    def start(self) -> None: ...
    def kill(self, family: Family) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...
    def processes(self) -> Sequence[Process]:
        """Its processes on this machine; none while it is down. Any thread may ask."""


@dataclass
class _ResourceFault:
    """One resource fault at one server."""

    fault: Fault
    effect: Effect
    """The fault's record. Its `count` is the milliseconds stopped, or the number of processes with a file limit."""
    throttle: CpuThrottle | None = None
    limit: FileLimit | None = None

    def stop_throttling(self) -> None:
        if self.throttle is not None:
            self.effect.count += self.throttle.end() // MILLISECOND
            self.throttle = None


class Supervisor[S: Supervised]:
    """The `Servers` and `Resources` fault primitives for real processes.

    A slow server is stopped and resumed many times a second, which would undo a pause. So throttling ends before a
    pause or a kill, and resumes afterwards. A limit on open files does not survive a restart.
    """

    def __init__(self, servers: Mapping[str, S]) -> None:
        self.states = servers
        self._resource_faults: dict[str, dict[int, _ResourceFault]] = {name: {} for name in servers}

    def start(self, name: str) -> None:
        self.states[name].start()
        self._start_throttling(name)

    def kill(self, name: str, family: Family) -> None:
        self._stop_throttling(name)
        self.states[name].kill(family)

    def pause(self, name: str) -> None:
        self._stop_throttling(name)
        self.states[name].pause()

    def resume(self, name: str) -> None:
        self.states[name].resume()
        self._start_throttling(name)

    def restrict(self, name: str, fault: Fault, effect: Effect) -> None:
        """Make a server slow, or let it open no further files."""
        resource_fault = self._resource_faults[name][fault.unit] = _ResourceFault(fault, effect)
        if fault.family == "cpu.slow":
            self._start_throttling(name)
        elif fault.family == "files.limit":
            resource_fault.limit = FileLimit(self.states[name].processes)
            effect.count += resource_fault.limit.count
        else:
            raise UnhandledFaultError(fault.family)

    def lift_restriction(self, name: str, unit: int) -> None:
        resource_fault = self._resource_faults[name].pop(unit)
        resource_fault.stop_throttling()
        if resource_fault.limit is not None:
            resource_fault.limit.end()

    def close(self) -> None:
        """Stop throttling all servers."""
        for name, resource_faults in self._resource_faults.items():
            self._stop_throttling(name)
            resource_faults.clear()

    def _stop_throttling(self, name: str) -> None:
        for resource_fault in self._resource_faults[name].values():
            resource_fault.stop_throttling()

    def _start_throttling(self, name: str) -> None:
        server = self.states[name]
        for resource_fault in self._resource_faults[name].values():
            # `blocked` means paused, and `rate` is the fraction of time for which the server is stopped.
            if resource_fault.fault.family == "cpu.slow" and resource_fault.throttle is None and not server.blocked:
                resource_fault.throttle = CpuThrottle(server.processes, resource_fault.fault.rate)
