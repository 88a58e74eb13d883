"""Runs the nodes of a solution in the simulator's own process, so that a seed gives the same run as in the sandbox."""

import sys
from traceback import walk_stack
from typing import Final

from splitbrain.systems.node import Message
from splitbrain.systems.random_streams import stream
from splitbrain.systems.storage import NodeStorage

from ..runtimes.nodes.host import ConfiguringFactory, Host, NodeContext, Part
from .sandbox.packing import Packer, class_of, signature_of

_PACKER: Final = Packer(signature_of, class_of)
"""Refuses the values that the sandbox refuses, such as a list in a message."""


class TrustedNodeFactory(ConfiguringFactory):
    """Makes nodes that draw the same random numbers as in the sandbox, and may send and store only the same values."""

    def configure(self, host: Host) -> None:
        # As in `Proxy.start`, the host's original stream provides one seed for each incarnation.
        # This runs at every start of the node, so the first call saves that stream on the host.
        seeds = vars(host).setdefault("seeds_of_lives", host.random)
        host.random = stream(seeds.getrandbits(63), "node", host.name)
        host.context_class = _Context


def print_to_log(*values: object, sep: str | None = None, **_: object) -> None:
    """`print` for a solution: write to the log of the node whose handler is running."""
    for frame, _line in walk_stack(sys._getframe()):  # The nearest caller that has a `ctx` is that handler.
        for value in frame.f_locals.values():
            if isinstance(value, NodeContext):
                for line in (" " if sep is None else sep).join(map(str, values)).splitlines():
                    value.log(line[:1000])
                return


class _Storage(NodeStorage):
    __slots__ = ()

    def put(self, key: str, value: object) -> None:
        _PACKER.pack(value)
        super().put(key, value)


class _Context(NodeContext):
    __slots__ = ()

    def __init__(self, host: Host, part: Part) -> None:
        super().__init__(host, part)
        self.storage = _Storage(host.disk, self._prefix, self._sync)

    def send(self, dst: str, msg: Message) -> None:
        _PACKER.pack(msg)
        super().send(dst, msg)
