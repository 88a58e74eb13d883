"""The fault `old-messages`: when a server sends a rare message, messages that it got long ago reach it again.

A server that has just asked for votes or promises is open to old answers. `messages.duplicate` repeats a message within
a short delay, and so hardly ever meets that moment. Sometimes the rare message is lost, so that only old answers come.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple

from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.support.units import MILLISECOND
from splitbrain.systems.node import Message
from splitbrain.systems.services.segments import Datagram

from ..nodes.host import SEND, Host
from ..nodes.links import chance

RARE = 8
"""A class of messages is rare on a link while fewer were sent there."""
BURST = 4
"""The number of messages of one class that are repeated together: enough for a majority of answers."""
WITHIN = MILLISECOND
"""The longest delay of a repeat. Most repeats come before the first true answer."""
ECHOES = 1 / 4
"""The share of a service's datagrams that old ones follow, at the rate 1."""


class Received(NamedTuple):
    """A message that a server got, with its sender and the time at which it was sent."""

    src: str
    message: Message
    sent: int


class Repeat(NamedTuple):
    """Old messages for the nested node at `path`, with their delays. `lost` is the output whose answer they replace."""

    path: str
    messages: Sequence[tuple[Received, int]]
    lost: tuple[Any, ...] | None


class OldMessages:
    """One such fault, on the links that are added to `links` as pairs of sender and receiver."""

    def __init__(self, fault: Fault, effect: Effect) -> None:
        self.links: set[tuple[str, str]] = set()
        self._fault = fault
        self._effect = effect
        self._received: defaultdict[str, dict[type[Message], list[Received]]] = defaultdict(dict)
        self._known: set[tuple[int, str]] = set()
        self._asked: dict[tuple[str, str], type[Message]] = {}
        """The class of the last rare message on each link, until something comes back."""
        self._answers: dict[type[Message], type[Message]] = {}
        """For each class of rare messages, the class that came back last."""

    def after(self, host: Host, received: Received | None, root: int) -> Repeat | None:
        """The messages to repeat after a handler, which took `received` or no message. A repeat causes no repeats."""
        if received is not None and not self._remember(host.name, received):
            return None
        for output in host.outputs:
            if output[0] == SEND and output[4][1] < RARE and (output[1].dst, host.name) in self.links:
                self._asked[host.name, output[1].dst] = type(output[2])
                return self._draw(host, output, partial(chance, *output[4], root, self._fault.unit))
        return None

    def _remember(self, server: str, received: Received) -> bool:
        """Keep a message for later. Returns False if the server has had it before."""
        if (received.src, server) not in self.links:
            return True
        if (id(received.message), server) in self._known:
            return False
        self._known.add((id(received.message), server))
        self._received[server].setdefault(type(received.message), []).append(received)
        if asked := self._asked.pop((server, received.src), None):
            self._answers[asked] = type(received.message)
        return True

    def _draw(self, host: Host, output: tuple[Any, ...], draw: Callable[..., float]) -> Repeat | None:
        """Messages of one class: in half of the cases earlier answers to the rare message, else any."""
        classes = self._received[host.name]
        if not classes or draw(0) >= self._fault.rate:
            return None
        answer = self._answers.get(type(output[2]))
        kind = answer if answer in classes and draw(1) < 0.5 else [*classes][int(draw(2) * len(classes))]
        paths = [path for path, part in host.parts.items() if kind in part.handlers]
        if len(paths) != 1 or self._fault.type not in ("", kind.__name__):
            return None
        first = int(draw(3) * len(classes[kind]))
        old = classes[kind][first : first + BURST]
        self._effect.count += len(old)
        loses = kind is answer and (host.name, output[1].dst) in self.links and draw(4) < 0.5
        delays = (int(draw(5, number) * WITHIN) for number in range(BURST))
        return Repeat(paths[0], [*zip(old, delays, strict=False)], output if loses else None)


class OldDatagrams:
    """The same fault for a service. Its connections repeat nothing, and its datagrams have no classes.

    So when a server sends a datagram, an earlier one from that receiver may reach it again, most often a recent one.
    """

    def __init__(self, fault: Fault, effect: Effect) -> None:
        self.links: set[tuple[str, str]] = set()
        self._fault = fault
        self._effect = effect
        self._received: defaultdict[tuple[str, str], list[Received]] = defaultdict(list)
        self._known: set[int] = set()

    def after(self, host: Host, received: Received | None, root: int) -> Repeat | None:
        """As in `OldMessages`."""
        if received is not None and type(received.message) is Datagram and (received.src, host.name) in self.links:
            if id(received.message) in self._known:
                return None
            self._known.add(id(received.message))
            self._received[received.src, host.name].append(received)
        repeats = []
        for output in host.outputs:
            if output[0] != SEND or type(output[2]) is not Datagram:
                continue
            earlier, draw = self._received[output[1].dst, host.name], partial(chance, *output[4], root)
            if earlier and draw(self._fault.unit, 0) < ECHOES * self._fault.rate:
                age = int((len(earlier) + 1) ** draw(self._fault.unit, 1))
                repeats.append((earlier[-age], int(draw(self._fault.unit, 2) * WITHIN)))
        self._effect.count += len(repeats)
        return Repeat("", repeats, None) if repeats else None
