"""Finds reads that were too fast to have been confirmed by a majority, even if their values happened to be current.

For example, a fault delays all packets to and from s1 by 100 ms. A round trip to any other server then takes at least
200 ms, so s1 cannot have consulted a majority for a read that it served in 5 ms.

`begin` and `end` record the link faults, and `check_read` computes the fastest possible round trips. To avoid false
alarms, links count as instant unless a fault slows them, and messages may travel through other servers.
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
        """Record the start of the fault with the ID `unit`, with its minimum delay.

        `fault` is None for a partition, unless it rejects connections.
        """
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
        for fault in self._faults.get((src, dst), ()):
            if fault.unit == unit:
                fault.stop = now

    def check_read(self, operation: int, server: str, invoked: int, completed: int) -> None:
        """Add a quorum read to `early` if no round trip to a majority fits between its invocation and completion."""
        request_arrivals = self._earliest_arrivals(server, invoked)
        reply_times = sorted(self._earliest_arrivals(other, time)[server] for other, time in request_arrivals.items())
        # The median reply completes a majority. The list includes the server's own reply, which is instant.
        majority_replied_at = reply_times[len(reply_times) // 2]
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
        """Return the earliest arrival over the direct link, for a message that is ready at the time `sent`."""
        arrival = sent
        for fault in self._faults.get((src, dst), ()):
            if fault.start <= sent < fault.stop:
                # The sender could also wait for the fault's end, and send then.
                arrival = max(arrival, min(sent + fault.delay, fault.stop))
                sent = fault.stop if fault.delay == inf else sent  # A blocked message meets the later faults.
        return arrival
