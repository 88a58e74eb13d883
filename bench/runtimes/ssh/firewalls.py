"""The network between remote hosts. Partitions use the hosts' firewalls.

Both classes implement `Network` (processes/networks/network.py). `unit` is a fault id.
"""

import socket
from collections.abc import Iterator, Mapping, Sequence

from splitbrain.errors import BenchError
from splitbrain.nemesis.family import Family
from splitbrain.nemesis.fault import Fault

from ..processes.networks.channel import HostLostError
from ..processes.networks.framing import SocketAddress, new_socket
from .agent_connection import RemoteAgent

_RESPONSE_TYPE = dict[str, int | str] | None


class HostNetwork:
    """The hosts' existing network, without packet faults. The nodes apply link faults to their own messages instead.

    With `inner`, servers use their hosts' own addresses. Behind NAT, those differ from the ones that the bench uses.
    """

    packet_faults: frozenset[Family] = frozenset()

    def __init__(self, agents: Mapping[str, RemoteAgent], local_address: str, inner: bool = False) -> None:
        self._agents = agents
        self._local_address = local_address
        self._addresses = {node: agent.listen_address if inner else agent.address for node, agent in agents.items()}

    def prefix(self, node: str) -> Sequence[str]:
        """Return no command prefix, because there is no network namespace to enter."""
        return ()

    def address(self, node: str) -> str:
        return self._addresses.get(node, self._local_address)

    def new_socket(self, node: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        return new_socket(kind)

    def carries(self, src: str, dst: str) -> bool:
        """Return whether this network applies its `packet_faults` between the two nodes."""
        return False

    def cut(self, src: str, dst: str, unit: int) -> None:
        raise NotImplementedError("the network of hosts is not ours to cut")

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        raise NotImplementedError("packets between hosts are not ours to disturb")

    def route(self, src: str, dst: str, endpoint: SocketAddress) -> SocketAddress:
        return endpoint

    def restore(self, src: str, dst: str, unit: int) -> None:
        pass

    def take_counts(self) -> Mapping[int, int]:
        return {}

    def close(self) -> None:
        pass


def firewall_problems(agents: Sequence[RemoteAgent], advice: str) -> Iterator[str]:
    """Start nftables on the hosts. Yields a sentence for each host on which that fails."""
    for agent in agents:
        try:
            if error := (agent.request("firewall", _RESPONSE_TYPE) or {}).get("error"):
                yield f"{agent.host}: cannot use nftables for partitions: {error}, or {advice}"
        except HostLostError as lost:
            yield str(lost)


class Firewalls(HostNetwork):
    """A host network that creates partitions with nftables rules on the receiving hosts.

    `firewall_problems` must have prepared the hosts. Links to and from clients cannot be cut.
    """

    packet_faults: frozenset[Family] = frozenset({"partition"})

    def __init__(self, agents: Mapping[str, RemoteAgent], local_address: str, inner: bool = False) -> None:
        super().__init__(agents, local_address, inner)
        self._cuts: dict[str, list[tuple[int, str]]] = {server: [] for server in agents}
        self._last_counters: dict[tuple[str, str], int] = {}
        self._servers_with_counters: set[str] = set()

    def carries(self, src: str, dst: str) -> bool:
        return src in self._agents and dst in self._agents

    def cut(self, src: str, dst: str, unit: int) -> None:
        if self.carries(src, dst):
            self._cuts[dst].append((unit, src))
            self._servers_with_counters.add(dst)
            self._update_rules(dst)

    def restore(self, src: str, dst: str, unit: int) -> None:
        if (unit, src) in self._cuts.get(dst, ()):
            self._cuts[dst].remove((unit, src))
            self._update_rules(dst)

    def take_counts(self) -> Mapping[int, int]:
        # The packets that each fault has dropped since the last call. The hosts report running totals.
        counts: dict[int, int] = {}
        for server in sorted(self._servers_with_counters):
            for unit, packets in self._request(server, "counts").items():
                new = packets - self._last_counters.get((server, unit), 0)
                self._last_counters[server, unit] = packets
                if new:
                    counts[int(unit)] = counts.get(int(unit), 0) + new
            if not self._cuts[server]:
                self._servers_with_counters.discard(server)
        return counts

    def _update_rules(self, server: str) -> None:
        rules = [[str(unit), self.address(src)] for unit, src in self._cuts[server]]
        self._request(server, "cut", cuts=rules)

    def _request(self, server: str, verb: str, **more: object) -> Mapping[str, int]:
        """Send a firewall request, and return the response. A lost host drops everything anyway, so return {}."""
        agent = self._agents[server]
        try:
            value: Mapping[str, object] = agent.request(verb, _RESPONSE_TYPE, **more) or {}
        except HostLostError:
            return {}
        if "error" in value:
            raise BenchError(f"{agent.host}: {value['error']}")
        return value  # type: ignore[return-value]
