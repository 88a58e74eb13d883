"""The fault `old-messages`: when a server sends a rare message, messages that it got long ago reach it again.

A server that has just asked for votes or promises is open to old answers. `messages.duplicate` repeats a message within
a short delay, and so hardly ever meets that moment.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from ....nemesis.fault import Effect, Fault
from ....support.units import MILLISECOND
from ....systems.node import Message
from ..nodes.host import SEND, Host
from ..nodes.links import chance

RARE = 8
"""A class of messages is rare on a link while fewer were sent there."""
BURST = 4
"""The number of messages of one class that are repeated together: enough for a majority of answers."""
WITHIN = MILLISECOND
"""The longest delay of a repeat. Most repeats come before the first true answer."""


class Received(NamedTuple):
    """A message that a server got, with its sender and the time at which it was sent."""

    src: str
    message: Message
    sent: int


class OldMessages:
    """One such fault, on the links that are added to `links` as pairs of sender and receiver."""

    def __init__(self, fault: Fault, effect: Effect) -> None:
        self.links: set[tuple[str, str]] = set()
        self._fault = fault
        self._effect = effect
        self._received: defaultdict[str, dict[type[Message], list[Received]]] = defaultdict(dict)
        self._known: set[tuple[int, str]] = set()

    def repeats(self, host: Host, received: Received | None, root: int) -> Iterator[tuple[Received, str, int]]:
        """The messages to repeat after a handler, each with the path of the nested node that takes it, and its delay.

        `received` is the message that the handler took, if any. A repeat causes no further repeats.
        """
        classes, fault = self._received[host.name], self._fault
        if received is not None and (received.src, host.name) in self.links:
            if (id(received.message), host.name) in self._known:
                return
            self._known.add((id(received.message), host.name))
            classes.setdefault(type(received.message), []).append(received)
        for output in host.outputs:
            if output[0] == SEND and output[4][1] < RARE:
                key = (*output[4], root, fault.unit)
                break
        else:
            return
        if not classes or chance(*key, 0) >= fault.rate:
            return
        kind, old = [*classes.items()][int(chance(*key, 1) * len(classes))]
        paths = [path for path, part in host.parts.items() if kind in part.handlers]
        if len(paths) != 1 or fault.type not in ("", kind.__name__):
            return
        first = int(chance(*key, 2) * len(old))
        for number, each in enumerate(old[first : first + BURST]):
            self._effect.count += 1
            yield each, paths[0], int(chance(*key, 3, number) * WITHIN)
