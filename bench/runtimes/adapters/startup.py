"""Starts an adapter's servers, waits until they are ready, and sets up the cluster."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from itertools import pairwise

from splitbrain.errors import ContractError
from splitbrain.reports.formatting.text import pluralize
from splitbrain.reports.model.origin import CRASH, Origin
from splitbrain.reports.model.reason_codes import FAILED_MEMBERSHIP_CHANGE, InconclusiveReason
from splitbrain.support.units import SECOND, seconds_of
from splitbrain.systems.database import Adapter, Site
from splitbrain.systems.groups import adapter_of, defines, reports_roles
from splitbrain.systems.set_up_secrets import Secrets

from ..crashes.crash import CrashError
from ..processes.clients.launcher import GRACE_SECONDS
from . import adapter_calls, after_start
from .adapter_errors import calling
from .backend import Backend
from .client_port import WrongPortDetector
from .diagnostics import ServerDiagnostics
from .fault_primitives import DatabaseSupervisor
from .log_summary import last_log_lines
from .restarts import MIN_UPTIME_NS, Restarts
from .server import POLL_INTERVAL_SECONDS, Server

SETUP_TIMEOUT_SECONDS = 120.0
JOIN_TIMEOUT_SECONDS = 30.0
MAX_FALSE_STARTS = 3
"""A server with `restart` is in a restart loop after this many failed starts in a cluster that is already set up."""


class ClusterStartup:
    """`watch` begins to poll a server's readiness and role.

    `on_failed_start` receives a server that does not start, and a message. It must raise, or give up on the server.
    """

    def __init__(
        self,
        database: Adapter,
        backend: Backend,
        servers: Mapping[str, Server],
        *,
        supervisor: DatabaseSupervisor,
        restarts: Restarts,
        diagnostics: ServerDiagnostics,
        watch: Callable[[str], None],
        on_failed_start: Callable[[Server, str], None],
    ) -> None:
        self.failed_after_start = ""
        """Describes an `after_start` that did not succeed after the faults."""
        self.inconclusive_reason: InconclusiveReason | None = None
        """Is set if no server has accepted a membership change. That is no failure: the request may be wrong."""
        self._database = database
        self._backend = backend
        self._servers = servers
        self._supervisor = supervisor
        self._restarts = restarts
        self._diagnostics = diagnostics
        self._watch = watch
        self._on_failed_start = on_failed_start
        self._clock = backend.clock
        self._on_progress = backend.config.on_progress

    def start(self, setup_server: str) -> Secrets:
        """Start the servers in the order of their groups, and set up the cluster through `setup_server`."""
        for server in self._servers.values():
            server.on_launch = self._backend.mask.add_launch
            with calling("prepare", server.name):
                server.prepare()
        for batch in self._batches():
            for name in batch:
                self._before_start(self._servers[name].site)
            for name in batch:
                self._supervisor.start(name)
            for name in batch:
                self._watch(name)
            self.wait_until_ready()
            self._give_head_start(self._servers[batch[-1]])
        if defines(self._database, "request_join"):
            for server in self._servers.values():
                self._retry(
                    adapter_calls.request_join,
                    replace(server.site, timeout=JOIN_TIMEOUT_SECONDS),
                    "added to the cluster",
                )

        setup_site = self._servers[setup_server].site
        secrets = self._retry(adapter_calls.set_up, replace(setup_site, timeout=SETUP_TIMEOUT_SECONDS), "set up")
        self._backend.mask.add(secrets)
        for server in self._servers.values():
            server.finish_set_up(secrets)
        if any(server.needs_set_up for server in self._servers.values()):
            self.wait_until_ready()
        # Restart policies and checks are typical of applications, whose workers may have no port to poll.
        if self._restarts or defines(self._database, "checks"):
            self._wait_until_started()
        self._refresh_roles()
        return secrets

    def wait_until_ready(self, *, is_healing: bool = False) -> None:
        """Wait for all started servers. `is_healing` is true for the wait after fault injection."""
        limit = seconds_of("starts_within", self._database.starts_within)
        deadline = self._clock.now + limit * SECOND
        if is_healing and any(server.after_start.is_declared for server in self._servers.values()):
            # An attempt that a fault has interrupted must time out before the next one begins.
            deadline += (after_start.TIMEOUT_SECONDS + GRACE_SECONDS) * SECOND
        awaited = [*self._servers.values()]
        wrong_ports = {name: WrongPortDetector(server) for name, server in self._servers.items()}
        while waiting := [server for server in awaited if server.is_awaited]:
            self._supervisor.members.advance()
            self._restarts.advance()
            for server in waiting:
                if server.error is not None:
                    raise server.error
                if server.unreachable:
                    self._on_failed_start(server, server.unreachable)
                elif server.crash_exit_code is not None:
                    self._on_failed_start(server, self._diagnostics.describe_exit(server, server.crash_exit_code))
                elif not is_healing and wrong_ports[server.name].is_certain(self._clock.now):
                    raise ContractError(
                        f"{wrong_ports[server.name].explanation()}. {self._diagnostics.quote_log(server)}"
                    )
                elif self._clock.now > deadline and (problem := server.after_start.problem):
                    message = f"after_start did not succeed on {server.name} within {limit:g} s: {problem}"
                    if not is_healing:
                        raise ContractError(f"{message}. {self._diagnostics.quote_log(server)}")
                    self.failed_after_start = message  # Not a crash, because the function may be at fault.
                    awaited.remove(server)
                elif self._clock.now > deadline and server.is_removed:
                    change, reason = "join" if server.joining else "leave", server.not_ready_reason
                    message = f"{server.name} could not {change} the cluster within {limit:g} s: {reason}"
                    self.inconclusive_reason = InconclusiveReason(message, FAILED_MEMBERSHIP_CHANGE)
                    self._on_failed_start(server, message)
                elif self._clock.now > deadline:
                    reason = self._diagnostics.describe_not_ready(server)
                    self._on_failed_start(server, f"{server.name} was not ready within {limit:g} s: {reason}")
            self._report_waiting(waiting, deadline)
            self._clock.sleep(POLL_INTERVAL_SECONDS / 4)

    def _report_waiting(self, waiting: Sequence[Server], deadline: float) -> None:
        seconds_left = max(0, deadline - self._clock.now) / SECOND
        parts = [f"waiting for {len(waiting)} of {pluralize(len(self._servers), 'server')}, {seconds_left:.0f} s left"]
        for server in waiting:
            reason = server.after_start.status if server.after_start.problem else server.not_ready_reason
            if reason:
                parts.append(f"{server.name}: {reason}")
        self._on_progress(self._backend.mask.apply("; ".join(parts)))

    def _batches(self) -> list[list[str]]:
        """Return the server names in start order, grouped into batches that start together."""
        batches = [[next(iter(self._servers))]]
        for before, server in pairwise(self._servers.values()):
            begins_group = bool(self._database.groups) and server.site.group != before.site.group
            # `waits`: a group waits for the previous group. `one_by_one`: its servers wait for each other.
            one_by_one = server.group.one_by_one or adapter_of(self._database, server.site)[0]._starts_one_by_one
            begins_batch = server.group.waits if begins_group else one_by_one
            if begins_batch:
                batches.append([])
            batches[-1].append(server.name)
        return batches

    def _before_start(self, site: Site) -> None:
        """Run the adapter's `before_start` once per group, for its first server."""
        if defines(self._database, "before_start") and site.servers(site.group)[0].name == site.name:
            limit = seconds_of("starts_within", self._database.starts_within)
            self._retry(adapter_calls.before_start, replace(site, timeout=limit), "started")

    def _give_head_start(self, server: Server) -> None:
        """If this is the first server of its group, let it run for the group's `head_start`."""
        if server.group.head_start and server.site.servers(server.site.group)[0].name == server.name:
            self._clock.sleep(seconds_of("head_start", server.group.head_start))

    def _wait_until_started(self) -> None:
        """Watch for early exits and restart loops.

        A worker without a port is ready at once. If it cannot start, its unfinished work must not count as a bug.
        """
        earlier = self._restarts.false_starts()  # Early exits before the cluster was set up do not count.
        deadline = self._clock.now + MIN_UPTIME_NS
        while (failing := self._restarts.false_starts()) or self._clock.now < deadline:
            for server in self._servers.values():
                if failing.get(server, 0) >= earlier.get(server, 0) + MAX_FALSE_STARTS:
                    raise CrashError(
                        f"{server.name} is in a restart loop: {self._diagnostics.quote_log(server)}",
                        Origin(CRASH, error="restart loop"),
                        server.name,
                        last_log_lines(server),
                    )
                if server.crash_exit_code is not None:
                    self._on_failed_start(server, self._diagnostics.describe_exit(server, server.crash_exit_code))
            self._clock.sleep(POLL_INTERVAL_SECONDS)
            self._restarts.advance()

    def _refresh_roles(self) -> None:
        """Poll the servers once more if none had a role before the setup, which in NATS creates the stream.

        Otherwise an early fault would miss the leader, and wait in vain for a failover.
        """
        servers = self._servers.values()
        if reports_roles(self._database) and not any(server.role for server in servers):
            for server in servers:
                server.reset_readiness()
            self.wait_until_ready()

    def _retry(self, step: Callable[[Adapter, Site], adapter_calls.StepResult], site: Site, goal: str) -> Secrets:
        """Call a startup step until it returns no reason to wait. `goal` completes "n1 could not be ..."."""
        limit = seconds_of("starts_within", self._database.starts_within)
        deadline = self._clock.now + limit * SECOND
        reasons = []
        try:
            with closing(self._backend.caller(site.name)) as call:
                while isinstance(result := call(step, site), str):
                    reasons.append(result)
                    attempts = pluralize(len(reasons), "attempt")
                    self._on_progress(self._backend.mask.apply(f"{site.name} is not {goal} after {attempts}: {result}"))
                    if self._clock.now > deadline:
                        # The first reason, and the latest if it differs.
                        both = "; later ".join(dict.fromkeys((reasons[0], result)))
                        raise ContractError(f"{site.name} could not be {goal} within {limit:g} s: {both}")
                    self._clock.sleep(2 * POLL_INTERVAL_SECONDS)
                    self._restarts.advance()
        except OSError as error:
            raise ContractError(f"{site.name} could not be {goal}: {error}") from None
        return result
