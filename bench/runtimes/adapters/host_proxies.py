"""A network of remote hosts in which each host routes its server's connections through local proxies."""

from collections import Counter
from collections.abc import Callable, Mapping

from splitbrain.nemesis.fault import Fault

from ...definition.network_names import FAULTS_BY_NETWORK
from ..ssh.agent_connection import RemoteAgent
from ..ssh.firewalls import HostNetwork
from .host import HostResponse, LinkRequest


class HostProxies(HostNetwork):
    """Either server of a link may have opened a connection, so both hosts get each fault. Clients connect directly."""

    packet_faults = FAULTS_BY_NETWORK["proxies"]

    def __init__(
        self, agents: Mapping[str, RemoteAgent], send_request: Callable[[str, LinkRequest], HostResponse]
    ) -> None:
        # Only servers need addresses, hence "". `inner` selects the hosts' own addresses, not those that SSH uses.
        super().__init__(agents, "", inner=True)
        self._send_request = send_request
        self._counts: Counter[int] = Counter()

    def carries(self, src: str, dst: str) -> bool:
        """Whether the link goes through the proxies, which is so if both ends are servers."""
        return src in self._agents and dst in self._agents

    def cut(self, src: str, dst: str, unit: int) -> None:
        self._send_to_both_hosts(LinkRequest("cut", src, dst, unit))

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        self._send_to_both_hosts(LinkRequest("disturb", src, dst, fault))

    def restore(self, src: str, dst: str, unit: int) -> None:
        self._send_to_both_hosts(LinkRequest("restore", src, dst, unit))

    def take_counts(self) -> Mapping[int, int]:
        """Return and reset how much traffic each fault has affected, by fault id."""
        counts, self._counts = self._counts, Counter()
        return counts

    def _send_to_both_hosts(self, request: LinkRequest) -> None:
        if self.carries(request.src, request.dst):
            for server in (request.src, request.dst):
                self._counts.update(self._send_request(server, request).counts)
