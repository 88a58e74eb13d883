"""The fault `old-messages` with a `delay`: any message that was ever sent may arrive, even across a partition.

The response to such a message crosses the partition too. For example, a deposed leader's old request for missing log
entries reaches the new majority, and the leader receives their entries without hearing of their election.

Redelivering everything would simply heal the partition. So each phase takes only the messages that were sent in one
role, such as follower, and only some of their classes.

The simulator runs a *round* every `fault.delay` nanoseconds. `fault.type` may limit the fault to one message class.
"""

import zlib
from collections import defaultdict
from collections.abc import Mapping
from functools import partial
from typing import Final, NamedTuple

from splitbrain.nemesis.fault import Effect, Fault
from splitbrain.systems.node import Message

from ..nodes.host import SEND, Host
from ..nodes.links import Link, chance

ROUNDS_PER_PHASE: Final = 48
"""The role and the message classes are chosen again after this many rounds."""
CLASS_PROBABILITY: Final = 0.75
"""The probability that a class is chosen for a phase."""


class Sent(NamedTuple):
    """A message that left its sender at `time`, for the nested node at `path`."""

    link: Link
    message: Message
    path: str
    time: int


class Redelivery:
    """One such fault. It remembers messages to servers, and chooses the ones to deliver in each round."""

    def __init__(self, fault: Fault, effect: Effect, hosts: Mapping[str, Host]) -> None:
        self._fault = fault
        self._effect = effect
        self._hosts = hosts
        self._round = 0
        self._phase = -1
        self._role = ""
        self._roles: dict[str, str] = {}
        """The role of each node when it last sent a message."""
        self._sent: defaultdict[str, dict[str, dict[Link, list[Sent]]]] = defaultdict(dict)
        """By the sender's role at the time, the name of the message class, and the link."""
        self._redelivered: list[Sent] = []
        self._responses: set[tuple[Link, type[Message]]] = set()
        """The responses that have not left their senders yet, because they may wait for a sync."""

    def store(self, sent: Sent) -> None:
        """Keep a message for later, whether or not it arrives now."""
        name = type(sent.message).__name__
        if self._fault.type in ("", name) and not self._hosts[sent.link.dst].is_client:
            role = self._roles[sent.link.src] = self._hosts[sent.link.src].believes()
            self._sent[role].setdefault(name, {}).setdefault(sent.link, []).append(sent)

    def next_round(self, root: int) -> list[Sent]:
        """Select at most one message of each chosen class, preferring links that are cut."""
        self._round += 1
        self._redelivered = []
        if not self._sent:
            return []

        phase = self._round // ROUNDS_PER_PHASE
        if phase != self._phase:  # A role that many nodes have is chosen more often.
            sender = max(self._roles, key=lambda name: self._draw(root, name, phase))
            self._phase = phase
            self._role = self._roles[sender]

        for name, by_link in self._sent[self._role].items():
            draw = partial(self._draw, root, name)
            is_chosen = self._fault.type or draw(phase, 0) < CLASS_PROBABILITY
            if not is_chosen or draw(self._round, 1) >= self._fault.rate:
                continue
            links = [link for link in by_link if link.cuts] or list(by_link)
            messages = by_link[links[int(draw(self._round, 2) * len(links))]]
            age = int((len(messages) + 1) ** draw(self._round, 3))  # log-uniform, so recent ones are the most likely
            self._redelivered.append(messages[-age])
        self._effect.count += len(self._redelivered)
        return self._redelivered

    def note_responses(self, host: Host, event: object) -> None:
        """After a handler: if it received a redelivered message, note its responses to the sender."""
        senders = [old.link.src for old in self._redelivered if old.message is event and old.link.dst == host.name]
        if not senders:
            return
        for kind, link, message, *_ in host.outputs:
            if kind == SEND and link.dst in senders:
                self._responses.add((link, type(message)))

    def take_response(self, sent: Sent) -> bool:
        """Whether the message responds to a redelivered one. Each noted response counts once."""
        response = (sent.link, type(sent.message))
        is_response = response in self._responses
        self._responses.discard(response)
        return is_response

    def _draw(self, root: int, name: str, *numbers: int) -> float:
        """Hash the arguments and the fault id to a fraction in [0, 1). `root` is the seed."""
        return chance(zlib.crc32(name.encode()), *numbers, root, self._fault.unit)
