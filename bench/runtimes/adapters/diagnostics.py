"""Explains why a server exited or is not ready, from its log, its ports and the limits of the simulator."""

import re
from collections.abc import Mapping

from splitbrain.errors import ContractError, UsageError
from splitbrain.systems.database import Adapter
from splitbrain.systems.groups import defines, is_declared_store

from ..crashes.crash import describe_exit_code, error_in
from .backend import Backend
from .log_summary import log_summary
from .server import Server

_JOB_ADVICE = "; if it is meant to end, give it `x-splitbrain: {once: true}`, or run it in an adapter's `before_start`"
_REFUSES_ROOT = re.compile(r'\b(run|running|started) as (the )?"?root\b|"root" execution', re.IGNORECASE)


class ServerDiagnostics:
    """The `describe_*` methods return a message, and the `note_*` methods add notes to an exception."""

    def __init__(self, database: Adapter, backend: Backend, servers: Mapping[str, Server]) -> None:
        self.readiness_advice = ""
        """Appended to the description of a server that is not ready."""
        self._database = database
        self._backend = backend
        self._servers = servers
        self._keeps_logs = bool(backend.config.logs)

    def describe_exit(self, server: Server, code: int) -> str:
        status = describe_exit_code(code)
        log = self.quote_log(server)
        refuses_root = is_declared_store(server.adapter) and not server.site.is_restart and _REFUSES_ROOT.search(log)
        advice = "; if it refuses root, pass `unprivileged=True` to store()" if refuses_root else self.job_advice(code)
        return f"{server.name} exited unexpectedly, {status}: {log}{advice}"

    def describe_not_ready(self, server: Server) -> str:
        endpoints = (*server.listens_at(), *(f"{endpoint} (UDP)" for endpoint in server.udp_ports()))
        listening = " and ".join(endpoints) or "no port"
        waits = server.not_ready_reason or "it did not respond"
        location = f"It listens at {listening}; its address is {server.site.address}"
        return f"{waits}. {location}. {self.quote_log(server)}{self.readiness_advice}"

    def quote_log(self, server: Server) -> str:
        return log_summary(server, show_path=self._keeps_logs)

    def job_advice(self, code: int) -> str:
        """Return advice if an application (an adapter with `checks`) seems to run a one-time job as a server."""
        return _JOB_ADVICE if code == 0 and defines(self._database, "checks") else ""

    def note_simulator_limits(self, error: BaseException | None) -> None:
        """If the servers fail to start or serve, add a note on the unsupported features that they used."""
        if isinstance(error, ContractError) and (
            limits := self._backend.describe_unsupported_features(self._servers, str(error))
        ):
            unnamed = "".join(f"{limit}; " for limit in limits if limit not in str(error))
            error.add_note(f"{unnamed}this simulator limitation may be the cause, so try --mode real")

    def note_logged_errors(self, error: UsageError) -> None:
        """Add a note for each distinct error in the servers' logs."""
        servers_by_error: dict[str, list[Server]] = {}
        for server in self._servers.values():
            if logged := error_in(server.log):
                servers_by_error.setdefault(logged, []).append(server)
        for logged, servers in servers_by_error.items():
            source = f", in {servers[0].log}" if self._keeps_logs else ""
            error.add_note(f"{', '.join(each.name for each in servers)} logged {logged}{source}")
