"""The network helper process: a switch, a bridge or proxies between the nodes, controlled by Splitbrain.

Its argument is the descriptor of a SOCK_SEQPACKET control socket. Commands are pickled tuples, and each gets a reply.
"""

import pickle
import socket
import sys
from collections.abc import Callable
from typing import Any, Protocol

from splitbrain.nemesis.fault import Fault

from ..workspace import die_with
from .channel import MAX_READ_BYTES


class NetworkImplementation(Protocol):
    """A network implementation in the helper process. See `Network` (network.py) for the commands."""

    def locations(self) -> Any:
        """Return the addresses or ports at which Splitbrain reaches the nodes."""
        ...

    def new_socket(self, name: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """Create a TCP or UDP socket in a node's network."""
        ...

    def cut(self, src: str, dst: str, unit: int) -> None: ...
    def disturb(self, src: str, dst: str, fault: Fault) -> None: ...
    def restore(self, src: str, dst: str, unit: int) -> None: ...
    def take_counts(self) -> dict[int, int]: ...


def create_network(make: Callable[..., NetworkImplementation]) -> tuple[socket.socket, NetworkImplementation] | None:
    """Create the requested network, and tie this process's life to its parent. Return None on failure."""
    control = socket.socket(fileno=int(sys.argv[1]))
    data = control.recv(MAX_READ_BYTES)
    if not data:
        return None
    parent, *arguments = pickle.loads(data)
    die_with(parent)
    try:
        network = make(*arguments)
    except OSError as error:
        control.send(pickle.dumps(("failed", error.strerror or str(error))))
        return None
    control.send(pickle.dumps(("ready", network.locations())))
    return control, network


def serve_command(control: socket.socket, network: NetworkImplementation) -> bool:
    """Wait for one command and execute it. Return False if the control socket is closed."""
    data = control.recv(MAX_READ_BYTES)
    if not data:
        return False
    verb, *arguments = pickle.loads(data)
    if verb == "new_socket":
        with network.new_socket(*arguments) as made:
            socket.send_fds(control, [b"socket"], [made.fileno()])
    else:
        control.send(pickle.dumps(getattr(network, verb)(*arguments)))
    return True
