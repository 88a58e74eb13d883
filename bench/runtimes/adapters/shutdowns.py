"""Shuts servers down for the fault `deploy`: a stop signal, a grace period, and then a kill.

A wrapper script may die of the signal without forwarding it. Its children then get the signal, because the deploy would
otherwise be a kill. In an application, the first exit ends the shutdown instead, as with `docker stop`.
"""

from collections.abc import Callable, Mapping
from typing import Final

from splitbrain.nemesis.cluster.primitives import Time
from splitbrain.reports.formatting.text import duration
from splitbrain.reports.model.origin import SHELL_SIGNAL_OFFSET
from splitbrain.support.units import MILLISECOND, length_of

from ..crash import describe_exit_code
from .server import Server

POLL_INTERVAL_NS: Final = 50 * MILLISECOND


class GracefulShutdowns:
    """The `Shutdowns` primitive. `on_error_exit` gets each server that fails while it shuts down, and its exit code."""

    def __init__(self, servers: Mapping[str, Server], time: Time, on_error_exit: Callable[[Server, int], None]) -> None:
        self.warnings: dict[str, str] = {}
        """The latest unclean shutdown of each server."""
        self.acts_as_docker = False
        """Whether the first exit ends a shutdown, and no other fault interrupts it. Applications set this."""
        self._servers = servers
        self._time = time
        self._on_error_exit = on_error_exit
        self._deadlines: dict[str, int] = {}

    @property
    def interruptible(self) -> frozenset[str]:
        return frozenset(() if self.acts_as_docker else self._deadlines)

    def begin(self, name: str) -> None:
        server = self._servers[name]
        grace = length_of("grace", server.group.grace)
        if server.blocked:
            server.resume()
        server.up = server.ready = False
        server.role = ""
        self._deadlines[name] = self._time.now + grace
        server.send_stop_signal()
        self._time.call(grace, self._end_grace_period, server, server.start_count)
        if not self.acts_as_docker:
            self._poll(name)

    def is_shutting_down(self, name: str) -> bool:
        return self._time.now < self._deadlines.get(name, 0) and self._signal_survivors(self._servers[name])

    def conclude(self, name: str, *, is_interrupted: bool = False) -> None:
        """Record how a shutdown has ended, if there was one. Call this before the server's processes are replaced."""
        if self._deadlines.pop(name, None) is None:
            return
        server = self._servers[name]
        signal = server.group.stop_signal
        if not is_interrupted and self._signal_survivors(server):
            grace = duration(length_of("grace", server.group.grace))
            self.warnings[name] = f"deploy: {name} still ran {grace} after its stop signal, and was killed"
        code = server.exit_code
        if code and code not in (-signal, SHELL_SIGNAL_OFFSET + signal):
            self.warnings[name] = f"deploy: {name} shut down {describe_exit_code(code)}; see its log"
            self._on_error_exit(server, code)

    def _signal_survivors(self, server: Server) -> bool:
        """Return whether the server still runs."""
        return server.exit_code is None if self.acts_as_docker else server.send_stop_signal()

    def _poll(self, name: str) -> None:
        if self.is_shutting_down(name):
            self._time.call(POLL_INTERVAL_NS, self._poll, name)

    def _end_grace_period(self, server: Server, start_count: int) -> None:
        if server.start_count == start_count and server.name in self._deadlines:  # not restarted or killed
            self.conclude(server.name)
            server.end_processes()
