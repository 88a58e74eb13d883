"""The world of databases, as the runner drives it (bench/worlds/actions.py)."""

import os
import socket
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from errno import ETIMEDOUT
from functools import partial
from itertools import cycle
from pathlib import Path
from types import TracebackType
from urllib.parse import quote

from ....errors import ContractError, UsageError
from ....nemesis.family import CLOCKS, DISKS, Family
from ....nemesis.injector import LeverInjector
from ....nemesis.levers import Levers
from ....reports.record import Finding
from ....support.interrupts import PRESSES
from ....support.units import SECOND
from ....systems.database import Connection, Refused, Site, Unknown, programs_of
from ....systems.random_streams import derive
from ....systems.system import Deployment, System
from ...definition.test import Test
from ..actions import Action, Crashed, Healed, Invoke, Lost, Report, Reports
from ..base import BaseWorld
from ..crash import ending, tail_of
from ..machine.facts import settings_and_limits
from ..machine.launch import dying_with_us
from ..machine.namespace_sockets import Inside, being, dialling
from ..machine.networks.network import Loopback, Network, Proxies, network_of
from ..machine.networks.round_trips import RoundTrips
from ..machine.recorder import Recorder
from ..machine.shims.clock import ClockShim
from ..machine.shims.disk import DiskShim
from ..machine.shims.interceptor import Interceptor
from ..machine.shims.preload import objection
from ..machine.thread_client import Client
from ..machine.timers import Timers
from ..machine.workspace import Workspace, clean, start_of
from ..nodes.clock import MonotonicClock
from ..world import WorldRecord
from .commands import commands_of
from .inbox import Inbox
from .levers import DatabaseSupervisor, PacketLinks
from .programs import chosen_programs, find
from .server import LOOK, Server

PATIENCE = 120.0
"""Seconds that the database has to be set up."""
ANSWER = 30.0
"""Seconds that a server has to tell all that it holds."""


