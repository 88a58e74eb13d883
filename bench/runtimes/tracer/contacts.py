"""Records which addresses each node has tried to reach, and when it last got through."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final, NamedTuple

lazy from ._native._tracer import Loop

IPV6_LOOPBACK_ALIAS: Final = "127.255.255.6"
"""The IPv4 address that represents `::1` (_native/calls/addresses.hpp)."""


class Route(NamedTuple):
    """`machine` runs the calling program. `target` is the node behind `address`, or "" if that is outside the run."""

    machine: int
    target: str
    address: str
    port: int

    @property
    def endpoint(self) -> str:
        return f"{'[::1]' if self.address == IPV6_LOOPBACK_ALIAS else self.address}:{self.port}"


class Contacts:
    """The routes that each node has tried. `hosts` maps nodes to numeric addresses. Times are simulation times."""

    def __init__(self, loop: Loop, hosts: dict[str, int]) -> None:
        self._loop = loop
        self._hosts = hosts
        self._last_datagrams: defaultdict[str, dict[Route, int]] = defaultdict(dict)
        """All routes of each node, with the time of their last datagram or -1. The native loop tracks TCP traffic."""

    def record_attempt(self, node: str, route: Route) -> None:
        self._last_datagrams[node].setdefault(route, -1)

    def record_datagram(self, node: str, route: Route) -> None:
        self._last_datagrams[node][route] = self._loop.now()

    def routes(self, node: str) -> Iterator[tuple[Route, int]]:
        """Yield each route that the node has tried, with the time of its last traffic, or -1 if it had none."""
        for route, last_datagram in self._last_datagrams[node].items():
            far_host = self._hosts.get(route.target, 0)
            last_packet = self._loop.last_contact(route.machine, self._hosts[node], far_host, route.port)
            yield route, max(last_datagram, last_packet)

    def recent_peers(self, node: str, since: int) -> list[str]:
        """Return the targets of the node's routes that have had traffic at or after `since`, most recent last."""
        recent = sorted((time, route.target) for route, time in self.routes(node) if time >= since)
        return [target for _, target in recent]
