"""The world of databases, as the runner drives it (bench/runtimes/actions.py)."""

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from itertools import cycle, pairwise
from types import TracebackType
from typing import NoReturn
from urllib.parse import quote

from splitbrain.errors import ContractError, UsageError, WorldError
from splitbrain.nemesis.injection.crash_point_selector import CrashPointSelector
from splitbrain.nemesis.injection.injector import FaultInjector
from splitbrain.nemesis.injection.packet_count import PacketCount
from splitbrain.nemesis.injection.primitives import FaultPrimitives
from splitbrain.nemesis.injection.thread_suspender import ThreadSuspender
from splitbrain.reports.model.origin import CRASH, Origin
from splitbrain.reports.model.record import Finding, Grade
from splitbrain.support.garbage_collection import rare_collections
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.units import SECOND, seconds_of
from splitbrain.systems import large_values
from splitbrain.systems.database import READS, Check, Database, Site, changes_members, ports_of
from splitbrain.systems.groups import defines, tells_roles
from splitbrain.systems.stores.adapter import has_process_client, may_contact_any_server

from ...definition.catalogue import STALE_READS, bundled
from ..actions import (
    Action,
    Completed,
    Crashed,
    Healed,
    HostLost,
    Invoke,
    PacketArrived,
    RuntimeEvent,
    RuntimeEventQueue,
)
from ..assertions.collector import Collector
from ..base import BaseRuntime
from ..crash import CrashError, ending, error_and_tail_of, error_in, named_sentence_of
from ..kind import RuntimeConfig
from ..processes.clients.client import Client
from ..processes.facts import settings_and_limits
from ..processes.networks.round_trips import RoundTrips
from ..processes.recorder import Recorder
from ..processes.timers import Timers
from ..processes.workspace import Workspace, clean, start_of
from ..runtime import RuntimeRecord, StoppedProcess
from . import adapter_calls
from .adapter_errors import calling
from .backend import CLIENTS, Backend
from .checks import Checked, run_checks
from .client_port import WrongPort
from .fault_primitives import DatabaseSupervisor, PacketLinks
from .inbox import Inbox
from .localhost_ports import localhost_ports
from .log_summary import last_log_lines, log_summary
from .named_faults import named
from .restarts import STARTED, Restarts
from .served_requests import ServedRequests
from .server import POLL_INTERVAL, Server

PATIENCE = 120.0
"""Seconds that the database has to be set up."""
ANSWER = 30.0
"""Seconds that a server has to tell all that it holds."""
FALSE_STARTS = 3
"""So often a server with `restart` may fail to start, when all that it could need is ready and set up."""
RAREST_LOOK = 3.2
"""The most seconds between two looks at the role of a simulated server."""
IF_A_JOB = "; if it is meant to end, give it `x-splitbrain: {once: true}`, or run it in an adapter's `before_start`"


