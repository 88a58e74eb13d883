"""A network of namespaces joined by a bridge of the kernel, with rules of nftables for faults.

unshare --net python -m splitbrain.bench.runtimes.processes.networks.bridge FILE_DESCRIPTOR
"""

import socket
from collections.abc import Sequence

from splitbrain.nemesis.cluster.primitives import UnhandledFaultError
from splitbrain.nemesis.fault import Fault

from .helper_process import create_network, serve_command
from .namespaces import NodeNamespaces, ip
from .nft import Rules, counters, table

_MAX_FRAME_BYTES = 1514
_RATE_RESOLUTION = 10_000
"""Rates are rounded to ten-thousandths, because nftables generates random integers."""


class Bridge:
    """The nodes' namespaces, the bridge between them, and an nftables table for each active fault.

    The kernel chooses the lost packets, so `seed` has no effect. Raises OSError if the network cannot be created.
    """

    def __init__(self, names: Sequence[str], seed: int, capture: str | None) -> None:
        self._spaces = NodeNamespaces(names)
        self._rules = Rules()
        self._links: dict[int, set[tuple[str, str]]] = {}
        """The links of each active fault, by its ID (`unit`). Fault 3 has the table `u3`."""
        self._last_counters: dict[int, int] = {}  # Each table's drop counter at the last `take_counts`.
        self._unreported_counts: dict[int, int] = {}
        ip(
            "link add bridge0 type bridge mcast_snooping 0",
            *(f"link set {interface} master bridge0" for interface in self._spaces.interfaces.values()),
            "link set bridge0 up",
        )

    def locations(self) -> dict[str, tuple[str, str]]:
        """For each node its address, and the file that is its namespace."""
        return self._spaces.locations()

    def new_socket(self, name: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """A socket in a node's namespace, for TCP or for UDP."""
        return self._spaces.new_socket(name, kind)

    def cut(self, src: str, dst: str, unit: int) -> None:
        """Drop every packet from one node to the other from now on."""
        self._add(src, dst, unit, "")  # An empty selector matches every packet.

    def disturb(self, src: str, dst: str, fault: Fault) -> None:
        """Start applying the fault to packets from `src` to `dst`."""
        self._add(src, dst, fault.unit, packet_selector(fault))

    def restore(self, src: str, dst: str, unit: int) -> None:
        """End a fault on this link."""
        links = self._links.get(unit, set())
        links.discard((src, dst))
        if links:
            self._rules.run(f"delete element bridge u{unit} links {{ {self._element(src, dst)} }}")
        elif unit in self._links:
            self._unreported_counts = self.take_counts()  # Deleting the table deletes its counter.
            self._rules.run(f"delete table bridge u{unit}")
            del self._links[unit], self._last_counters[unit]

    def take_counts(self) -> dict[int, int]:
        """Return how many packets each fault has dropped since the last call."""
        counts, self._unreported_counts = self._unreported_counts, {}
        for unit, packets in counters(self._rules.run("list counters")).items():
            counts[unit] = counts.get(unit, 0) + packets - self._last_counters[unit]
            self._last_counters[unit] = packets
        return {unit: count for unit, count in counts.items() if count}

    def _add(self, src: str, dst: str, unit: int, selector: str) -> None:
        if unit not in self._links:
            self._rules.run(table(unit, selector))
            self._links[unit] = set()
            self._last_counters[unit] = 0
        self._links[unit].add((src, dst))
        self._rules.run(f"add element bridge u{unit} links {{ {self._element(src, dst)} }}")

    def _element(self, src: str, dst: str) -> str:
        return f"{self._spaces.addresses[src]} . {self._spaces.addresses[dst]}"


def packet_selector(fault: Fault) -> str:
    """Return the nft(8) expression that selects the packets that the fault drops."""
    if fault.family == "packets.bandwidth":
        # The kernel lets a second's worth pass at once, and `burst` comes on top of it.
        limit = f"limit rate over {fault.bandwidth} bytes/second burst {_MAX_FRAME_BYTES} bytes"
        return f"update @meters {{ ip saddr . ip daddr {limit} }}"
    if fault.family != "packets.loss":
        raise UnhandledFaultError(fault.family)
    threshold = max(1, round(fault.rate * _RATE_RESOLUTION))
    if threshold == _RATE_RESOLUTION:
        return ""  # All packets. nft rejects a comparison with a value that `numgen` cannot produce.
    return f"numgen random mod {_RATE_RESOLUTION} < {threshold}"


def main() -> None:
    """Make the network that the bench asks for, and change its rules until the bench has ended."""
    started = create_network(Bridge)
    if started is None:
        return
    control, bridge = started
    while serve_command(control, bridge):
        pass


if __name__ == "__main__":
    main()
