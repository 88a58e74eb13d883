"""Records the exits and failed starts of servers, each with its possible explanation.

Every exit passes through `CrashReporter.record`: when it is noticed, or at the latest before its code is discarded.
"""

from collections.abc import Callable

from splitbrain.nemesis.injection.expected_exits import DISK_STALL
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.reports.model.origin import CRASH, ROUTINE, SHELL_SIGNAL_OFFSET, SHUTDOWN, Origin, may_excuse

from ..actions import Crashed, HostLost, RuntimeEventQueue
from ..crashes.crash import CrashError, describe_exit_code, has_failed_in_solution, origin_of_exit
from .backend import Backend
from .diagnostics import ServerDiagnostics
from .fault_primitives import DatabaseSupervisor
from .log_summary import last_log_lines, log_tail
from .server import Server


class CrashReporter:
    """Appends `Crashed` and `HostLost` to `events`. The injector knows which exits a fault explains."""

    def __init__(
        self,
        backend: Backend,
        events: RuntimeEventQueue,
        *,
        injector: FaultInjector,
        supervisor: DatabaseSupervisor,
        diagnostics: ServerDiagnostics,
        on_corrupt_server_exit: Callable[[], None],
    ) -> None:
        self.has_crashed = False
        """True once a server is down after a crash that no fault explains."""
        self.shutdown_crashes = 0
        """The number of crashes after a stop signal that no fault explains."""
        self._backend = backend
        self._events = events
        self._injector = injector
        self._supervisor = supervisor
        self._diagnostics = diagnostics
        self._on_corrupt_server_exit = on_corrupt_server_exit

    def check(self, server: Server) -> None:
        """Report the server if a process has exited, or if its host is unreachable."""
        if server.unreachable and not server.lost:
            self._report_lost_server(server, server.unreachable)
        self.record(server)

    def record(self, server: Server) -> None:
        """Report the server's new exits. Of a child process, only a bug signal counts: its parent handles the rest."""
        code, signal = server.exit_code, server.bug_signal
        if signal and code not in (-signal, SHELL_SIGNAL_OFFSET + signal):
            self._record_exit(server, -signal, f"a process of {server.name} crashed", is_down=False)
        if code is not None:
            event = "exited unexpectedly" if server.log_stop_offset is None else "crashed while shutting down"
            self._record_exit(server, code, f"{server.name} {event}", is_down=server.must_run)

    def handle_failed_start(self, server: Server, message: str, *, is_healing: bool) -> None:
        """Raise CrashError, unless the server fails during a heal because of a fault, its host or its removal.

        At the first start, that error blames the setup. A panic in a lab's solution is reported as a crash instead.
        """
        code, since = server.crash_exit_code, server.log_start_offset
        if code is not None and not is_healing and has_failed_in_solution(server.log, since, server.framework):
            self.check(server)
            return
        origin = Origin(CRASH, error="not ready") if code is None else origin_of_exit(code, server.log, since)
        is_explained = may_excuse(self._injector.exit_ignore_reason(server.name), origin)
        if not (is_healing and (server.unreachable or server.is_removed or is_explained)):
            raise CrashError(message, origin, server.name, last_log_lines(server))
        server.recorded_exits.add(code)
        if self._injector.is_damaged(server.name):  # A fault has corrupted its files.
            self._report(server, message, origin, is_down=True)
        else:
            self._report_lost_server(server, message)

    def _record_exit(self, server: Server, code: int, sentence: str, *, is_down: bool) -> None:
        """`is_down` means that the server had to keep running, and that nothing restarts it."""
        if code in server.recorded_exits and not is_down:
            return
        server.recorded_exits.add(code)
        origin = origin_of_exit(code, server.log, server.log_stop_offset or server.log_start_offset)
        if is_down or not may_excuse(SHUTDOWN if server.has_failed_shutdown else ROUTINE, origin):
            limits = self._backend.describe_unsupported_features({server.name: server})
            diagnosis = "; ".join((log_tail(server), *limits)) + self._diagnostics.job_advice(code)
            self._report(server, sentence, origin, f", {describe_exit_code(code)}: {diagnosis}", is_down=is_down)

    def _report(self, server: Server, sentence: str, origin: Origin, details: str = "", *, is_down: bool) -> None:
        name = server.name
        explain = self._injector.exited if is_down else self._injector.explain_exit
        reason = explain(name, may_be_watchdog=self._may_have_watchdog(server) and may_excuse(DISK_STALL, origin))
        self.has_crashed |= is_down and not reason
        if server.log_stop_offset is not None and not reason:
            self.shutdown_crashes += 1
        self._events.append(Crashed(name, sentence, reason, details=details, origin=origin, log=last_log_lines(server)))
        if self._injector.is_damaged(name):
            self._on_corrupt_server_exit()

    def _may_have_watchdog(self, server: Server) -> bool:
        """Without a declaration, allow for a watchdog only if the search chose the disk stalls, and not the user."""
        test, system = self._backend.config.test, self._backend.config.system
        declared = system.fault_model.tolerance(server.site.group).watchdog
        if declared is not None:
            return declared
        return test.plan is not None and test.plan.aim is not None

    def _report_lost_server(self, server: Server, reason: str) -> None:
        server.lost = True
        self._supervisor.kill(server.name, "kill")
        self._events.append(HostLost(server.name, reason))
