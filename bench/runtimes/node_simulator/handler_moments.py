"""Recognizes the moments of a walk (nemesis/injection/moments.py) in the handlers of Python nodes."""

from collections.abc import Mapping
from typing import Final

from splitbrain.nemesis.cluster.state import PRIMARY_ROLES
from splitbrain.nemesis.injection.moments import Moments
from splitbrain.systems.node import Message

from ..nodes.host import SEND, Host

UNCOMMON_SHARE: Final = 1 / 3
"""A message class is uncommon on a link if it has at most this share of the count of the most common class."""
_COMPARED_TYPES: Final = (int, str, tuple, Message, type(None))


class HandlerMoments:
    def __init__(self, moments: Moments, servers: Mapping[str, Host]) -> None:
        self._moments = moments
        self._servers = servers
        self._attributes: dict[str, dict[str, object]] = {}
        moments.servers = servers
        moments.sync_end = lambda name: servers[name].last_sync
        moments.on_watch = self._note_attributes

    def is_moment(self, host: Host, event: object, sender: str | None, now: int) -> bool:
        """Called after each handler of a server, while its messages are still in `host.outputs`."""
        moments, name = self._moments, host.name
        receivers: set[str] = set()
        client_count = 0
        for output in host.outputs:
            if output[0] == SEND and (receiver := output[1].dst) not in receivers:
                receivers.add(receiver)
                if receiver not in self._servers:
                    moments.responders[receiver] = name
                    client_count += 1
        if len(receivers) - client_count > 1:
            moments.broadcast_at[name] = now
        if not moments.awaited or (name not in moments.among and moments.awaited != "packet"):
            return False
        if moments.awaited == "rare":
            transitions = self._transitions(host, event)
            return bool(transitions) and moments.is_rare(transitions) and moments.reach(name)
        if sender is None or sender == name or sender not in self._servers:
            return False
        match moments.awaited:
            case "packet":
                return moments.reach(name, sender)
            case "election" if role := host.believes():  # A candidate may broadcast too.
                is_leading = role in PRIMARY_ROLES and len(receivers) > 1
                return (is_leading or client_count > 0) and moments.reach(name, sender)
            case "reply" if not (receivers == {sender} and _is_uncommon_reply(host, sender)):
                return False
        return moments.record_reaction(name, sender, receivers)

    def _note_attributes(self) -> None:
        self._attributes = {name: _attributes_of(self._servers[name]) for name in self._moments.among}

    def _transitions(self, host: Host, event: object) -> list[tuple[object, object]]:
        """Pair the handler with each class that it sent, and each attribute that it assigned.

        For example, `on_Append` often changes `log`, but rarely `snapshot`.
        """
        before = self._attributes[host.name]
        after = self._attributes[host.name] = _attributes_of(host)
        changed = [name for name, new in after.items() if new is not (old := before.get(name)) and _differs(new, old)]
        handler = event if isinstance(event, str) else type(event)  # A timer's event is its name.
        return [(handler, effect) for effect in {*changed, *_classes_sent(host)}]


def _is_uncommon_reply(host: Host, peer: str) -> bool:
    """Such as a vote among many acknowledgments. A service sends only one class, so each of its replies counts."""
    counts = {message_class: count for message_class, (_, count) in host.links[peer].keys.items()}
    rarest = min(counts[sent] for sent in _classes_sent(host))
    return len(counts) == 1 or rarest <= UNCOMMON_SHARE * max(counts.values())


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
