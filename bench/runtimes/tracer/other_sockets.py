"""A node's sockets apart from the simulated TCP connections (_native/calls/other_sockets.hpp)."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self


@dataclass(frozen=True)
class OtherSockets:
    """A node's UDP ports, and examples of its Unix sockets that bypass the simulated network.

    Attributes:
        udp_ports: The addresses that it has bound since its last start, such as `0.0.0.0:7000`.
        unix_paths: The paths that it has bound.
        unix_peers: The paths through which it has connected to another machine.
    """

    udp_ports: Sequence[str]
    unix_paths: Sequence[str]
    unix_peers: Sequence[str]

    @classmethod
    def decode(cls, entries: bytes) -> Self:
        by_kind: defaultdict[str, list[str]] = defaultdict(list)
        for entry in entries.decode(errors="replace").split("\0"):
            kind, _, address = entry.partition(" ")
            by_kind[kind].append(address)
        return cls(by_kind["udp"], by_kind["unix"], by_kind["peer"])
