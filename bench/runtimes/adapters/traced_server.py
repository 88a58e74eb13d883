"""A server of a database whose processes run under the tracer, in virtual time.

Its `Machine` holds the processes and their clocks, and the `Relay` is the simulated network. In a power failure,
`track_writes` blocks the disk's syncs, `kill` ends the processes, and `drop_writes` discards unsynced data.
"""

import shutil
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final

from splitbrain.errors import ContractError
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.loss import Loss
from splitbrain.systems.database import Adapter, Site
from splitbrain.systems.stores.adapter import is_sans_io

from ..assertions.files import AssertionFiles
from ..crashes.connection_loss import ConnectionLoss
from ..processes.clients.launcher import Caller
from ..tracer.changes import SyncScope
from ..tracer.disk import TracedDisk
from ..tracer.log_times import LogTimes
from ..tracer.machine import Machine
from ..tracer.other_sockets import OtherSockets
from ..tracer.relay import Relay
from ..tracer.simulation import Simulation
from ..tracer.tracer import Slice
from . import adapter_calls
from .listening import port_of
from .programs import relative_path_hint
from .server import Server
from .silent_servers import USE_ENDPOINT

ADAPTER_TIMEOUT_SECONDS: Final = 120.0
"""The timeout for the adapter's `prepare` and `commands`, in virtual seconds."""
IPV6_ONLY_HINT: Final = (
    "Clients connect over IPv4, but a socket bound to `::` with IPV6_V6ONLY is reachable only at ::1"
)
TRAILING_ZEROS_ADVICE: Final = (
    "did not start after a power failure had left zeros at the end of a file, as ext4 does; if it need not survive "
    "that, set `Tolerance(zeros=False)`, or in a compose file `x-splitbrain: {zeros: false}`"
)


class TracedServer(Server):
    """`directory` is the server's directory as Splitbrain sees it. Traced programs see it as `site.directory`.

    Adapter methods that use the directory therefore run in a traced worker, created by `caller`. Programs that they
    start, such as initdb, then also get their random numbers from the seed.
    """

    disk: TracedDisk

    def __init__(
        self,
        database: Adapter,
        site: Site,
        log: Path,
        directory: Path,
        simulation: Simulation,
        relay: Relay,
        caller: Callable[[], Caller],
        assertions: AssertionFiles,
    ) -> None:
        super().__init__(database, site, log)
        self.machine = Machine(simulation, site.name, self._after_time_slice, site.address)
        self.machine.on_voidstar = assertions.report_voidstar
        self.disk = TracedDisk(simulation, self.machine.number, site.name, SyncScope.JOURNAL)
        self.log_times: LogTimes | None = None
        """Is set if the log is kept."""
        self._has_zeros = False
        """Whether the last power failure left zeros at the end of a file, and the server was not ready since."""
        self._directory = directory
        self._simulation = simulation
        self._relay = relay
        self._caller = caller
        self._assertions = assertions

    def prepare(self) -> None:
        if is_sans_io(self.database):  # Such an adapter runs untraced, so it needs the directory's real path.
            self.database.write_files(self.site, self._directory)
        else:
            self._call(adapter_calls.prepare)

    def wipe(self) -> None:
        shutil.rmtree(self._directory)
        self._directory.mkdir()

    def start_processes(self) -> None:
        self._relay.restore_power(self.name)
        self.commands, environment = self._call(adapter_calls.commands)
        self.on_launch(self.commands, environment)
        self.disk.mount()
        for command in self.commands:
            self.machine.start(
                [command], str(self.site.directory), self.log, {**self._assertions.assign_file(), **environment}
            )
        self.machine.wake()

    def shut_down_processes(self, signal: int) -> bool:
        return self.machine.terminate(signal)

    def kill_processes(self, family: Family) -> None:
        self.machine.kill()
        if family in ("power", "disk.torn", "disk.reorder"):  # The last two cut power without blocking syncs.
            self._relay.cut_power(self.name)
        self._assertions.end(0)  # 0 stamps the remaining lines with the current virtual time.
        self._relay.collect(self.machine)  # Let the network notice the sockets that have closed.

    def pause_processes(self) -> None:
        self.machine.pause()

    def resume_processes(self) -> None:
        self.machine.resume()

    @property
    def exit_code(self) -> int | None:
        return self.machine.exit_code

    @property
    def bug_signal(self) -> int:
        return self.machine.bug_signal

    def settle(self) -> None:
        """Do nothing: its processes run only in time slices."""

    def connection_loss(self) -> ConnectionLoss:
        if self.log_stop_offset is not None:  # Its processes also close their pipes and Unix sockets, which are real.
            return ConnectionLoss.CURRENT
        return self._relay.connection_loss(self.name)

    def listens_at(self) -> list[str]:
        """Return its endpoints. `localhost_ports` are reachable at its address even if bound to loopback."""
        routed = self.site.localhost_ports.get(self.name, ())
        endpoints = self.machine.listening_endpoints()
        return [f"{self.site.address}:{port_of(bound)}" if port_of(bound) in routed else bound for bound in endpoints]

    def udp_ports(self) -> list[str]:
        return [*self._other_sockets().udp_ports]

    def hints(self) -> list[str]:
        endpoints = self.listens_at()
        ipv6_hint = IPV6_ONLY_HINT if endpoints and all(endpoint.startswith("[::1]") for endpoint in endpoints) else ""
        hints = [relative_path_hint(self.commands, self._directory), ipv6_hint, *self._simulation.remarks]
        if not endpoints and self.exit_code is None and (paths := self._other_sockets().unix_paths):
            hints.append(f"Its Unix socket {paths[0]} is not on the simulated network: {USE_ENDPOINT}")
        return [*filter(None, hints)]

    def drift(self, gain: int) -> None:
        self.machine.drift(gain)

    def jump(self, step: int) -> None:
        self.machine.jump(step)

    def track_writes(self) -> str:
        self.disk.stall()
        if self.machine.file_calls is not None:
            self.machine.file_calls.is_disk_stalled = True
        return ""

    def drop_writes(self) -> list[Loss]:
        losses = self.disk.lose_unsynced("power")
        self._has_zeros = any(loss.has_zeros for loss in losses)
        return losses

    def close(self) -> None:
        super().close()
        self._assertions.end(0)

    def _other_sockets(self) -> OtherSockets:
        return self._simulation.tracer.other_sockets(self.machine.number)

    def _call[T](self, function: Callable[[Adapter, Site], T]) -> T:
        with closing(self._caller()) as call:
            try:
                return call(function, replace(self.site, timeout=ADAPTER_TIMEOUT_SECONDS))
            except OSError as error:
                raise ContractError(f"{function.__name__} for {self.name}: {error}") from error

    def _after_time_slice(self, time_slice: Slice, duration: int) -> None:
        """Called each time the machine has run, for `duration` nanoseconds, until all its threads wait."""
        if self.ready:
            self._has_zeros = False
        if time_slice.code and self._has_zeros and self.up:  # After a stop signal, it no longer counts as up.
            self._simulation.advice[TRAILING_ZEROS_ADVICE].add(self.name)
        if time_slice.has_aborted and self.on_abort is not None:
            self.on_abort(duration)
        if time_slice.has_written:
            self._assertions.poll(duration)
            if self.on_write is not None:
                self.on_write(duration)
            if self.log_times is not None:
                self.log_times.poll(self._simulation.now + duration)
        if self.on_exit is not None and (time_slice.code is not None or time_slice.bug_signal):
            self._simulation.timers.call(duration, self.on_exit)
