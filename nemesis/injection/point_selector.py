"""The interface through which a search starts faults at the points of traced servers (points.py)."""

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Mapping

from ..cluster.primitives import ServerState
from ..fault import Fault, Trigger


class PointSelector(ABC):
    kinds: tuple[str, ...] = ()
    """The kinds of points that it needs, besides file system calls."""
    upgrading = ""
    """The server that runs a new version for the first time, until it has recovered."""

    def __init__(self) -> None:
        self.last_writes: dict[str, int] = {}
        """For each server, the invocation time of the last write that it acknowledged, if the mode can observe it."""
        self._visits: defaultdict[tuple[str, str], list[int]] = defaultdict(list)  # Times, by server and site.

    def register_servers(self, servers: Mapping[str, ServerState], groups: Mapping[str, str]) -> None:  # noqa: B027
        """Receive the servers, whose states the runtime keeps up to date."""

    def choose(self, server: str, site: str, now: int) -> Fault | None:
        """Record that the server has reached a site. Return the fault to inject there, if any."""
        self._visits[server, site].append(now)
        return self._fault_at(server, site, now)

    @abstractmethod
    def _fault_at(self, server: str, site: str, now: int) -> Fault | None: ...

    def _trigger_for_last_visit(self, server: str, site: str) -> Trigger:
        """Return a trigger that replays the last visit, even if shrinking shifts the times slightly.

        It counts visits from halfway between the last two distinct times. For visits at 10, 30 and 30, it waits for
        the second visit (`n=2`) from time 20 on.
        """
        visit_times = self._visits[server, site]
        now = visit_times[-1]
        visits_now = visit_times.count(now)
        after = (visit_times[-visits_now - 1] + now + 1) // 2 if len(visit_times) > visits_now else 0
        return Trigger(moment="point", node=server, type=site, after=after, n=visits_now)
