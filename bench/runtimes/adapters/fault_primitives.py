"""Fault primitives (nemesis/cluster/primitives.py) for an adapter's servers, clocks, files and network."""

from collections.abc import Callable, Mapping
from pathlib import Path
from random import Random

from splitbrain.nemesis.cluster.primitives import Time, UnhandledFaultError
from splitbrain.nemesis.family import FILE_ERRORS, Family
from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.nemesis.loss import Loss

from ..nodes.clock import Clock, RunClock
from ..processes.clients.launcher import Caller
from ..processes.networks.link import FaultyNetwork
from ..processes.networks.round_trips import RoundTrips
from ..processes.recorder import Recorder
from ..processes.supervisor import Supervisor
from ..tracer.disk import TracedDisk
from .corruption import corrupt, stored_files
from .members import MembershipChanges
from .server import Server
from .shutdowns import GracefulShutdowns


class DatabaseSupervisor(Supervisor[Server]):
    """Adds disk faults and the `Clocks` and `Power` primitives. Clears the role of a killed or paused server.

    `states`, from the base class, holds the servers by name. The recorder logs roles for the report.
    """

    def __init__(
        self,
        servers: Mapping[str, Server],
        recorder: Recorder,
        caller: Callable[[str], Caller],
        clock: RunClock,
        shutdowns: GracefulShutdowns,
        timers: Time,
    ) -> None:
        super().__init__(servers)
        self.members = MembershipChanges(servers, caller, self.start, clock, timers)
        self._recorder = recorder
        self._shutdowns = shutdowns
        self._disk_faults: dict[tuple[str, int], tuple[Effect, int]] = {}
        """By (server, fault id): the disk fault's effect, and the disk's count of failed calls when the fault began."""
        self._initial_files: dict[str, Mapping[Path, int]] = {}
        """The files that each server had before its first start."""

    def start(self, name: str) -> None:
        if name not in self._initial_files:
            self._initial_files[name] = stored_files(self._directory(name))
        self._shutdowns.conclude(name)
        super().start(name)

    def kill(self, name: str, family: Family) -> None:
        if family == "members":
            self.members.remove(name)
        elif family in ("deploy", "upgrade"):
            self._stop_throttling(name)
            self._shutdowns.begin(name, family)
        else:
            self._shutdowns.conclude(name, is_interrupted=True)
            super().kill(name, family)
        self._recorder.role(name, "")

    def close(self) -> None:
        self.members.close()
        super().close()

    def pause(self, name: str) -> None:
        super().pause(name)
        self._recorder.role(name, "")

    def resume(self, name: str) -> None:
        server = self.states[name]
        self._recorder.role(name, server.role, is_inferred=server.role_inferred_at is not None)
        super().resume(name)

    def restrict(self, name: str, fault: Fault, effect: Effect) -> None:
        """Begin a resource fault. Failed syncs and a full disk are handled here, and the rest by the base class."""
        disk = self.states[name].disk
        if disk is None or fault.family not in FILE_ERRORS:
            super().restrict(name, fault, effect)
            return
        self._disk_faults[name, fault.unit] = effect, disk.count
        if fault.family == "files.errors":
            disk.set(syncs="fail", rate=fault.rate)
        elif fault.family == "files.full":
            disk.set(writes="full", rate=fault.rate)
        else:
            raise UnhandledFaultError(fault.family)

    def lift_restriction(self, name: str, unit: int) -> None:
        disk = self.states[name].disk
        if disk is None or (name, unit) not in self._disk_faults:
            super().lift_restriction(name, unit)
            return
        effect, before = self._disk_faults.pop((name, unit))
        effect.count += disk.count - before
        disk.set()  # Without arguments, no call fails.

    def has_failed_call(self, name: str) -> bool:
        disk = self.states[name].disk
        counts = (before for (server, _), (_, before) in self._disk_faults.items() if server == name)
        return disk is not None and any(disk.count > before for before in counts)

    def drift(self, name: str, gain: int) -> None:
        self.states[name].drift(gain)

    def jump(self, name: str, step: int) -> None:
        self.states[name].jump(step)

    def track_writes(self, name: str) -> str:
        return self.states[name].track_writes()

    def drop_writes(self, name: str) -> list[Loss]:
        return self.states[name].drop_writes()

    def corrupt(self, name: str, random: Random) -> str:
        return corrupt(self._directory(name), self._initial_files[name], random)

    def _directory(self, name: str) -> Path:
        """Return the server's directory as Splitbrain sees it. Traced programs see it under a different path."""
        server = self.states[name]
        return server.disk.directory if isinstance(server.disk, TracedDisk) else server.site.directory


class PacketLinks:
    """The `Links` primitive for a packet-level network. `trips` records the minimum duration of a round trip."""

    def __init__(self, network: FaultyNetwork, trips: RoundTrips, clock: Clock) -> None:
        self._network = network
        self._trips = trips
        self._clock = clock

    def cut(self, src: str, dst: str, effect: Effect) -> None:
        effect.packets = True  # The effect counts packets instead of messages.
        self._network.cut(src, dst, effect.unit)
        self._trips.begin(src, dst, effect.unit, self._clock.now)

    def disturb(self, src: str, dst: str, fault: Fault, effect: Effect) -> None:
        effect.packets = True
        self._network.disturb(src, dst, fault)
        self._trips.begin(src, dst, fault.unit, self._clock.now, fault)

    def restore(self, src: str, dst: str, unit: int) -> None:
        self._trips.end(src, dst, unit, self._clock.now)
        self._network.restore(src, dst, unit)
