"""Finds reads that completed sooner than the link faults allowed their server to hear from a majority.

Such a read was not confirmed by a quorum, even if its value happened to be current. All bounds favour the server: links
are instant unless a fault slows them, and messages may travel through other servers.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf

from splitbrain.nemesis.fault import Fault


@dataclass
class _Obstacle:
    unit: int
    delay: float
    start: int
    stop: float = inf


class RoundTrips:
    """The faults on the links between these servers, and the reads that came too early. Times are nanoseconds."""

    def __init__(self, servers: Sequence[str]) -> None:
        self._servers = servers
        self._obstacles: dict[tuple[str, str], list[_Obstacle]] = {}
        self.early: list[int] = []
        """The numbers of the reads that came too early."""

    def begin(self, src: str, dst: str, unit: int, now: int, fault: Fault | None = None) -> None:
        """A fault is in force on the link from now on; None stands for a cut."""
        if fault is None or fault.reject or (fault.family == "links.hold" and fault.rate in (0, 1)):
            delay = inf
        elif fault.family == "packets.delay":
            delay = fault.delay - fault.jitter
        else:
            return
        self._obstacles.setdefault((src, dst), []).append(_Obstacle(unit, delay, now))

    def end(self, src: str, dst: str, unit: int, now: int) -> None:
        """A fault is about to end."""
        for obstacle in self._obstacles.get((src, dst), ()):
            if obstacle.unit == unit:
                obstacle.stop = now

    def read(self, operation: int, server: str, invoked: int, answered: int) -> None:
        """Add a quorum read to `early` if no round trip to a majority fits between its invocation and completion."""
        request_arrivals = self._reached(server, invoked)
        replies = sorted(self._reached(other, time)[server] for other, time in request_arrivals.items())
        majority_replied_at = replies[len(replies) // 2]
        if majority_replied_at > answered:
            self.early.append(operation)

    def _reached(self, source: str, time: float) -> Mapping[str, float]:
        """The earliest time at which each server can know what the source knows at `time` (Dijkstra)."""
        unvisited = {name: time if name == source else inf for name in self._servers}
        reached = {}
        while unvisited:
            nearest = min(unvisited, key=unvisited.__getitem__)
            reached[nearest] = unvisited.pop(nearest)
            unvisited = {
                name: min(best, self._arrival(nearest, name, reached[nearest])) for name, best in unvisited.items()
            }
        return reached

    def _arrival(self, src: str, dst: str, sent: float) -> float:
        arrival = sent
        for obstacle in self._obstacles.get((src, dst), ()):
            if obstacle.start <= sent < obstacle.stop:
                arrival = max(arrival, min(sent + obstacle.delay, obstacle.stop))
                sent = obstacle.stop if obstacle.delay == inf else sent
        return arrival
