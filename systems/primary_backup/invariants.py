"""Invariants that hold at every moment of a run, even if no client could notice a violation."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import ClassVar

from ..node import Node
from ..system import Broken, Monitor
from .messages import (
    NO_VIEW,
    Accept,
    Forward,
    Incarnation,
    Ping,
    Refuse,
    Reply,
    Request,
    Scalar,
    Transfer,
    Transferred,
    View,
    ViewReply,
)
from .server import Server
from .view_service import ViewService


@dataclass(frozen=True)
class Issued:
    """The current view, and whether pings have acknowledged it and reported its backup as synced."""

    view: View = NO_VIEW
    acknowledged: bool = False
    synced: bool = False

    def told(self, ping: Ping) -> Issued:
        """Return the state after a ping, which may acknowledge the view or report that the backup is synced."""
        if ping.view != self.view.number:
            return self
        if ping.server == self.view.primary and not self.acknowledged:
            return replace(self, acknowledged=True)
        if ping.server == self.view.backup and ping.synced and not self.synced:
            return replace(self, acknowledged=True, synced=True)
        return self


class Views:
    """Every view change follows the rules in view_service.py."""

    name = "views"
    initial = Issued()
    events = frozenset((Ping,))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        assert isinstance(event, Ping)
        assert isinstance(state, Issued)
        assert isinstance(node, ViewService)
        before, now = state.told(event), node.view
        if now == before.view:
            return before
        violation = self.mistake(before, now)
        return (
            Issued(now)
            if violation is None
            else Broken(f"{described(now)} follows {described(before.view)}, {violation}")
        )

    @staticmethod
    def mistake(before: Issued, now: View) -> str | None:
        """Describe the rule that the new view violates, or return None."""
        view = before.view
        if now.number != view.number + 1:
            return "but view numbers must be consecutive"
        if view.number == 0:
            return None
        if not before.acknowledged:
            return "which was not acknowledged"
        if (now.primary, now.backup) == (view.primary, view.backup):
            return "which is the same"
        if now.primary == view.primary:
            return None
        if now.primary != view.backup:
            return "whose members do not include the new primary"
        return None if before.synced else "whose backup had not confirmed the state transfer"


class OnePrimary:
    """At most one server can respond to clients on its own authority.

    A primary without a backup consults no other server, so it must leave its view before a later primary serves. A
    primary with a backup may be replaced without knowing it, because the backup then rejects its requests.
    """

    name = "one-primary"
    initial: ClassVar[Mapping[str, View]] = {}
    events: ClassVar[frozenset[type]] = frozenset((str, ViewReply, Refuse, Transfer, Transferred))

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, Server):
            return state
        assert isinstance(state, dict)
        claim = node.view if node.synced and node.view.primary == node.me else None
        if claim is state.get(node_id):
            return state
        claims: dict[str, View] = {name: view for name, view in state.items() if name != node_id}
        if claim is None:
            return claims
        for name, other in claims.items():
            older, newer = ((name, other), (node_id, claim))[:: 1 if other.number <= claim.number else -1]
            if older[1].number == newer[1].number or older[1].backup is None:
                return Broken(
                    f"{newer[0]} serves as primary of {described(newer[1])} "
                    f"while {older[0]} serves as primary of {described(older[1])}",
                    "two-primaries",
                )
        return {**claims, node_id: claim}


class AcceptedFirst:
    """A primary with a backup holds every reply until its backup has accepted the request."""

    name = "accepted-first"
    events = frozenset((Request, Accept))
    initial = (0, 0)
    """The newest view in which a primary served with a backup, and the last sequence number accepted in that view."""

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, Server):
            return state
        view = node.view
        if view.primary != node.me or view.backup is None or not node.synced:
            return state
        assert isinstance(state, tuple)
        number, accepted = state
        if view.number < number:
            return state
        if view.number > number:
            accepted = 0
        if isinstance(event, Accept) and event.view == view.number:
            accepted = max(accepted, event.sequence)
        # A reply leaves when it is no longer held, or from the duplicate table.
        is_repeated = any(node.repeated.get(each.client) == each.request.operation for each in node.held.values())
        early = is_repeated or len(node.held) < node.sequence - accepted
        if early or len(node.held) > node.sequence - accepted:
            did = "responded before" if early else "still holds a reply after"
            return Broken(f"the primary {node_id} {did} its backup had accepted the request")
        newer = (view.number, accepted)
        return state if newer == state else newer


@dataclass(frozen=True)
class Followed:
    """The state of a backup after it has executed `sequence` requests in the view."""

    backup: str = ""
    view: int = 0
    sequence: int = 0
    data: Mapping[Scalar, Scalar] = field(default_factory=dict)
    replies: Mapping[str, Reply] = field(default_factory=dict)


class BackupEqual:
    """A backup that has accepted every request has the same state as its primary."""

    name = "backup-equal"
    events = frozenset((Transfer, Forward, Transferred, Accept))
    initial = Followed()

    def observe(self, state: object, event: object, node: Node, node_id: str) -> object | Broken:
        if not isinstance(node, Server) or not node.synced:
            return state
        assert isinstance(state, Followed)
        if node.view.backup == node.me:
            return Followed(node_id, node.view.number, node.sequence, dict(node.store.data), dict(node.store.replies))
        if node.view.primary != node.me or (state.view, state.sequence) != (node.view.number, node.sequence):
            return state
        if node.store.data == state.data and node.store.replies == state.replies:
            return state
        primary, backup = contents(node.store.data, node.store.replies), contents(state.data, state.replies)
        label = min(label for label in {*primary, *backup} if primary.get(label) != backup.get(label))
        return Broken(
            f"at sequence number {node.sequence} of {described(node.view)}, {label} is {primary.get(label, 'missing')} "
            f"at the primary {node_id} and {backup.get(label, 'missing')} at its backup {state.backup}",
            "states-differ",
        )


MONITORS: tuple[Monitor, ...] = (Views(), OnePrimary(), AcceptedFirst(), BackupEqual())


def contents(data: Mapping[Scalar, Scalar], replies: Mapping[str, Reply]) -> dict[str, str]:
    """Return a store's values and last replies as text, keyed by a label for error messages."""
    return {
        **{f"key {key}": repr(value) for key, value in data.items()},
        **{
            f"the last reply to {client}": f"{reply.output!r} (operation {reply.operation})"
            for client, reply in replies.items()
        },
    }


def described(view: View) -> str:
    """Format a view, as in "view 3 (s1, s2)"."""
    return f"view {view.number} ({named(view.primary)}, {named(view.backup)})"


def named(server: Incarnation | None) -> str:
    """Format a server's name with its restart count, if any. Return "-" for None."""
    if server is None:
        return "-"
    return server.node if server.epoch == 0 else f"{server.node} restarted {server.epoch}×"