class ExternalWorld(BaseWorld[LeverInjector]):
    """The servers of a database on this machine, and clients c0, c1, …, each of which asks one server, in real time.

    The fault model of `system` bounds the faults. Servers log to `logs` while they run, a directory that exists;
    without it their logs are not kept. What is in their directories in the end is copied to `data`. Packets are written
    to the file `capture`. `say` is told what the start waits for. What benches that were killed have
    left behind is removed first.

    To be used in a `with` statement, at whose end all processes have ended. Raises UsageError if a program is missing
    and ContractError if servers do not start.
    """

    restart = 0

    def __init__(
        self,
        test: Test,
        deployment: Deployment,
        system: System,
        logs: Path | None = None,
        capture: Path | None = None,
        data: Path | None = None,
        say: Callable[[str], None] = lambda _: None,
    ) -> None:
        database = system.database
        assert database is not None
        if start_of(os.getpid()) is None:
            raise UsageError("databases are run on Linux only, with /proc")
        clean()
        self._database = database
        self._facts = settings_and_limits(system, test)
        binaries, newer = self._programs(test)
        self._workspace = Workspace(data)
        self._logs = logs
        self._say = say
        self._clock = MonotonicClock(time.monotonic_ns())
        self._names = tuple(deployment.servers)
        clients = [f"c{thread}" for thread in range(test.clients)]
        self._network = self._connect(test, (*self._names, *clients), capture)
        self._addresses = addresses = {name: self._address(number, name) for number, name in enumerate(self._names, 1)}
        self._unknown_elsewhere = () if isinstance(self._network, Loopback | Proxies) else tuple(addresses.values())
        site = Site(
            name="",
            addresses=addresses,
            directory=self._workspace.path,
            options={**{name: values[0] for name, values in system.options.items()}, **dict(test.options)},
            binaries=binaries,
            dial=partial(self._dial, ""),
            timeout=test.timeout / SECOND,
        )
        self._servers = {name: self._server(site, name, logs or self._workspace.path) for name in self._names}
        self._contacts = dict(zip(clients, cycle(self._names)))
        """The server that each client asks."""
        self._clients: Sequence[Client] = [self._client(site, name) for name in clients]
        self._reports, self._recorder, self._trips = Reports(), Recorder(self._clock), RoundTrips(self._names)
        self._supervisor = supervisor = DatabaseSupervisor(self._servers, self._workspace, self._recorder)
        timers, links = Timers(self._clock), PacketLinks(self._network, self._trips, self._clock)
        levers = Levers(timers, supervisor, links, clocks=supervisor, resources=supervisor, power=supervisor)
        self._injector = LeverInjector(
            levers,
            self._reports,
            groups=deployment.groups,
            clients=clients,
            model=system.fault_model,
            seed=test.seed,
            beyond_tolerance=test.beyond_tolerance,
            by_hand=bool(test.schedule),
        )
        readers = self._contacts if database.reads_by_quorum(site) else {}
        self._inbox = Inbox(timers, self._injector, self._reports, self._recorder, self._trips, readers)
        self._notes: list[str] = []
        self._beyond_tolerance = test.beyond_tolerance
        self._healing = False
        self._ended = 0
        for server in self._servers.values():
            server.newer = newer
        self._intercept(syncs=bool(_wanted(test, ["power"])))
        wanted = _wanted(test, (*CLOCKS, *DISKS))
        if wanted:
            self._deceive(wanted, test.seed)

    def __enter__(self) -> "ExternalWorld":
        try:
            self._start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    @property
    def now(self) -> int:
        return self._clock.now

    def perform(self, action: Action) -> None:
        super().perform(action)
        if isinstance(action, Invoke):
            self._inbox.invoked(self._clients[action.thread], action.op)

    def _heal(self) -> None:
        """Clients of a server that has stopped for good move to the others, unless faults went beyond the model."""
        self._look()
        super()._heal()
        self._healing = True
        up = [name for name, server in self._servers.items() if server.up]
        if not self._beyond_tolerance:
            stranded = [client for client, server in self._contacts.items() if server not in up]
            self._contacts.update(zip(stranded, cycle(up)))

    def advance(self, until: int | None) -> list[Report]:
        """Let time pass, to `until` at most (nanoseconds), and stop at the first event that is to be reported.

        Returns its reports, or [] if there are none up to `until`.
        """
        self._look()
        if self._healing and not self._reports:
            self._wait_until_ready()
            self._healing = False
            for unit, count in self._network.take_counts().items():
                self._injector.effects[unit].count += count
            self._reports.append(Healed())
        self._inbox.wait(until)
        return self._reports.take()

    def record(self) -> WorldRecord:
        problem = self._workspace.problem
        old = " ".join(name for name, server in self._servers.items() if server.newer)
        unfinished = old and f"the run ended before the upgrade of {old}: give it more --time, or fewer faults"
        notes = (*self._notes, *filter(None, (problem, unfinished)))
        logs = {name: server.log for name, server in self._servers.items()}
        return WorldRecord(
            effects=self.effects,
            facts=self._facts,
            warnings=(*self._trips.warnings, *notes),
            servers=self._recorder.record(logs, self._ended or self.now),
        )

    def findings(self) -> tuple[Finding, ...]:
        """What is wrong with the servers now that nothing is asked any more."""
        keys = sorted(self._inbox.keys)
        sites = [replace(server.site, timeout=ANSWER, keys=keys) for server in self._servers.values() if server.up]
        if not sites:
            return ()
        try:
            with being(self._inside(sites[0].name)):
                sentence = self._database.differences(sites)
        except Exception as error:  # whatever it is, the run is done, and worth more than this question
            reason = f"{type(error).__name__}: {error}".removesuffix(": ")
            self._notes.append(f"whether the servers are equal could not be seen: {reason}")
            return ()
        found = Finding(monitor="convergence", sentence=sentence, node=sites[0].name, time=self.now)
        return (found,) if sentence else ()

    @PRESSES.held()
    def close(self) -> None:
        """End all processes, and remove what was on disk. Nothing happens the second time."""
        self._ended = self._ended or self.now
        for client in self._clients:
            client.close()
        self._supervisor.close()
        for server in self._servers.values():
            server.close()
        self._network.close()
        self._workspace.close()

    def _programs(self, test: Test) -> tuple[Mapping[str, str], Mapping[str, str]]:
        """The paths of the database's programs, and of those that an upgrade installs."""
        chosen, newer = chosen_programs(programs_of(self._database), dict(test.binaries), test.upgrade)
        return find(programs_of(self._database), chosen), newer

    def _connect(self, test: Test, nodes: tuple[str, ...], capture: Path | None) -> Network:
        try:
            return network_of(test.network, nodes, self._workspace.own, derive(test.seed, "network"), capture)
        except BaseException:
            self._workspace.close()
            raise

    def _address(self, number: int, name: str) -> str:
        """Where a server is to be found, with all its ports. On loopback there is a whole network of addresses."""
        if not isinstance(self._network, Loopback | Proxies):
            return self._network.address(name)
        high, low = divmod(os.getpid() % 0x4000, 256)
        return f"127.{64 + high}.{low}.{number}"

    def _inside(self, node: str) -> Inside:
        return Inside(partial(self._network.new_socket, node), self._unknown_elsewhere)

    def _dial(self, node: str, address: str, port: int, timeout: float) -> socket.socket:
        end = self._network.new_socket(node)
        try:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            end.settimeout(timeout)
            with dialling():
                end.connect(self._route(node, (address, port)))
        except OSError as error:
            end.close()
            raise type(error)(error.errno or ETIMEDOUT, error.strerror or str(error), f"{address}:{port}") from None
        except BaseException:
            end.close()
            raise
        return end

    def _route(self, node: str, place: tuple[str, int]) -> tuple[str, int]:
        return self._network.relay(node, self._addresses, place) if isinstance(self._network, Proxies) else place

    def _intercept(self, *, syncs: bool) -> None:
        """Prepare servers for power failures, and lead their connections through the proxies if there are any."""
        for name, server in self._servers.items():
            route = partial(self._route, name) if isinstance(self._network, Proxies) else None
            if syncs or route:
                server.interceptor = Interceptor(self._workspace.path / f"{name}.calls", syncs=syncs, route=route)

    def _server(self, site: Site, name: str, logs: Path) -> Server:
        directory = self._workspace.path / name
        directory.mkdir()
        return Server(
            self._database,
            replace(site, name=name, directory=directory, dial=partial(self._dial, name)),
            f"{directory}/",
            logs / f"{quote(name, safe='')}.log",
            (*self._network.prefix(name), *dying_with_us()),
            self._inside(name),
        )

    def _client(self, site: Site, name: str) -> Client:
        def connect() -> Connection:
            server = self._contacts[name]
            asked = replace(site, name=server, directory=self._workspace.path / server, dial=partial(self._dial, name))
            return self._database.connect(asked)

        return Client(
            name,
            connect,
            lambda event: self._inbox.tell(event),
            self._inside(name),
            self._database.longest_silence,
            lambda operation, other: self._recorder.sent(self._contacts[name], operation, other),
        )

    def _deceive(self, families: Collection[Family], seed: int) -> None:
        """Prepare servers for faults of clocks and files. Raises UsageError if their program does not ask libc."""
        for server in self._servers.values():
            program = commands_of(self._database, server.site)[0][0]
            reason = objection(program)
            if reason:
                self.close()
                raise UsageError(f"faults: {', '.join(sorted(families))}: {reason}")
            if any(family in CLOCKS for family in families):
                server.clock = ClockShim(self._workspace.path / f"{server.name}.clock")
            if any(family in DISKS for family in families):
                server.disk = DiskShim(self._workspace.path / f"{server.name}.disk", server.site.directory, seed)

    def _start(self) -> None:
        """Start the servers, and begin when all are ready."""
        for server in self._servers.values():
            server.prepare()
        for name in self._servers:
            self._supervisor.start(name)
        for server in self._servers.values():
            server.watch(self._inbox.tell, self._inbox.tell)
        self._wait_until_ready()
        try:
            with being(self._inside(self._names[0])):
                self._database.set_up(replace(self._servers[self._names[0]].site, timeout=PATIENCE))
        except (OSError, Refused, Unknown) as error:
            raise ContractError(f"{self._names[0]} could not be set up: {error}") from None
        self._clock.origin = time.monotonic_ns()

    def _look(self) -> None:
        """Report servers that have ended by themselves, or whose hosts cannot be reached."""
        for name, server in self._servers.items():
            if server.unreachable and not server.lost:
                self._lose(server, server.unreachable)
            if (code := server.ended) is not None:
                sentence = f"{name} ended by itself at {self.now / SECOND:.3f} s, {ending(code)}: {tail_of(server.log)}"
                self._reports.append(Crashed(name, sentence, self._injector.exited(name)))

    def _lose(self, server: Server, reason: str) -> None:
        server.lost = True
        self._supervisor.kill(server.name, "kill")
        self._reports.append(Lost(server.name, reason))

    def _wait_until_ready(self) -> None:
        limit = self._database.starts_within
        end = time.monotonic() + limit
        while waiting := [server for server in self._servers.values() if server.up and not server.ready]:
            for server in waiting:
                if server.error is not None:
                    raise server.error
                if server.unreachable:
                    self._missing(server, server.unreachable)
                elif server.ended is not None:
                    self._missing(
                        server, f"{server.name} ended by itself, {ending(server.ended)}: {self._written(server)}"
                    )
                elif time.monotonic() > end:
                    self._missing(server, f"{server.name} was not ready within {limit:g} s: {self._why(server)}")
            self._say("; ".join(f"{server.name}: {server.waits}" for server in waiting if server.waits))
            time.sleep(LOOK / 4)

    def _missing(self, server: Server, what: str) -> None:
        """A server does not start. Only after a fault that excuses it the run goes on without it."""
        if not (self._healing and (server.unreachable or self._injector.excuse(server.name))):
            raise ContractError(what)
        self._lose(server, what)

    def _why(self, server: Server) -> str:
        """Why a server is not ready, where it can be reached instead, and what it has written."""
        found = " and ".join(server.listens_at()) or "no port"
        waits = server.waits or "it gave no answer"
        return f"{waits}. It listens at {found}; its address is {server.site.address}. {self._written(server)}"

    def _written(self, server: Server) -> str:
        """The end of what a server has written, where all of it is, and what may be wrong with its command."""
        text = "It has written nothing"
        if server.log.exists() and server.log.stat().st_size:
            text = tail_of(server.log) + (f" (from {server.log})" if self._logs else "")
        return ". ".join((*server.hints(), text))


def _wanted(test: Test, families: Collection[Family]) -> set[Family]:
    """Those of the families that the test names."""
    names: set[str] = {fault.family for fault in test.schedule} or {name.strip() for name in test.faults.split(",")}
    return {family for family in families for name in names if family == name or family.startswith(f"{name}.")}
