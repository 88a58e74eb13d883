"""Performs the runner's actions (bench/runtimes/actions.py) on external servers, such as etcd, through their adapter.

A run calls `AdapterRuntime` in this order:

1. `__enter__` starts the servers (`ClusterStartup`) and the clients.
2. `perform` starts operations and faults, and `advance` returns their results and any crashes (`CrashReporter`).
3. The action `Heal` ends all faults. `advance` reports `Healed` once the servers are ready again.
4. `findings` runs the adapter's checks, and compares the replicas (`FinalChecks`).
5. `last_crashes` returns the crashes since the last `advance`.
6. `__exit__` ends all processes. `record` returns the fault effects, roles and warnings for the report.
"""

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from itertools import cycle
from math import inf
from types import TracebackType
from urllib.parse import quote

from msgspec import structs

from splitbrain.errors import BenchError, UsageError
from splitbrain.nemesis.cluster.leader_inference import LeaderInference, is_leader
from splitbrain.nemesis.cluster.primitives import FaultPrimitives, Requests
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.nemesis.injection.point_selector import PointSelector
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender
from splitbrain.reports.model.origin import may_excuse
from splitbrain.reports.model.record import Finding
from splitbrain.support.garbage_collection import rare_collections
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.units import SECOND
from splitbrain.systems.database import READS, Check, Site
from splitbrain.systems.groups import defines, is_declared_store
from splitbrain.systems.stores.adapter import has_process_client, may_contact_any_server, shell_syntax_warning
from splitbrain.systems.traits import clients_choose_server, framework_of, replaces_clients

from ...definition.catalogue import STALE_READS, bundled
from ..actions import (
    Action,
    Completed,
    Crashed,
    FaultsOver,
    Healed,
    Invoke,
    MomentCame,
    RuntimeEvent,
    RuntimeEventQueue,
)
from ..activity import Activity
from ..assertions.collector import Collector
from ..base import BaseRuntime
from ..crashes.crash import CrashError, origin_of
from ..crashes.watcher import LogWatcher
from ..kind import RuntimeConfig
from ..processes.clients.client import Client, PersistentClient
from ..processes.facts import settings_and_limits
from ..processes.log_limit import LogLimit
from ..processes.networks.round_trips import RoundTrips
from ..processes.recorder import Recorder
from ..processes.timers import Timers
from ..processes.workspace import Workspace, clean, start_time_of
from ..runtime import FatalSignal, RuntimeRecord, ServerStatus, StoppedProcess
from .adapter_errors import calling
from .admin_calls import AdminCalls
from .backend import CLIENTS, Backend
from .crash_reporter import CrashReporter
from .diagnostics import ServerDiagnostics
from .fault_primitives import DatabaseSupervisor, PacketLinks
from .final_checks import FinalChecks
from .inbox import Inbox
from .inferred_roles import InferredRoles
from .lab_hosts import LabHosts
from .restarts import Restarts
from .served_requests import ServedRequests
from .server import POLL_INTERVAL_SECONDS, Server
from .shutdowns import GracefulShutdowns
from .sites import sites_of
from .startup import ClusterStartup
from .watched_logs import watch_logs

MAX_ROLE_POLL_SECONDS = 3.2
"""The longest interval between two polls of a simulated server's role."""


