"""Link faults in real mode. They act on packets if the network supports that, and otherwise on messages."""

from collections.abc import Mapping

from splitbrain.nemesis.fault import Effect, Fault

from ..processes.networks.network import Network
from .client import Client
from .frames import Cut, Disturb, Restore
from .server import Server


class LocalLinks:
    """The `Links` fault primitive. A message fault is sent as a command to both ends of the link."""

    def __init__(self, nodes: Mapping[str, Server | Client], network: Network) -> None:
        self._nodes = nodes
        self._network = network
        self._rules: dict[tuple[str, str, int], Cut | Disturb] = {}
        """The commands in force, by link and unit."""

    def cut(self, src: str, dst: str, effect: Effect) -> None:
        if "partition" in self._network.packet_faults and self._network.carries(src, dst):
            effect.packets = True  # The effect counts packets instead of messages.
            self._network.cut(src, dst, effect.unit)
        else:
            command = self._rules[src, dst, effect.unit] = Cut(src, dst, effect.unit)
            self._send_to_both_ends(src, dst, command)

    def disturb(self, src: str, dst: str, fault: Fault, effect: Effect) -> None:
        if fault.family in self._network.packet_faults:
            effect.packets = True
            self._network.disturb(src, dst, fault)
        else:
            command = self._rules[src, dst, fault.unit] = Disturb(src, dst, fault)
            self._send_to_both_ends(src, dst, command)

    def restore(self, src: str, dst: str, unit: int) -> None:
        if self._rules.pop((src, dst, unit), None) is None:  # Without a command, the network has the fault.
            self._network.restore(src, dst, unit)
        else:
            self._send_to_both_ends(src, dst, Restore(src, dst, unit))

    def resend_active_faults(self, server: Server) -> None:
        """Send a restarted server the active faults on its links."""
        for (src, dst, _), command in self._rules.items():
            if server.name in (src, dst):
                server.send(command)

    def _send_to_both_ends(self, src: str, dst: str, command: Cut | Disturb | Restore) -> None:
        for end in (self._nodes[src], self._nodes[dst]):
            if end.up:
                end.send(command)
