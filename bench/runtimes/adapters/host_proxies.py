"""A network of remote hosts in which each host routes its server's connections through local proxies."""

from collections import Counter
from collections.abc import Callable, Mapping

from splitbrain.nemesis.fault import Fault

from ...definition.network_names import CARRIED
from ..ssh.agent_connection import RemoteAgent
from ..ssh.firewalls import HostNetwork
from .host import HostResponse, LinkRequest


class HostProxies(HostNetwork):
    """Either server of a link may have opened a connection, so both hosts get each fault. Clients connect directly."""

    wire = CARRIED["proxies"]

    def __init__(self, agents: Mapping[str, RemoteAgent], ask: Callable[[str, LinkRequest], HostResponse]) -> None:
        super().__init__(agents, "", inner=True)
        self._ask = ask
        self._counts: Counter[int] = Counter()

    def carries(self, src: str, dst: str) -> bool:
        return src in self._agents and dst in self._agents

    def cut(self, src: str, dst: str, unit: int) -> None:
        self._tell(LinkRequest("cut", src, dst, unit))

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        self._tell(LinkRequest("disturb", src, dst, fault))

    def mend(self, src: str, dst: str, unit: int) -> None:
        self._tell(LinkRequest("restore", src, dst, unit))

    def take_counts(self) -> Mapping[int, int]:
        counts, self._counts = self._counts, Counter()
        return counts

    def _tell(self, request: LinkRequest) -> None:
        if self.carries(request.src, request.dst):
            for server in (request.src, request.dst):
                self._counts.update(self._ask(server, request).counts)
