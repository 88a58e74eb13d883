"""Recognizes the server handlers at which a dense walk injects its next fault, without knowing the protocol.

Each function is called after a handler, while its messages are still in `host.outputs`.
"""

from collections import Counter, defaultdict
from collections.abc import Collection
from random import Random
from typing import Final

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.systems.node import Message

from ..runtimes.nodes.host import SEND, Host

UNCOMMON_SHARE: Final = 1 / 3
"""A message class is uncommon on a link if it has at most this share of the count of the most common class."""
RARITY_PER_STEP: Final = 0.4
MAX_RARE_PROBABILITY: Final = 0.6
"""Even a new transition does not always end the step, so that the transitions after it are reached too."""
_COMPARED_TYPES: Final = (int, str, tuple, Message, type(None))


def is_response(host: Host, sender: str | None, servers: Collection[str]) -> bool:
    """Whether a peer's message made the server respond to a client, which suggests that it has just committed."""
    return sender in servers and any(name not in servers for name in _receivers(host))


def is_elected(host: Host, sender: str | None, servers: Collection[str], old_role: str) -> bool:
    """Whether the server has become the leader. Without roles: whether a peer's message made it broadcast."""
    if role := host.believes():
        return role in PRIMARY_ROLES and old_role not in PRIMARY_ROLES
    return sender in servers and len(_receivers(host)) > 1


def is_uncommon_reply(host: Host, sender: str | None, servers: Collection[str]) -> bool:
    """Whether the server replied to a peer with an uncommon class, such as a vote among many acknowledgments."""
    if sender is None or sender not in servers or _receivers(host) != {sender}:
        return False
    counts = {message_class: count for message_class, (_, count) in host.links[sender].keys.items()}
    return min(counts[sent] for sent in _classes_sent(host)) <= UNCOMMON_SHARE * max(counts.values())


class RareTransitions:
    """Counts *transitions*: pairs of a handler and a class that it sent, or an attribute that it assigned.

    For example, `on_Append` often changes `log`, but rarely `snapshot`.
    """

    def __init__(self) -> None:
        self._counts: defaultdict[object, Counter[object]] = defaultdict(Counter)
        self._attributes: dict[Host, dict[str, object]] = {}
        self._rarity = 1.0

    def begin_step(self, hosts: Collection[Host]) -> None:
        self._attributes = {host: _attributes_of(host) for host in hosts}
        self._rarity += RARITY_PER_STEP

    def is_rare(self, host: Host, event: object, random: Random) -> bool:
        """Decide at random, with a probability that falls with the count of the handler's rarest transition."""
        before = self._attributes[host]
        after = self._attributes[host] = _attributes_of(host)
        changed = [name for name, new in after.items() if new is not (old := before.get(name)) and _differs(new, old)]
        effects = {*changed, *_classes_sent(host)}
        if not effects:
            return False
        counts = self._counts[event if isinstance(event, str) else type(event)]  # A timer's event is its name.
        counts.update(effects)
        rarest = min(counts[effect] for effect in effects)
        return random.random() < min(self._rarity / rarest**2, MAX_RARE_PROBABILITY)


def _receivers(host: Host) -> set[str]:
    return {output[1].dst for output in host.outputs if output[0] == SEND}


def _classes_sent(host: Host) -> list[type[Message]]:
    return [type(output[2]) for output in host.outputs if output[0] == SEND]


def _attributes_of(host: Host) -> dict[str, object]:
    attributes: dict[str, object] = {}
    for part in host.parts.values():
        attributes |= vars(part.instance)
    return attributes


def _differs(new: object, old: object) -> bool:
    """Compare by value, because the identity of equal values depends on the Python version."""
    try:
        return isinstance(new, _COMPARED_TYPES) and bool(new != old)
    except Exception:  # A tuple may hold objects that cannot be compared, such as arrays.
        return True