class AdapterRuntime(BaseRuntime[FaultInjector]):
    """The servers of a database, and clients c0, c1, …, each in a process of its own.

    `new_backend` decides where they run, and whether time is real or virtual. What benches that were killed have left
    behind is removed first.

    To be used in a `with` statement, at whose end all processes have ended. Raises UsageError if a program is missing
    and ContractError if servers do not start.
    """

    restart = 0
    _assertions: Collector

    def __init__(
        self,
        setting: RuntimeConfig,
        new_backend: Callable[[RuntimeConfig, Workspace], Backend],
        injector: type[FaultInjector] = FaultInjector,
    ) -> None:
        test, system, deployment = setting.test, setting.system, setting.deployment
        database = system.database
        assert database is not None
        if start_of(os.getpid()) is None:
            raise UsageError("running external servers requires Linux with /proc")
        if named(test, ["members"]) and not changes_members(database):
            raise UsageError(
                f"faults: members needs the methods add_member and remove_member, which {system.name} lacks"
            )
        clean()
        self._database = database
        self._catch_up = max(ANSWER, (system.fault_model.liveness or 0) / SECOND)
        """Seconds that the servers have to become equal in the end."""
        self._facts = settings_and_limits(system, test)
        self._logs = setting.logs
        self._say = setting.say
        self._names = tuple(deployment.servers)
        with ExitStack() as stack:
            stack.enter_context(rare_collections())
            self._workspace = stack.enter_context(closing(Workspace(setting.data)))
            self._backend = backend = stack.enter_context(closing(new_backend(setting, self._workspace)))
            self._assertions = Collector(lambda: backend.clock.origin + backend.clock.now)
            backend.collect_assertions(self._assertions.deliver_from(CLIENTS))
            binaries, newer = backend.programs()
            sites = self._sites_of(setting, binaries)
            self._servers = {site.name: stack.enter_context(closing(self._server(site, newer))) for site in sites}
            with calling("reads_by_quorum", sites[0].name):
                by_quorum = database.reads_by_quorum(sites[0])
            self._stack = stack.pop_all()
        self._clock = clock = backend.clock
        asked = [site for site in sites if self._servers[site.name].group.clients] or sites[0].servers(sites[0].group)
        self._sites = {site.name: site for site in asked}
        """The servers that clients ask."""
        self._contacts = dict(zip(backend.clients, cycle(self._sites)))
        """The server that each client is given."""
        self._clients: Sequence[Client] = ()
        self._recorder = Recorder(clock, ignores_servers=may_contact_any_server(self._database))
        self._reports, self._trips = RuntimeEventQueue(), RoundTrips(self._names)
        self._supervisor = supervisor = DatabaseSupervisor(self._servers, self._recorder, backend.caller, clock)
        self._restarts = Restarts(self._servers.values(), supervisor.start, clock)
        self._timers = timers = Timers(clock)
        links = PacketLinks(backend.network, self._trips, clock)
        levers = FaultPrimitives(
            timers,
            supervisor,
            links,
            clocks=supervisor,
            resources=supervisor,
            power=supervisor,
            writes=backend,
            simulator=backend.simulator,
        )
        self._injector = injector(
            levers,
            self._reports,
            groups=deployment.groups,
            clients=backend.clients,
            model=system.fault_model,
            seed=test.seed,
            beyond_tolerance=test.beyond_tolerance,
            by_hand=bool(test.schedule),
        )
        self._served = ServedRequests(self._sites, backend.partners)
        self._reads_own_server = test.workload == STALE_READS
        self._readers: set[int] = set()
        """The threads that have only read since their last new connection."""
        self._last_fault = 0
        self._coverage_warnings: tuple[str, ...] = ()
        self._inbox = Inbox(
            timers, self._injector, self._reports, self._recorder, self._trips, by_quorum, backend.mailbox, self._served
        )
        self._objection: tuple[Grade, str] | None = None
        self._beyond_tolerance = test.beyond_tolerance
        self._healing = self._is_healed = self._has_crashed = False
        self._checked = Checked()
        self._notes: list[str] = []
        self._ended = 0

    def __enter__(self) -> "AdapterRuntime":
        try:
            self._start()
        except BaseException as error:
            self._name_limits(error)
            self.close()
            self._explain(error)
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._name_limits(error)
        if isinstance(error, UsageError):
            self._explain_warm_up(error)
        with closing(self), suppress(WorldError):  # A run may have ended because its network has failed.
            if error is None:
                self._count_packets()
            if isinstance(error, Exception | None):
                self._coverage_warnings = self._untested_servers()  # The back end must still be open.
        self._explain(error)

    @property
    def now(self) -> int:
        return self._clock.now

    def perform(self, action: Action) -> None:
        if isinstance(action, Invoke) and self._reads_own_server and self._is_healed:
            self._return_to_own_server(action)
        super().perform(action)
        if isinstance(action, Invoke):
            self._inbox.invoked(self._clients[action.thread], action.op)

    def _return_to_own_server(self, action: Invoke) -> None:
        """A client may have followed the leader for a write. A new connection begins at its own server again."""
        if action.op.f not in READS:
            self._readers.discard(action.thread)
        elif action.thread not in self._readers:
            self._readers.add(action.thread)
            self._clients[action.thread].reconnect()

    def _follow_points(self, aimer: CrashPointSelector | None, staller: ThreadSuspender | None) -> None:
        super()._follow_points(aimer, staller)
        self._served.aimer = aimer

    def _listen(self, count: PacketCount) -> None:
        count.servers = self._servers
        self._backend.listen(count, lambda: self._reports.append(PacketArrived()))

    def _heal(self) -> None:
        """Clients of a server that has stopped for good move to the others, unless faults went beyond the model."""
        self._look()
        super()._heal()
        self._healing = self._is_healed = True
        if self._reads_own_server:
            self._served.forget_reads()
        for server in self._servers.values():
            server.doubt()
        if not self._beyond_tolerance:
            self._move_stranded_clients()

    def _move_stranded_clients(self) -> None:
        up = [name for name in self._sites if self._servers[name].up]
        stranded = [client for client, server in self._contacts.items() if server not in up]
        self._contacts.update(zip(stranded, cycle(up)))

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Let time pass, to `until` at most (nanoseconds), and stop at the first event that is to be reported.

        Returns its reports, or [] if there are none up to `until`.
        """
        self._look()
        if self._healing and not self._reports:
            self._backend.await_network()
            self._wait_until_ready()
            self._healing = False
            self._count_packets()
            self._reports.append(Healed())
        self._inbox.wait(until)
        reports = self._reports.take()
        if not all(isinstance(each, Completed) for each in reports):
            self._last_fault = self.now
        return reports

    def release(self) -> dict[str, list[StoppedProcess]]:
        """See `TracedWorld`."""
        return {name: self._backend.release(name) for name in self._servers}

    def record(self) -> RuntimeRecord:
        problem = self._workspace.problem
        old = " ".join(name for name, server in self._servers.items() if server.newer)
        unfinished = old and f"the run ended before the upgrade of {old}: increase --time, or inject fewer faults"
        others = filter(None, (*self._coverage_warnings, problem, unfinished, self._checked.warning))
        notes = (*self._supervisor.members.notes, *self._restarts.warnings(), *self._notes, *others)
        logs = {name: server.log for name, server in self._servers.items()}
        record = RuntimeRecord(
            effects=self.effects,
            facts=self._facts,
            objection=self._objection,
            remark=f"checks passed: {', '.join(self._checked.passed)}" if self._checked.passed else "",
            warnings=(*self._recorder.warnings, *notes),
            spans=self._recorder.spans,
            moments=self._injector.points.moments,
            file_operations=self._injector.points.operations,
            servers=self._recorder.record(logs, self._ended or self.now, self._trips.early),
        )
        return self._assertions.added_to(self._backend.completed(record), self._ended or self.now, self._clock.origin)

    def _untested_servers(self) -> tuple[str, ...]:
        """Warnings on a user's store. A few chosen requests, or an application's tests, need not reach each server."""
        test = self._backend.setting.test
        if test.requests or self._has_crashed or bundled(test.system) or defines(self._database, "checks"):
            return ()
        return self._backend.silent_servers(), "" if has_process_client(self._database) else self._served.warning

    def _explain_warm_up(self, error: UsageError) -> None:
        """Quote the errors that the servers have logged, each one once."""
        servers_by_error: dict[str, list[Server]] = {}
        for server in self._servers.values():
            if logged := error_in(server.log):
                servers_by_error.setdefault(logged, []).append(server)
        for logged, servers in servers_by_error.items():
            source = f", in {servers[0].log}" if self._logs else ""
            error.add_note(f"{', '.join(each.name for each in servers)} logged {logged}{source}")
        for warning in filter(None, self._untested_servers()):
            error.add_note(warning)

    def findings(self) -> tuple[Finding, ...]:
        """What is wrong with the servers now that nothing is asked any more. If that cannot be seen, no run passes."""
        return (*self._failed_check(self._database.checks()), *self._differences())

    def _failed_check(self, checks: Sequence[Check]) -> tuple[Finding, ...]:
        """Raises ContractError if a server crashes during the checks."""
        if not checks or self._has_crashed:
            return ()
        site = next((site for name, site in self._sites.items() if self._servers[name].up), None)
        site = replace(site or next(iter(self._sites.values())), keys=sorted(self._inbox.keys))

        def goes_on() -> bool:
            return not (self._has_crashed or self.has_broken_assertion)

        def check() -> None:
            with closing(self._backend.caller(self._backend.clients[0])) as call:
                self._checked = run_checks(checks, call, site, self._clock, goes_on)

        self._checked = Checked(problem="the checks did not finish")
        is_checking = self._clock.spawn(check)
        while is_checking():
            self._say(", ".join(each.name for each in checks))
            self._clock.sleep(POLL_INTERVAL)
            self._look()
        for crash in self._reports.take():
            if isinstance(crash, Crashed) and not crash.excuse:
                raise CrashError(f"during the checks, {crash.sentence}{crash.details}", crash.origin, log=crash.log)
        if self._checked.problem:
            self._objection = "unknown", self._checked.problem
        return (self._checked.finding,) if self._checked.finding else ()

    def _differences(self) -> tuple[Finding, ...]:
        keys = sorted(self._inbox.keys)
        sites = [
            replace(server.site, timeout=self._catch_up, keys=keys) for server in self._servers.values() if server.up
        ]
        if not sites:
            return ()
        try:
            with closing(self._backend.caller(sites[0].name)) as call:
                sentence = call(adapter_calls.differences, sites)
        except Exception as error:  # the history is complete, and must still be judged
            self._objection = "unknown", f"the check `differences` did not finish: {named_sentence_of(error)}"
            return ()
        found = Finding(monitor="convergence", sentence=sentence, node=sites[0].name, time=self.now)
        return (found,) if sentence else ()

    @INTERRUPTS.held()
    def close(self) -> None:
        """End all processes, and remove what was on disk. Nothing happens the second time."""
        self._ended = self._ended or self.now
        with self._stack:
            for client in self._clients:
                client.close()
            self._supervisor.close()

    def _sites_of(self, setting: RuntimeConfig, binaries: Mapping[str, str]) -> list[Site]:
        test, backend = setting.test, self._backend
        defaults = {name: values[0] for name, values in setting.system.options.items()}
        has_large_values = large_values.OPTION not in defaults and (large_values.OPTION, "large") in test.options
        return [
            Site(
                name=name,
                addresses=backend.addresses,
                directory=backend.directory / name,
                options=defaults | dict(test.options),
                binaries=binaries,
                dial=_no_network,
                timeout=test.timeout / SECOND,
                groups=dict(setting.deployment.groups),
                group_ports=ports_of(self._database),
                has_large_values=has_large_values,
                localhost_ports=localhost_ports(self._database, self._names),
            )
            for name in self._names
        ]

    def _server(self, site: Site, newer: Mapping[str, str]) -> Server:
        log = (self._logs or self._workspace.path) / f"{quote(site.name, safe='')}.log"
        server = self._backend.server(site, log, self._assertions.deliver_from(site.name))
        server.newer = newer
        return server

    def _client(self, name: str) -> Client:
        def contact() -> Site:
            return self._sites[self._contacts[name]]

        backend = self._backend
        timers = self._timers if backend.recalls_workers else None
        return Client(name, backend.launcher, backend.place(name), contact, backend.mailbox, self._recorder, timers)

    def _start(self) -> None:
        """Start the servers in the order of their groups, and begin when all are ready and set up."""
        for server in self._servers.values():
            with calling("prepare", server.name):
                server.prepare()
        for turn in self._turns():
            for name in turn:
                self._before_start(self._servers[name].site)
            for name in turn:
                self._supervisor.start(name)
            for name in turn:
                self._servers[name].watch(
                    self._backend.caller(name), self._inbox.tell, self._clock, self._between_looks
                )
            self._wait_until_ready()
            self._give_head_start(self._servers[turn[-1]])
        if defines(self._database, "request_join"):
            for server in self._servers.values():
                self._repeat(adapter_calls.request_join, replace(server.site, timeout=ANSWER), "added to the cluster")
        first = self._servers[next(iter(self._sites))].site
        self._repeat(adapter_calls.set_up, replace(first, timeout=PATIENCE), "set up")
        if self._restarts or defines(self._database, "checks"):
            self._wait_until_started()
        if self._backend.setting.test.rules.looks_for_roles_after_set_up:
            self._see_new_roles()
        self._clients = [self._client(name) for name in self._contacts]
        self._backend.begin(self._injector)
        self._clock.origin += self._clock.now
        if self._restarts:
            self._keep_restarting()

    def _give_head_start(self, server: Server) -> None:
        if server.group.head_start and server.site.servers(server.site.group)[0].name == server.name:
            self._clock.sleep(seconds_of("head_start", server.group.head_start))

    def _before_start(self, site: Site) -> None:
        if defines(self._database, "before_start") and site.servers(site.group)[0].name == site.name:
            limit = seconds_of("starts_within", self._database.starts_within)
            self._repeat(adapter_calls.before_start, replace(site, timeout=limit), "started")

    def _wait_until_started(self) -> None:
        """A worker without a port is ready at once. If it cannot start, its undone work must not count as a bug."""
        earlier, end = self._restarts.false_starts(), self.now + STARTED
        while (failing := self._restarts.false_starts()) or self.now < end:
            for server in self._servers.values():
                if failing.get(server, 0) >= earlier.get(server, 0) + FALSE_STARTS:
                    raise CrashError(
                        f"{server.name} is in a restart loop: {self._written(server)}",
                        Origin(CRASH, error="restart loop"),
                        server.name,
                        last_log_lines(server),
                    )
                if server.ended is not None:
                    self._missing(server, self._has_ended(server, server.ended))
            self._clock.sleep(POLL_INTERVAL)
            self._restarts.advance()

    def _keep_restarting(self) -> None:
        self._restarts.advance()
        self._timers.call(round(POLL_INTERVAL * SECOND), self._keep_restarting)

    def _see_new_roles(self) -> None:
        """Look at the servers once more if none had a role before the set-up, which creates the stream of NATS.

        Otherwise an early fault would miss the leader, and wait in vain for a failover.
        """
        servers = self._servers.values()
        if tells_roles(self._database) and not any(server.role for server in servers):
            for server in servers:
                server.doubt()
            self._wait_until_ready()

    def _between_looks(self) -> float:
        """In the simulator, the pause grows to a quarter of the time for which nothing has happened."""
        backend = self._backend
        if "role" in self._injector.moments:
            return POLL_INTERVAL
        if backend.simulator is None or not backend.setting.test.rules.polls_back_off or not self._clients:
            return backend.calm_look
        quiet = (self.now - max(self._last_fault, self._inbox.last_change)) / SECOND
        return min(max(backend.calm_look, quiet / 4), RAREST_LOOK)

    def _turns(self) -> list[list[str]]:
        """The servers that start together."""
        turns = [[self._names[0]]]
        for before, server in pairwise(self._servers.values()):
            begins_group = bool(self._database.groups) and server.site.group != before.site.group
            if server.group.waits if begins_group else server.group.one_by_one:
                turns.append([])
            turns[-1].append(server.name)
        return turns

    def _repeat(self, step: Callable[[Database, Site], str], site: Site, done: str) -> None:
        """Call a step of the start until it returns no reason to wait. `done` says what the step allows."""
        limit = seconds_of("starts_within", self._database.starts_within)
        end, reasons = self.now + limit * SECOND, []
        try:
            with closing(self._backend.caller(site.name)) as call:
                while reason := call(step, site):
                    reasons.append(reason)
                    self._say(f"{site.name} cannot be {done} yet: {reason}")
                    if self.now > end:
                        both = "; later ".join(dict.fromkeys((reasons[0], reason)))
                        raise ContractError(f"{site.name} could not be {done} within {limit:g} s: {both}")
                    self._clock.sleep(2 * POLL_INTERVAL)
                    self._restarts.advance()
        except OSError as error:
            raise ContractError(f"{site.name} could not be {done}: {error}") from None

    def _count_packets(self) -> None:
        for unit, count in self._backend.network.take_counts().items():
            self._injector.effects[unit].count += count

    def _look(self) -> None:
        """Report servers that have ended by themselves, or whose hosts cannot be reached."""
        self._supervisor.members.advance()
        self._restarts.advance()
        self._backend.read_assertions()
        for name, server in self._servers.items():
            server.read_assertions()
            if server.unreachable and not server.lost:
                self._lose(server, server.unreachable)
            if (code := server.ended) is not None:
                tail = error_and_tail_of(server.log, server.logged_before)
                written = "; ".join((tail, *self._backend.limits({name: server})))
                details = f", {ending(code)}: {written}{self._if_a_job(code)}"
                self._exited(name, f"{name} exited unexpectedly", server.crash_origin(), details)

    def _exited(self, name: str, sentence: str, origin: Origin, details: str = "") -> None:
        """A damaged server stays down. If it ends after the heal, its clients have not moved to the others yet."""
        excuse = self._injector.exited(name)
        self._has_crashed |= not excuse
        log = last_log_lines(self._servers[name])
        self._reports.append(Crashed(name, sentence, excuse, details=details, origin=origin, log=log))
        if self._is_healed and self._injector.is_damaged(name):
            self._move_stranded_clients()

    def _name_limits(self, error: BaseException | None) -> None:
        """If the servers do not start or serve, say what they have done that is not simulated."""
        if isinstance(error, ContractError) and (limits := self._backend.limits(self._servers, str(error))):
            unnamed = "".join(f"{limit}; " for limit in limits if limit not in str(error))
            error.add_note(f"{unnamed}this simulator limitation may be the cause, so try --mode real")

    def _lose(self, server: Server, reason: str) -> None:
        server.lost = True
        self._supervisor.kill(server.name, "kill")
        self._reports.append(HostLost(server.name, reason))

    def _wait_until_ready(self) -> None:
        limit = seconds_of("starts_within", self._database.starts_within)
        end = self.now + limit * SECOND
        wrong_ports = {name: WrongPort(server) for name, server in self._servers.items()}
        while waiting := [server for server in self._servers.values() if server.is_awaited]:
            self._supervisor.members.advance()
            self._restarts.advance()
            for server in waiting:
                if server.error is not None:
                    raise server.error
                if server.unreachable:
                    self._missing(server, server.unreachable)
                elif server.ended is not None:
                    self._missing(server, self._has_ended(server, server.ended))
                elif not self._healing and wrong_ports[server.name].is_certain(self.now):
                    raise ContractError(f"{wrong_ports[server.name].explanation()}. {self._written(server)}")
                elif self.now > end:
                    self._missing(server, f"{server.name} was not ready within {limit:g} s: {self._why(server)}")
            self._say("; ".join(f"{server.name}: {server.waits}" for server in waiting if server.waits))
            self._clock.sleep(POLL_INTERVAL / 4)

    def _missing(self, server: Server, what: str) -> None:
        """A server does not start. Only after a fault that excuses it the run goes on without it."""
        if not (self._healing and (server.unreachable or self._injector.excuse(server.name))):
            raise CrashError(what, server.crash_origin(), server.name, last_log_lines(server))
        if self._injector.is_damaged(server.name):
            self._exited(server.name, what, server.crash_origin())
        else:
            self._lose(server, what)

    def _has_ended(self, server: Server, code: int) -> str:
        return f"{server.name} exited unexpectedly, {ending(code)}: {self._written(server)}{self._if_a_job(code)}"

    def _if_a_job(self, code: int) -> str:
        return IF_A_JOB if code == 0 and defines(self._database, "checks") else ""

    def _why(self, server: Server) -> str:
        """Why a server is not ready, where it can be reached instead, and what it has written."""
        places = (*server.listens_at(), *(f"{place} (UDP)" for place in server.udp_ports()))
        found = " and ".join(places) or "no port"
        waits = server.waits or "it did not respond"
        return f"{waits}. It listens at {found}; its address is {server.site.address}. {self._written(server)}"

    def _written(self, server: Server) -> str:
        return log_summary(server, show_path=bool(self._logs))


def _no_network(address: str, port: int, timeout: float) -> NoReturn:
    """The `dial` of a site in the bench, which is outside the network of the run. A worker has its own."""
    raise ConnectionRefusedError(f"{address}:{port} cannot be reached before the servers start")
