"""The `old-messages` fault: when a server sends a rare message, messages that it received earlier arrive again.

For example, s1 requests votes for term 5, and at once receives the votes of term 2 again. If it does not check their
term, it becomes leader. Sometimes its request is dropped too, so that only stale responses arrive. `messages.duplicate`
uses a short delay, so it rarely hits that window.

The simulator calls `after` following each server handler, with the seed `root`, and carries out the returned `Replay`.
`host.outputs` has the handler's messages as `(SEND, link, message, path, key)`. `chance` hashes its arguments to a
fraction in [0, 1), and `effect.count` tells the report how many messages were redelivered.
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

RARE_THRESHOLD = 8
"""A message class is rare on a link until this many have been sent there."""
MAX_BURST = 4
"""The maximum number of messages of one class to redeliver together: enough for a majority of responses."""
MAX_DELAY_NS = MILLISECOND
"""The maximum redelivery delay. Most old messages arrive before the first real response."""
ECHO_PROBABILITY = 1 / 4
"""The probability that a service's datagram triggers a redelivery, at fault rate 1."""


class Received(NamedTuple):
    """A message that a server got, with its sender and the time at which it was sent."""

    src: str
    message: Message
    sent: int


class Replay(NamedTuple):
    """Messages to redeliver to the nested node at `path`, with delays. `lost` is the request to drop, if any."""

    path: str
    messages: Sequence[tuple[Received, int]]
    lost: tuple[Any, ...] | None


class OldMessages:
    """The state of one fault. It acts on the (sender, receiver) pairs in `links`."""

    def __init__(self, fault: Fault, effect: Effect) -> None:
        self.links: set[tuple[str, str]] = set()
        self._fault = fault
        self._effect = effect
        self._received: defaultdict[str, dict[type[Message], list[Received]]] = defaultdict(dict)
        self._seen: set[tuple[int, str]] = set()
        self._pending_requests: dict[tuple[str, str], type[Message]] = {}
        """The class of the last rare message on each link, until a response arrives."""
        self._response_classes: dict[type[Message], type[Message]] = {}
        """For each rare message class, the class of its latest response."""

    def after(self, host: Host, received: Received | None, root: int) -> Replay | None:
        """Choose messages to redeliver after a handler, unless `received`, its message, was itself a redelivery."""
        if received is not None and not self._store(host.name, received):
            return None
        for output in host.outputs:
            if output[0] != SEND:
                continue
            _, link, message, _, (identity, sent_count) = output  # both are per link and message class
            # The fault must cover the reverse link, on which the response would arrive.
            if sent_count < RARE_THRESHOLD and (link.dst, host.name) in self.links:
                self._pending_requests[host.name, link.dst] = type(message)
                return self._choose(host, output, partial(chance, identity, sent_count, root, self._fault.unit))
        return None

    def _store(self, server: str, received: Received) -> bool:
        """Keep a message for later. Returns False if the server has had it before."""
        if (received.src, server) not in self.links:
            return True
        if (id(received.message), server) in self._seen:
            return False
        self._seen.add((id(received.message), server))
        self._received[server].setdefault(type(received.message), []).append(received)
        if request_class := self._pending_requests.pop((server, received.src), None):
            self._response_classes[request_class] = type(received.message)
        return True

    def _choose(self, host: Host, output: tuple[Any, ...], draw: Callable[..., float]) -> Replay | None:
        """Choose old messages of one class: half the time the rare message's response class, otherwise any."""
        by_class = self._received[host.name]
        if not by_class or draw(0) >= self._fault.rate:
            return None

        # `draw(i)` is a fixed random fraction for each i, so one choice does not shift the others.
        _, link, request, _, _ = output
        response = self._response_classes.get(type(request))
        kind = response if response in by_class and draw(1) < 0.5 else [*by_class][int(draw(2) * len(by_class))]
        paths = [path for path, part in host.parts.items() if kind in part.handlers]
        # The receiving nested node must be unambiguous. The fault's `type` may limit it to one message class.
        if len(paths) != 1 or self._fault.type not in ("", kind.__name__):
            return None

        first = int(draw(3) * len(by_class[kind]))
        burst = by_class[kind][first : first + MAX_BURST]
        self._effect.count += len(burst)
        drops_request = kind is response and (host.name, link.dst) in self.links and draw(4) < 0.5
        delays = (int(draw(5, number) * MAX_DELAY_NS) for number in range(MAX_BURST))
        return Replay(paths[0], [*zip(burst, delays, strict=False)], output if drops_request else None)


class OldDatagrams:
    """The same fault for a service, whose TCP connections never duplicate data and whose datagrams have no classes.

    When a server sends a datagram, an earlier one from that peer may arrive again, most often a recent one.
    """

    def __init__(self, fault: Fault, effect: Effect) -> None:
        self.links: set[tuple[str, str]] = set()
        self._fault = fault
        self._effect = effect
        self._received: defaultdict[tuple[str, str], list[Received]] = defaultdict(list)
        self._seen: set[int] = set()

    def after(self, host: Host, received: Received | None, root: int) -> Replay | None:
        """As in `OldMessages`."""
        if received is not None and type(received.message) is Datagram and (received.src, host.name) in self.links:
            if id(received.message) in self._seen:
                return None
            self._seen.add(id(received.message))
            self._received[received.src, host.name].append(received)
        replays = []
        for output in host.outputs:
            if output[0] != SEND or type(output[2]) is not Datagram:
                continue
            _, link, _, _, key = output
            earlier = self._received[link.dst, host.name]
            draw = partial(chance, *key, root)
            if earlier and draw(self._fault.unit, 0) < ECHO_PROBABILITY * self._fault.rate:
                age = int((len(earlier) + 1) ** draw(self._fault.unit, 1))  # log-uniform; 1 is the latest
                replays.append((earlier[-age], int(draw(self._fault.unit, 2) * MAX_DELAY_NS)))
        self._effect.count += len(replays)
        return Replay("", replays, None) if replays else None
