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


# What a node is told


class Meet(Frame, frozen=True):
    """Where these nodes can be reached from now on."""

    places: dict[str, SocketAddress]


class Cut(Frame, frozen=True):
    """Drop what goes from one node to the other, one of them this one."""

    src: str
    dst: str
    unit: int


class Disturb(Frame, frozen=True):
    """Do to messages from one node to the other what the fault says."""

    src: str
    dst: str
    fault: Fault


class Mend(Frame, frozen=True):
    """End what a unit does to messages from one node to the other."""

    src: str
    dst: str
    unit: int


class Watch(Frame, frozen=True):
    """Tell of these moments from now on, and of no others."""

    watched: tuple[Watched, ...]


class Drift(Frame, frozen=True):
    """Run the clock faster, by parts per billion."""

    gain: int


class Jump(Frame, frozen=True):
    """Have the clock step (nanoseconds)."""

    step: int


# What a server's process is told


class Start(Frame, frozen=True):
    """Start the node. The run began at `origin`, on the clock of the server's machine (nanoseconds)."""

    origin: int


class Freeze(Frame, frozen=True):
    """Stand still, and say what faults must know: of the node's memory too, if `memory`."""

    memory: bool


class Thaw(Frame, frozen=True):
    """Go on."""


# What a server's process says


class Port(Frame, frozen=True):
    """The server is ready, and listens at this port."""

    port: int


class Reached(Frame, frozen=True):
    """The node came to a moment that a trigger waits for, and stands still until it is told to go on."""

    moment: TriggerEvent
    event: str
    role: str


class Became(Frame, frozen=True):
    """The node has a new role. It does not wait for an answer."""

    role: str


class State(Frame, frozen=True):
    """The node's role, how often each unit had an effect there, and of its memory what was asked for (memory.py)."""

    role: str
    counts: dict[int, int]
    memory: bytes | None


class Failed(Frame, frozen=True):
    """The node broke its contract, and the process ends. If it is `innocent`, the machine has failed instead."""

    reason: str
    innocent: bool = False
    origin: Origin | None = None


ToNode = Meet | Cut | Disturb | Mend | Watch | Drift | Jump
Command = Boot | Start | Freeze | Thaw | ToNode
Said = Port | Reached | Became | State | Failed


def carry_out(command: ToNode, node: LocalNode) -> None:
    """Have a node do what it is told."""
    match command:
        case Meet(places):
            node.meet(places)
        case Cut(src, dst, unit):
            node.cut(src, dst, unit)
        case Disturb(src, dst, fault):
            node.disturb(src, dst, fault)
        case Mend(src, dst, unit):
            node.mend(src, dst, unit)
        case Watch(watched):
            node.watch(watched)
        case Drift(gain):
            node.drift(gain)
        case Jump(step):
            node.jump(step)