class AdapterRuntime(BaseRuntime[FaultInjector]):
    """Runs a database's servers and the clients c0, c1, … as separate processes.

    `new_backend` decides where they run, and whether time is real or virtual. Leftovers of killed runs are removed
    first.

    Use it as a context manager, which ends all processes on exit. Raises UsageError if a program is missing, and
    ContractError if the servers do not start.
    """

    restart = 0  # The time that a server's restart takes; 0 means unknown.
    _assertions: Collector
    _log_watcher: LogWatcher

    def __init__(
        self,
        config: RuntimeConfig,
        new_backend: Callable[[RuntimeConfig, Workspace], Backend],
        injector: type[FaultInjector] = FaultInjector,
    ) -> None:
        test, system, deployment = config.test, config.system, config.deployment
        database = system.database
        assert database is not None
        if start_time_of(os.getpid()) is None:
            raise UsageError("running external servers requires Linux with /proc")

        clean()
        self._database = database
        self._facts = settings_and_limits(system, test)
        self._names = tuple(deployment.servers)

        # Create the back end and the servers, without starting them.
        with ExitStack() as stack:
            stack.enter_context(rare_collections())  # Run the garbage collector less often, for speed.
            self._workspace = stack.enter_context(closing(Workspace(config.data)))
            self._logs = config.logs or self._workspace.path
            self._backend = backend = new_backend(config, self._workspace)
            stack.callback(backend.mask.overwrite_logs, self._logs)  # Runs once all processes have ended.
            self._after_processes = stack.enter_context(ExitStack())
            stack.callback(backend.close)
            self._assertions = Collector(lambda: backend.clock.origin + backend.clock.now)
            backend.collect_assertions(self._assertions.deliver_from(CLIENTS))
            binaries, upgrade_binaries = backend.programs()
            sites = sites_of(config, database, backend, binaries)
            self._servers = {
                site.name: stack.enter_context(closing(self._new_server(site, upgrade_binaries))) for site in sites
            }
            with calling("reads_by_quorum", sites[0].name):
                by_quorum = database.reads_by_quorum(sites[0])
            self._stack = stack.pop_all()

        self._clock = clock = backend.clock

        # Assign the clients to servers, round-robin.
        client_sites: Sequence[Site] = [site for site in sites if self._servers[site.name].group.clients]
        if not client_sites:  # No group is marked for clients, so use the first.
            client_sites = sites[0].servers(sites[0].group)

        self._sites = {site.name: site for site in client_sites}
        """The servers that accept client requests."""
        self._contacts = dict(zip(backend.clients, cycle(self._sites)))
        """The server assigned to each client."""
        self._clients: Sequence[Client] = ()
        # Records the servers' roles, and which server handled each operation, unless that would be a guess.
        self._recorder = Recorder(
            clock, ignores_servers=may_contact_any_server(database), polls_roles=not database._announces_roles
        )
        self._events = RuntimeEventQueue()
        self._round_trips = RoundTrips(self._names)  # Detects quorum reads that were impossibly fast.

        # Set up fault injection.
        self._timers = timers = Timers(clock)
        self._admin = AdminCalls(backend, self._servers, lambda: self._inbox.key_in_use)
        self._shutdowns = GracefulShutdowns(self._servers, backend.process_timers or timers)
        supervisor = DatabaseSupervisor(self._servers, self._recorder, backend.caller, clock, self._shutdowns, timers)
        self._supervisor = supervisor
        links = PacketLinks(backend.network, self._round_trips, clock)
        primitives = FaultPrimitives(
            timers,
            supervisor,
            links,
            clocks=supervisor,
            resources=supervisor,
            power=supervisor,
            writes=backend,
            simulator=backend.simulator,
            requests=self._request_primitive(),
            shutdowns=self._shutdowns,
            server_admin=self._admin,
        )
        self._injector = injector(
            primitives,
            self._events,
            groups=deployment.groups,
            clients=backend.clients,
            model=system.fault_model,
            seed=test.seed,
            beyond_tolerance=test.beyond_tolerance,
            is_handwritten=bool(test.schedule),
        )

        # Track the operations and the state of the run.
        self._served = ServedRequests(self._sites, backend.contacted_servers)
        self._reads_own_server = test.workload == STALE_READS  # This workload must read from every replica.
        self._readers: set[int] = set()
        """The threads that have only read since their last new connection."""
        self._last_fault_time = 0
        self._coverage_warnings: tuple[str, ...] = ()
        self._infers_leader = is_declared_store(database) and not clients_choose_server(system)
        is_walk = config.plan is not None and config.plan.has_walk
        has_direct_requests = is_walk or any(request.direct for request in test.requests)
        self._infers_all_roles = self._infers_leader and has_direct_requests and not database._reports_nonvoters
        """The direct requests of a walk reveal the roles. Polls would add a quarter to its cost."""
        inference = LeaderInference(self._contacts.values(), self._injector.effects.values())
        self._inbox = Inbox(
            timers,
            self._injector,
            self._events,
            self._recorder,
            self._round_trips,
            by_quorum,
            backend.mailbox,
            self._served,
            InferredRoles(inference, self._servers, self._recorder) if self._infers_leader else None,
            self._servers,
        )
        self._lab_hosts = LabHosts(backend, self._servers.values(), self._assertions, self._inbox.post)
        self._beyond_tolerance = test.beyond_tolerance  # Whether faults may exceed what the system tolerates.
        self._is_healed = False
        """Whether fault injection has ended."""
        self._heals_on_violation = test.heal_on_violation and test.fail_on == "all" and not test.requests
        self._healing = False
        """True from then until the servers are ready again."""
        self._final_checks = FinalChecks(backend, self._servers)
        self._diagnostics = ServerDiagnostics(database, backend, self._servers)
        self._crashes = CrashReporter(
            backend,
            self._events,
            injector=self._injector,
            supervisor=supervisor,
            diagnostics=self._diagnostics,
            on_corrupt_server_exit=self._on_corrupt_server_exit,
        )
        for server in self._servers.values():
            server.record_exits = self._crashes.record
        self._log_watcher = watch_logs(backend, self._servers.values(), self._injector)
        self._restarts = Restarts(self._servers.values(), supervisor.start, clock)
        self._startup = ClusterStartup(
            database,
            backend,
            self._servers,
            supervisor=supervisor,
            restarts=self._restarts,
            diagnostics=self._diagnostics,
            watch=self._watch,
            on_failed_start=self._handle_failed_start,
        )
        self._startup_crash: CrashError | None = None
        self._notes: list[str] = []
        self._end_time = 0

    def __enter__(self) -> AdapterRuntime:
        try:
            self._start()
        except BaseException as error:
            self._diagnostics.note_simulator_limits(error)
            self._note_shell_syntax(error)
            self.close()
            self._note_failed_assertion(error)
            self._backend.mask.overwrite_error(error)
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._diagnostics.note_simulator_limits(error)
        self._note_shell_syntax(error)
        if isinstance(error, UsageError):
            self._explain_warm_up(error)
        with closing(self), suppress(BenchError):  # The network may have failed, or the tracer been interrupted.
            if error is None:
                self._count_packets()
            if isinstance(error, Exception | None):  # Not after Ctrl-C.
                self._coverage_warnings = self._untested_servers()  # The back end must still be open.
        self._note_failed_assertion(error)
        self._backend.mask.overwrite_error(error)

    @property
    def now(self) -> int:
        return self._clock.now

    def perform(self, action: Action) -> None:
        if isinstance(action, Invoke) and self._reads_own_server and self._is_healed:
            self._return_to_own_server(action)
        with self._backend.mask.errors():
            super().perform(self._lab_hosts.adapted(action))
        if isinstance(action, Invoke):
            self._inbox.record_invocation(self._clients[action.thread], action.op)

    def _return_to_own_server(self, action: Invoke) -> None:
        """Reconnect a client to its own server before a read, because it may have followed the leader for a write."""
        if action.op.f not in READS:
            self._readers.discard(action.thread)
        elif action.thread not in self._readers:
            self._readers.add(action.thread)
            self._clients[action.thread].reconnect()

    def _track_crash_points(self, selector: PointSelector | None, suspender: ThreadSuspender | None) -> None:
        super()._track_crash_points(selector, suspender)
        self._served.crash_point_selector = selector

    def _listen(self, moments: Moments) -> None:
        moments.servers = self._servers
        moments.is_administering = self._admin.is_in_progress
        self._backend.listen(moments, lambda: self._events.append(MomentCame()))

    def _heal(self) -> None:
        """End all faults. Reassign the clients of servers that stay down, unless the test is beyond tolerance."""
        self._poll_servers()
        self._await_busy_faults()
        super()._heal()
        self._healing = self._is_healed = True
        self._served.contacts = {}
        for server in self._servers.values():
            server.reset_readiness()
        if not self._beyond_tolerance:
            self._move_stranded_clients()

    def _await_busy_faults(self) -> None:
        """End all faults that can end now, and wait for the shutdowns and operations of the others."""
        self._injector.heal()
        while self._injector.is_busy():
            self._clock.sleep(POLL_INTERVAL_SECONDS)

    def _move_stranded_clients(self) -> None:
        up = [name for name in self._sites if self._servers[name].up]
        stranded = [client for client, server in self._contacts.items() if server not in up]
        self._contacts.update(zip(stranded, cycle(up)))

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Run until there are events to report, and return them. Return [] at the time `until` (nanoseconds)."""
        mask = self._backend.mask
        with mask.errors():
            return mask.events(self._advance(until), is_store=is_declared_store(self._database))

    def _advance(self, until: int | None) -> list[RuntimeEvent]:
        if self._startup_crash is not None:  # It ends the run with a verdict, which `__enter__` cannot do.
            raise self._startup_crash
        # A traced server reports its exit at the end of its slice. A poll could see it earlier, which would make the
        # run depend on how often the runner wakes.
        self._poll_servers(checks_exits=self._healing or self._backend.simulator is None)
        if self._healing and not self._events:
            self._backend.await_network()
            self._admin.undo_all()  # An operation such as a drain may keep its server from becoming ready.
            self._startup.wait_until_ready(is_healing=True)
            self._admin.await_calls()
            self._admin.await_undo_steps()
            self._healing = False
            self._count_packets()
            self._events.append(Healed())
        self._inbox.wait(until)
        events = self._events.take()
        reports = self._log_watcher.settled(events)
        has_findings = self._assertions.protocol.findings or self._admin.findings
        if self._heals_on_violation and has_findings and not self._is_healed:
            events.append(FaultsOver())
        # The recording of a walk has no moments, and must poll the roles at the same times.
        if not all(isinstance(event, Completed | MomentCame) for event in events):
            self._last_fault_time = self.now
        return [*reports, *events]

    def activity(self) -> Activity:
        return self._backend.activity()

    def watch_signals(self, should_stop: Callable[[FatalSignal], bool]) -> None:
        self._backend.watch_signals(should_stop)

    def release(self) -> dict[str, list[StoppedProcess]]:
        """Stop simulated servers permanently, so that a debugger can attach. Return their processes."""
        return {name: self._backend.release(name) for name in self._servers}

    @property
    def retried_steps(self) -> str:
        failing = (server for server in self._servers.values() if server.after_start.problem)
        return self._backend.mask.apply("; ".join(f"{each.name}: {each.after_start.status}" for each in failing))

    def record(self) -> RuntimeRecord:
        checked = self._final_checks.result
        logs = {name: server.log for name, server in self._servers.items()}
        servers = self._recorder.record(logs, self._end_time or self.now, self._round_trips.early)
        record = RuntimeRecord(
            effects=self.effects,
            facts=self._facts,
            inconclusive_reason=self._startup.inconclusive_reason or self._final_checks.inconclusive_reason,
            remark=f"checks passed: {', '.join(checked.passed)}" if checked.passed else "",
            warnings=self._warnings(),
            logs=self._workspace.logs,
            ignored_errors=self._log_watcher.ignored_errors,
            reached=tuple(f"the check {name}" for name in checked.passed),
            failed_undo=self._admin.failed_undo,
            unfinished_operation=self._admin.unfinished,
            failed_after_start=self._startup.failed_after_start,
            shutdown_crashes=self._crashes.shutdown_crashes,
            unclean_shutdowns=self._shutdowns.unclean_count,
            read_contacts=self._served.contacts or {},
            spans=self._recorder.spans,
            moments=self._injector.points.observed_triggers,
            file_operations=self._injector.points.operations,
            servers=structs.replace(servers, addresses=self._names_by_address()),
        )
        record = self._log_watcher.added_to(self._backend.extend_record(record))
        record = self._assertions.added_to(record, self._end_time or self.now, self._clock.origin)
        record = structs.replace(record, findings=(*record.findings, *self._admin.findings))
        return self._backend.mask.record(record)

    def _names_by_address(self) -> dict[str, str]:
        names = {address: name for name, address in self._backend.addresses.items()}
        for name, server in self._servers.items():
            ports = server.site.localhost_ports.get(name, ())
            names |= {f"{host}:{port}": name for host in ("localhost", "127.0.0.1") for port in ports}
        return names

    def _warnings(self) -> tuple[str, ...]:
        optional = [*self._coverage_warnings, self._workspace.problem, shell_syntax_warning(self._database)]
        if outdated := " ".join(name for name, server in self._servers.items() if server.upgrade_binaries):
            optional.append(f"the run ended before the upgrade of {outdated}: increase --time, or inject fewer faults")
        optional += (
            self._final_checks.result.warning,
            self._admin.failed_undo,
        )
        return (
            *self._recorder.warnings,
            *self._supervisor.members.notes,
            *self._restarts.warnings(),
            *self._shutdowns.warnings.values(),
            *self._log_watcher.warnings(),
            *self._notes,
            *filter(None, optional),
        )

    def _untested_servers(self) -> tuple[str, ...]:
        """Return coverage warnings for a user's store. Explicit requests and application tests may skip servers."""
        test = self._backend.config.test
        if test.requests or self._crashes.has_crashed or bundled(test.system) or defines(self._database, "checks"):
            return ()
        # bench/checking/runs/replica_reads.py covers a workload that must read every server.
        unread_warning = "" if self._reads_own_server or has_process_client(self._database) else self._served.warning
        return self._backend.silent_servers_warning(), unread_warning

    def _note_shell_syntax(self, error: BaseException | None) -> None:
        if isinstance(error, Exception) and (warning := shell_syntax_warning(self._database)):
            error.add_note(warning)

    def _explain_warm_up(self, error: UsageError) -> None:
        """Add likely causes to an error of the warm-up, in which clients try the servers before any fault."""
        self._diagnostics.note_logged_errors(error)
        limits = self._backend.describe_unsupported_features({})
        for warning in filter(None, (*limits, *self._untested_servers())):
            error.add_note(warning)

    def status(self) -> ServerStatus:
        status, admin = super().status(), self._admin
        is_changing = any(server.is_removed or server.joining for server in self._servers.values())
        is_settling = status.is_settling or is_changing or admin.may_be_in_effect() or self._backend.is_backing_off()
        return structs.replace(status, is_settling=is_settling, is_administering=admin.is_in_progress())

    def differences(self) -> tuple[Finding, ...]:
        with self._backend.mask.errors():
            return self._backend.mask.apply(self._final_checks.check_convergence(sorted(self._inbox.keys)))

    def findings(self) -> tuple[Finding, ...]:
        """Check the servers after the workload. If a check cannot finish, the run does not pass."""
        mask = self._backend.mask
        with mask.errors():
            failed = self._run_checks(self._database.checks())
            diverged = self.differences()
            blocked = self._lab_hosts.blocked_calls() if self._is_healed and not self._crashes.has_crashed else ()
            return mask.apply((*failed, *diverged, *blocked))

    def _run_checks(self, checks: Sequence[Check]) -> tuple[Finding, ...]:
        """Run the adapter's checks against a running server. Raises CrashError if a server crashes meanwhile."""
        if not checks or self._crashes.has_crashed:
            return ()
        site = next((site for name, site in self._sites.items() if self._servers[name].up), None)
        site = replace(site or next(iter(self._sites.values())), keys=sorted(self._inbox.keys))

        def should_continue() -> bool:
            return not (self._crashes.has_crashed or self.has_broken_assertion)

        self._final_checks.run(checks, site, should_continue, self._poll_servers)
        for crash in self._events:
            if isinstance(crash, Crashed) and not may_excuse(crash.ignore_reason, crash.origin):
                raise CrashError(f"during the checks, {crash.sentence}{crash.details}", crash.origin, log=crash.log)
        return self._final_checks.conclude()

    def last_crashes(self) -> list[Crashed]:
        for server in self._servers.values():
            server.settle()
            self._crashes.record(server)
        exits = [event for event in self._events.take() if isinstance(event, Crashed)]
        return self._backend.mask.apply([*self._log_watcher.remaining(exits), *exits])

    @INTERRUPTS.deferred()
    def close(self) -> None:
        """End all processes and remove their files. A second call has no effect."""
        self._end_time = self._end_time or self.now
        with INTERRUPTS.deferred(), self._stack:
            for client in self._clients:
                client.close()
            self._admin.close()
            self._supervisor.close()
        INTERRUPTS.raise_if_pending()

    def _request_primitive(self) -> Requests | None:
        """Create the primitive for request faults. Only applications have one."""
        return None

    def _new_server(self, site: Site, upgrade_binaries: Mapping[str, str]) -> Server:
        log = self._logs / f"{quote(site.name, safe='')}.log"
        server = self._backend.server(site, log, self._assertions.deliver_from(site.name))
        server.upgrade_binaries = upgrade_binaries
        server.framework = framework_of(self._backend.config.system)
        server.on_exit = lambda: self._inbox.post(lambda: self._crashes.check(server))
        return server

    def _new_client(self, name: str) -> Client:
        def contact() -> Site:
            return self._sites[self._contacts[name]]

        backend = self._backend
        timers = self._timers if backend.reuses_workers else None
        client_class = Client if replaces_clients(backend.config.system) else PersistentClient
        return client_class(
            name, backend.launcher, backend.worker_location(name), contact, backend.mailbox, self._recorder, timers
        )

    def _start(self) -> None:
        """Start the cluster and the clients, then reset the run's clock to 0."""
        if self._backend.simulator is None:  # The tracer has its own limit.
            logs = {name: server.log for name, server in self._servers.items()}
            self._after_processes.enter_context(closing(LogLimit(logs, self._fail)))
        try:
            secrets = self._startup.start(setup_server=next(iter(self._sites)))
            self._sites = {name: replace(site, secrets=secrets) for name, site in self._sites.items()}
        except CrashError as error:
            if not origin_of(error).is_bug_signal:  # The setup may be to blame.
                raise
            self._startup_crash = error
            self._crashes.has_crashed = True
        self._clients = [self._new_client(name) for name in self._contacts]
        self._backend.begin(self._injector, lambda: self._inbox.success_count)
        self.first_start = self._clock.now
        self._clock.origin += self._clock.now
        if self._restarts:
            self._keep_restarting()

    def _fail(self, error: Exception) -> None:
        """End the run from another thread, whether it waits for the servers to be ready or for events."""
        for server in self._servers.values():
            server.error = error
        self._inbox.post(error)

    def _watch(self, name: str) -> None:
        self._servers[name].watch(self._backend.caller(name), self._inbox.post, self._clock, self._role_poll_seconds)

    def _keep_restarting(self) -> None:
        self._restarts.advance()
        self._timers.call(round(POLL_INTERVAL_SECONDS * SECOND), self._keep_restarting)

    def _role_poll_seconds(self) -> float:
        """Return the interval between polls of a server's role.

        Simulated polls are expensive, so the interval grows to a quarter of the time since the last fault or change. A
        larger fraction would save more CPU time, but notice a new role later.
        """
        backend = self._backend
        if "role" in self._injector.armed_events:  # A fault is waiting for a role change.
            return POLL_INTERVAL_SECONDS
        if self._infers_all_roles:
            return inf
        if self._infers_leader and not self._injector.effects and not any(map(is_leader, self._servers.values())):
            return POLL_INTERVAL_SECONDS  # The first fault follows the first election closely.
        # The interval is fixed in real time and during startup.
        if backend.simulator is None or not self._clients:
            return backend.idle_poll_seconds
        quiet_seconds = (self.now - max(self._last_fault_time, self._inbox.last_change)) / SECOND
        return min(max(backend.idle_poll_seconds, quiet_seconds / 4), MAX_ROLE_POLL_SECONDS)

    def _count_packets(self) -> None:
        """Add to each fault's effect the packets that it has affected since the last call."""
        for fault_id, count in self._backend.network.take_counts().items():
            self._injector.effects[fault_id].count += count

    def _poll_servers(self, *, checks_exits: bool = True) -> None:
        """Report servers that exited unexpectedly, or whose hosts are unreachable."""
        self._admin.raise_error()
        self._restarts.advance()
        self._backend.read_assertions()
        for server in self._servers.values():
            server.read_assertions()
            if checks_exits:
                self._crashes.check(server)

    def _handle_failed_start(self, server: Server, message: str) -> None:
        self._crashes.handle_failed_start(server, message, is_healing=self._healing)

    def _on_corrupt_server_exit(self) -> None:
        """A server with corrupted files stays down, so reassign its clients if `_heal` has already run."""
        if self._is_healed:
            self._move_stranded_clients()
