"""The names of the networks in real mode, and the faults that each can inject.

Every command needs these names, but the networks themselves can be imported only on Linux.
"""

from typing import Final

from splitbrain.nemesis.family import PACKETS, Family

FAULTS_BY_NETWORK: Final[dict[str, frozenset[Family]]] = {
    "loopback": frozenset(),
    "proxies": frozenset(
        {"partition", "links.hold", "packets.loss", "packets.delay", "packets.bandwidth", "packets.reset"}
    ),
    "namespaces": frozenset({"partition", "links.hold", *PACKETS}),
    "nftables": frozenset({"partition", "packets.loss", "packets.bandwidth"}),
}
"""The fault types that each network injects itself, at packet level."""

NETWORKS: Final = tuple(FAULTS_BY_NETWORK)
CAPTURING: Final = ("namespaces",)
"""The networks that can write packets to a file."""
AUTO: Final = "auto"
"""The best network that works here."""
