"""A server of a database whose processes run on this machine, in real time."""

import os
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path

from splitbrain.errors import UsageError
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.loss import Loss
from splitbrain.systems.database import Adapter, Site

from ..assertions.files import AssertionFiles, Deliver, has_loaded_voidstar
from ..processes.server_processes import ServerProcesses
from ..processes.shims import nobody_home
from ..processes.shims.clock import ClockShim
from ..processes.shims.disk import DiskShim
from ..processes.shims.interceptor import Interceptor
from ..processes.shims.power import Outage, synchronously_written_file
from ..processes.shims.preload import together
from ..processes.workspace import Process
from . import adapter_calls
from .commands import commands_of, environment_of, user_prefix
from .listening import listening_endpoints, udp_ports
from .programs import noexec_hint, relative_path_hint
from .server import Server


class LocalServer(Server):
    """A local server. `prefix` is prepended to each command, and `register_pid` is called for each started process.

    The shims `clock`, `disk` and `interceptor` are set before the start if the test's faults need them.
    """

    disk: DiskShim | None

    def __init__(
        self,
        database: Adapter,
        site: Site,
        log: Path,
        prefix: Sequence[str],
        register_pid: Callable[[int], None],
        deliver: Deliver,
    ) -> None:
        super().__init__(database, site, log)
        self.clock: ClockShim | None = None
        self.interceptor: Interceptor | None = None
        self._prefix = prefix
        self._register_pid = register_pid
        self._processes = ServerProcesses(f"{site.directory}/", log)
        self._assertions = AssertionFiles(site.name, site.directory.parent, deliver)
        self._outage: Outage | None = None

    def prepare(self) -> None:
        adapter_calls.prepare(self.database, self.site)

    def wipe(self) -> None:
        shutil.rmtree(self.site.directory)
        self.site.directory.mkdir()

    def start_processes(self) -> None:
        prefix = (*(self.interceptor.prefix if self.interceptor else ()), *self._prefix)
        as_user = user_prefix(self.database, self.site)
        if as_user and os.geteuid() == 0:
            prefix += nobody_home.PREFIX
        prefix += as_user
        self.commands = commands_of(self.database, self.site)
        shims = [shim.environment() for shim in (self.clock, self.disk) if shim is not None]
        environment = together(environment_of(self.database, self.site), *shims)  # Joins LD_PRELOAD lists.
        self.on_launch(self.commands, environment)
        for command in self.commands:
            if command and os.path.isabs(command[0]) and (hint := noexec_hint(command[0])):
                raise UsageError(hint)
            variables = self._assertions.assign_file() | environment
            self._register_pid(self._processes.start([*prefix, *command], variables, self.site.directory))

    def shut_down_processes(self, signal: int) -> bool:
        return self._processes.terminate(signal)

    def kill_processes(self, family: Family) -> None:
        if has_loaded_voidstar(self._processes.live_pids()):
            self._assertions.report_voidstar()
        self._processes.kill()
        self._assertions.end()

    def read_assertions(self) -> None:
        self._assertions.poll()

    def pause_processes(self) -> None:
        self._processes.pause()

    def resume_processes(self) -> None:
        self._processes.resume()

    def processes(self) -> Sequence[Process]:
        return self._processes.all()

    @property
    def exit_code(self) -> int | None:
        return self._processes.exit_code

    @property
    def bug_signal(self) -> int:
        return self._processes.bug_signal

    def listens_at(self) -> list[str]:
        return listening_endpoints(process.pid for process in self.processes())

    def udp_ports(self) -> list[str]:
        return udp_ports(process.pid for process in self.processes())

    def hints(self) -> list[str]:
        hint = relative_path_hint(commands_of(self.database, self.site), self.site.directory)
        return [hint] if hint else []

    def drift(self, gain: int) -> None:
        if self.clock is not None:
            self.clock.drift(gain)

    def jump(self, step: int) -> None:
        if self.clock is not None:
            self.clock.jump(step)

    def track_writes(self) -> str:
        """Before a power failure, snapshot the files and block syncs. Return why that is impossible, or ""."""
        assert self.interceptor is not None
        if durable := synchronously_written_file(self.site.directory, (process.pid for process in self.processes())):
            return f"it writes {durable.name} with O_DSYNC"
        self._outage = Outage(self.site.directory, self.interceptor)
        return ""

    def drop_writes(self) -> list[Loss]:
        """After the kill, restore the snapshot of `track_writes`. Return the files that had changed."""
        outage, self._outage = self._outage, None
        return [] if outage is None else [Loss(self.name, path) for path in outage.end()]

    def close(self) -> None:
        super().close()
        self.kill()
        for shim in (self.clock, self.disk, self.interceptor):
            if shim is not None:
                shim.close()
