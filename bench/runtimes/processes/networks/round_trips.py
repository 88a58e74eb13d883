"""Finds reads that completed sooner than the link faults allowed their server to hear from a majority.

Such a read was not confirmed by a quorum, even if its value happened to be current. All bounds favour the server: links
are instant unless a fault slows them, and messages may travel through other servers.

For example, if all links of s1 delay packets by 100 ms, a read that s1 serves in 5 ms is too early.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf

from splitbrain.nemesis.fault import Fault


@dataclass
class _LinkFault:
    unit: int
    delay: float
    start: int
    stop: float = inf


class RoundTrips:
    """The faults on the links between these servers, and the reads that came too early. Times are nanoseconds."""

    def __init__(self, servers: Sequence[str]) -> None:
        self._servers = servers
        self._faults: dict[tuple[str, str], list[_LinkFault]] = {}
        self.early: list[int] = []
        """The numbers of the reads that came too early."""

    def begin(self, src: str, dst: str, unit: int, now: int, fault: Fault | None = None) -> None:
        """A fault is in force on the link from now on; None stands for a cut."""
        # These block the whole link. A hold's rate is the share of connections that it holds, and 0 also means all.
        if fault is None or fault.reject or (fault.family == "links.hold" and fault.rate in (0, 1)):
            delay = inf
        elif fault.family == "packets.delay":
            delay = fault.delay - fault.jitter
        else:
            return
        self._faults.setdefault((src, dst), []).append(_LinkFault(unit, delay, now))

    def end(self, src: str, dst: str, unit: int, now: int) -> None:
        """A fault is about to end."""
        for obstacle in self._faults.get((src, dst), ()):
            if obstacle.unit == unit:
                obstacle.stop = now

    def check_read(self, operation: int, server: str, invoked: int, completed: int) -> None:
        """Add a quorum read to `early` if no round trip to a majority fits between its invocation and completion."""
        request_arrivals = self._earliest_arrivals(server, invoked)
        replies = sorted(self._earliest_arrivals(other, time)[server] for other, time in request_arrivals.items())
        majority_replied_at = replies[len(replies) // 2]  # `replies` includes the server's own, which is instant.
        if majority_replied_at > completed:
            self.early.append(operation)

    def _earliest_arrivals(self, source: str, time: float) -> Mapping[str, float]:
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
        for obstacle in self._faults.get((src, dst), ()):
            if obstacle.start <= sent < obstacle.stop:
                # The sender could also wait for the fault's end, and send then.
                arrival = max(arrival, min(sent + obstacle.delay, obstacle.stop))
                sent = obstacle.stop if obstacle.delay == inf else sent  # A blocked message meets the later faults.
        return arrival
