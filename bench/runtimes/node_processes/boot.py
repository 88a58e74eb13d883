"""The settings that a server process receives when it starts."""

import msgspec

from splitbrain.nemesis.family import Family
from splitbrain.systems.codec import Codec
from splitbrain.systems.system import Deployment

from ..nodes.host import nested_nodes
from .node import LinkGuarantees


class Boot(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """The first frame that a server process receives: which node to run, and how.

    Attributes:
        parent: The pid of the process that started it.
        address: The IP address to listen on.
        epoch: The number of earlier starts.
        killed_by: The fault family that last killed it. The new process applies that fault's effect to the disk.
        secret: Authenticates the connections between the run's nodes (framing.py).
    """

    parent: int
    system: str
    servers: int
    bug: str | None
    name: str
    address: str
    epoch: int
    seed: int
    links: LinkGuarantees
    disk: str  # The path of the file that backs its disk.
    killed_by: Family | None
    secret: bytes
    options: tuple[tuple[str, str], ...] = ()


def codec_of(deployment: Deployment) -> Codec:
    """The codec for all messages of a deployment."""
    admin = () if deployment.admin is None else (deployment.admin,)
    # Each creates a node. The codec finds the message types from the classes of these nodes and their nested nodes.
    makers = (*deployment.servers.values(), deployment.client, *admin)
    return Codec({type(node) for make in makers for _, node in nested_nodes("", make())})
