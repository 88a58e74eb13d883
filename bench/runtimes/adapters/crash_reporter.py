"""Decides whether a server's exit or failed start is a crash, and reports it to the runner."""

from collections.abc import Callable
from signal import SIGABRT, SIGBUS

from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.reports.model.origin import SHELL_SIGNAL_OFFSET, Origin, may_excuse

from ..actions import Crashed, HostLost, RuntimeEventQueue
from ..crash import CrashError, describe_exit_code, has_failed_in_solution, origin_of_exit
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
        """True after a crash that no fault explains."""
        self._backend = backend
        self._events = events
        self._injector = injector
        self._supervisor = supervisor
        self._diagnostics = diagnostics
        self._on_corrupt_server_exit = on_corrupt_server_exit

    def check(self, server: Server) -> None:
        """Report the server if it has exited unexpectedly, or if its host is unreachable."""
        name = server.name
        if server.unreachable and not server.lost:
            self._report_lost_server(server, server.unreachable)
        if (code := server.crash_exit_code) is not None:
            tail = log_tail(server)
            diagnosis = "; ".join((tail, *self._backend.describe_unsupported_features({name: server})))
            details = f", {describe_exit_code(code)}: {diagnosis}{self._diagnostics.job_advice(code)}"
            origin = server.crash_origin()
            may_be_watchdog = self._may_have_watchdog(server) and not origin.is_bug_signal
            self._report_crash(server, f"{name} exited unexpectedly", origin, details, may_be_watchdog)

    def report_bug_signal(self, server: Server, code: int) -> None:
        """A restart policy declares that a server may exit, but not with a signal such as SIGSEGV."""
        if origin_of_exit(code, server.log, server.log_start_offset).is_bug_signal:
            self._report_exit(server, code, "exited unexpectedly")

    def report_failed_shutdown(self, server: Server, code: int) -> None:
        """Many servers exit with an error code after a stop signal, but none aborts by design."""
        has_aborted = any(code in (-signal, SHELL_SIGNAL_OFFSET + signal) for signal in (SIGABRT, SIGBUS))
        is_unexplained_abort = has_aborted and not self._injector.exit_ignore_reason(server.name)
        if is_unexplained_abort or origin_of_exit(code, server.log, server.log_start_offset).is_bug_signal:
            self._report_exit(server, code, "crashed while shutting down")

    def handle_failed_start(self, server: Server, message: str, *, is_healing: bool) -> None:
        """Raise CrashError, unless the server fails during a heal because of a fault or an unreachable host.

        At the first start, that error blames the setup. A panic in a lab's solution is reported as a crash instead.
        """
        exited_in_first_start = server.crash_exit_code is not None and not is_healing
        if exited_in_first_start and has_failed_in_solution(server.log, server.log_start_offset, server.lab):
            self.check(server)
            return
        origin = server.crash_origin()
        is_explained = may_excuse(self._injector.exit_ignore_reason(server.name), origin)
        if not (is_healing and (server.unreachable or is_explained)):
            raise CrashError(message, origin, server.name, last_log_lines(server))
        if self._injector.is_damaged(server.name):  # A fault has corrupted its files.
            self._report_crash(server, message, origin)
        else:
            self._report_lost_server(server, message)

    def _report_exit(self, server: Server, code: int, event: str) -> None:
        """Report a crash of a server that will restart anyway."""
        if not self._injector.is_damaged(server.name):
            origin = origin_of_exit(code, server.log, server.log_start_offset)
            details = f", {describe_exit_code(code)}: {log_tail(server)}"
            log = last_log_lines(server)
            self._events.append(Crashed(server.name, f"{server.name} {event}", details=details, origin=origin, log=log))

    def _may_have_watchdog(self, server: Server) -> bool:
        """Without a declaration, allow for a watchdog only if the search chose the disk stalls, and not the user."""
        test, system = self._backend.config.test, self._backend.config.system
        declared = system.fault_model.tolerance(server.site.group).watchdog
        if declared is not None:
            return declared
        return test.rules.stalls_syncs and test.plan is not None and test.plan.aim is not None

    def _report_crash(
        self, server: Server, sentence: str, origin: Origin, details: str = "", may_be_watchdog: bool = False
    ) -> None:
        name = server.name
        ignore_reason = self._injector.exited(name, may_be_watchdog=may_be_watchdog)  # "" if the exit is a failure
        self.has_crashed |= not ignore_reason
        log = last_log_lines(server)
        self._events.append(Crashed(name, sentence, ignore_reason, details=details, origin=origin, log=log))
        if self._injector.is_damaged(name):
            self._on_corrupt_server_exit()

    def _report_lost_server(self, server: Server, reason: str) -> None:
        server.lost = True
        self._supervisor.kill(server.name, "kill")
        self._events.append(HostLost(server.name, reason))
