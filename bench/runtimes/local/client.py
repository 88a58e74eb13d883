"""A client of the local world, which is a node in the bench's own process."""

from splitbrain.histories.event import Invocation

from .frames import ToNode, carry_out
from .node import LocalNode


class Client:
    """A client node. The world sets `local` and `port` when it starts."""

    up = True

    def __init__(self, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.port = 0
        self.local: LocalNode

    @property
    def open(self) -> int | None:
        """The operation that it works on."""
        return self.local.host.open

    def invoke(self, op: Invocation) -> None:
        self.local.invoke(op)

    def discard(self) -> None:
        self.local.restart_empty()

    def tell(self, command: ToNode) -> None:
        """Carry out at once a command that would be sent to a server."""
        carry_out(command, self.local)
