"""A client in real mode: a node that runs in Splitbrain's own process."""

from splitbrain.histories.event import Invocation

from .frames import ToNode, apply_command
from .node import LocalNode


class Client:
    """A client node. The runtime sets `local` and `port` at startup."""

    up = True  # Clients are never killed. Link faults treat clients and servers alike, and read this.

    def __init__(self, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.port = 0
        self.local: LocalNode

    @property
    def open(self) -> int | None:
        """The number of its pending operation, if any."""
        return self.local.host.open

    def invoke(self, op: Invocation) -> None:
        self.local.invoke(op)

    def discard(self) -> None:
        """Abandon the pending operation, by restarting the node without its state."""
        self.local.restart_empty()

    def send(self, command: ToNode) -> None:
        """Apply a command directly. A server would receive it as a frame."""
        apply_command(command, self.local)
