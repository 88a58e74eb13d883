"""The frames between the bench and a server process. They are typed data, because the server may be remote.

The first frame is a `Boot` (boot.py). Clients run in the bench's own process, and receive the same frames there.
"""

import msgspec

from splitbrain.nemesis.fault import Fault, TriggerEvent
from splitbrain.reports.model.origin import Origin

from ..processes.networks.framing import SocketAddress
from .boot import Boot
from .node import LocalNode, Watched


class Frame(msgspec.Struct, frozen=True, tag=True):
    """Base of all frames."""


# Commands for any node


class SetPeers(Frame, frozen=True):
    """The new addresses of these nodes."""

    addresses: dict[str, SocketAddress]


class Cut(Frame, frozen=True):
    """Drop the messages from `src` to `dst`. Both nodes get this frame. `unit` is the fault's id."""

    src: str
    dst: str
    unit: int


class Disturb(Frame, frozen=True):
    """Apply the fault to the messages from `src` to `dst`."""

    src: str
    dst: str
    fault: Fault


class Restore(Frame, frozen=True):
    """End the fault with the id `unit` on the link from `src` to `dst`."""

    src: str
    dst: str
    unit: int


class Watch(Frame, frozen=True):
    """Replace the set of trigger events to report."""

    watched: tuple[Watched, ...]


class Drift(Frame, frozen=True):
    """Run the clock faster, by parts per billion."""

    gain: int


class Jump(Frame, frozen=True):
    """Step the clock by this many nanoseconds."""

    step: int


# Commands for a server process


class Start(Frame, frozen=True):
    """Start the node. The run began at `origin`, on the clock of the server's machine (nanoseconds)."""

    origin: int


class Freeze(Frame, frozen=True):
    """Suspend the node and reply with its `State`, including its memory if `memory` is true."""

    memory: bool


class Thaw(Frame, frozen=True):
    """Resume after a `Freeze` or a `Reached`."""


# Frames from a server process


class Port(Frame, frozen=True):
    """The server is ready, and listens at this port."""

    port: int


class Reached(Frame, frozen=True):
    """The node has reached a watched trigger event, and is suspended until a `Thaw`."""

    trigger_event: TriggerEvent
    event_type: str
    role: str


class RoleChanged(Frame, frozen=True):
    """The node has a new role. It does not wait for a reply."""

    role: str


class State(Frame, frozen=True):
    """The node's role, the effect count of each fault, and its encoded memory if requested (memory.py)."""

    role: str
    counts: dict[int, int]
    memory: bytes | None


class Failed(Frame, frozen=True):
    """The process ends, because the node broke its contract or the machine failed."""

    reason: str
    is_machine_failure: bool = False
    origin: Origin | None = None


ToNode = SetPeers | Cut | Disturb | Restore | Watch | Drift | Jump
Command = Boot | Start | Freeze | Thaw | ToNode
FromServer = Port | Reached | RoleChanged | State | Failed


def apply_command(command: ToNode, node: LocalNode) -> None:
    """Apply a command to a node."""
    match command:
        case SetPeers(addresses):
            node.set_peers(addresses)
        case Cut(src, dst, unit):
            node.cut(src, dst, unit)
        case Disturb(src, dst, fault):
            node.disturb(src, dst, fault)
        case Restore(src, dst, unit):
            node.restore(src, dst, unit)
        case Watch(watched):
            node.watch(watched)
        case Drift(gain):
            node.drift(gain)
        case Jump(step):
            node.jump(step)
