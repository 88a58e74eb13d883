"""Faults of databases, whose servers take a while to serve again after they were started."""

from dataclasses import replace
from functools import cached_property

from ....nemesis.cluster import Cluster
from ....nemesis.fault import Effect, Unit
from ....nemesis.injector import Faults
from ..machine.shims.power import Outage, written_through
from ..machine.thread_client import Client
from .server import Server


class DatabaseFaults(Faults[Server | Client]):
    """Begins and ends faults. A server that was killed is away until it serves, not only until it runs.

    It may be killed once more while it starts; then it is left alone until it serves, or it never would. Faults that
    are written by hand (`by_hand`) hit it all the same, and others meanwhile.
    """

    by_hand = False

    def serves(self, server: Server) -> None:
        """The server is ready: the kill after which it was started is over only now."""
        if server.killed_by is not None:
            self.effects[server.killed_by].stopped = self._controls.now
            server.killed_by = None

    @cached_property
    def _outages(self) -> dict[Server, Outage | None]:
        """The servers that are about to lose power."""
        return {}

    def _carry_out(self, unit: Unit, effect: Effect) -> None:
        if unit.fault.family != "power":
            super()._carry_out(unit, effect)
            return
        for server in (host for name in unit.nodes if isinstance(host := self._hosts[name], Server)):
            assert server.interceptor is not None
            server.stopped_by = effect.unit
            self._controls.pause(server)
            durable = written_through(server.site.directory, (process.pid for process in server.processes()))
            if durable:
                effect.downgraded = f"{server.name} was only killed, since it writes {durable.name} with O_DSYNC"
            self._outages[server] = None if durable else Outage(server.site.directory, server.interceptor)
            self._controls.resume(server)
        self._controls.call(unit.fault.delay, self._cut_power, effect.unit)

    def _cut_power(self, number: int) -> None:
        outages = {server: self._outages.pop(server) for server in [*self._outages] if server.stopped_by == number}
        for server in outages:
            self._controls.kill(server, "power")
        if outages:
            files = sum(outage.end() for outage in outages.values() if outage)
            self.effects[number].detail += f" (unsynced writes to {files} file{'s' * (files != 1)} dropped)"

    def _go_on(self, host: Server | Client, number: int) -> None:
        self._cut_power(number)
        starts = isinstance(host, Server) and not host.up and host.stopped_by == number
        super()._go_on(host, number)
        if isinstance(host, Server) and starts:
            if host.killed_by is not None:
                self.effects[host.killed_by].stopped = self.effects[number].started
            host.killed_by = number

    def _cluster(self, trigger: str | None) -> Cluster:
        cluster = super()._cluster(trigger)
        cluster = replace(cluster, up=cluster.up - {server.name for server in self._outages})
        if self.by_hand:
            return cluster
        tries = {host.name: host.tries for host in self._servers() if isinstance(host, Server)}
        return replace(
            cluster,
            up=frozenset(name for name in cluster.up if tries[name] < 2),
            starting=frozenset(name for name in cluster.up if tries[name] == 1),
        )
