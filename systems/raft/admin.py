"""The administrator, which adds and removes servers, and transfers the leadership."""

from collections.abc import Mapping
from random import Random

import msgspec

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ..key_value import KeyValueClient, Reply, Request, scalar
from ..node import Context, Node
from .server import FEWEST, REJECTED, Server


class Administrator(KeyValueClient):
    """Asks for `join`, `leave` and `transfer`, whose input is the name of a server.

    It is started anew when an operation takes too long, which may take effect later, or while it asks for the next.
    """

    count = 0
    """How many operations it has begun since it was started."""

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.count += 1
        self.op, self.request = op, Request((ctx.epoch << 32) + self.count, op.f, None, scalar(op.input))
        self.ask(ctx)

    def on_Reply(self, ctx: Context, src: str, msg: Reply) -> None:
        if msg.output != REJECTED:
            super().on_Reply(ctx, src, msg)
        elif self.op is not None and self.request is not None and msg.number == self.request.number:
            ctx.complete(self.op, "fail", error=f"the group needs at least {FEWEST} members")
            ctx.cancel_timer("retry")
            self.op = self.request = None


class Opinion(msgspec.Struct, frozen=True):
    """What a server thinks: whether it leads, in which term, and who the members of the group are."""

    leads: bool
    term: int
    members: tuple[str, ...]


def opinion(node: Node) -> Opinion:
    """What must be known of a server to draw what the operations are given."""
    assert isinstance(node, Server)
    replica = node.replica
    return Opinion(replica.state == "leader", replica.term, tuple(replica.log.members))


def members(nodes: Mapping[str, Opinion]) -> tuple[str, ...]:
    """The members of the group, as the leader of the latest term sees it; nobody if there is none."""
    leaders = [server for server in nodes.values() if server.leads]
    return max(leaders, key=lambda server: server.term).members if leaders else ()


def joining(nodes: Mapping[str, Opinion], random: Random) -> Value:
    """A server that is up, and not a member."""
    present = members(nodes)
    outsiders = sorted(name for name in nodes if present and name not in present)
    return random.choice(outsiders) if outsiders else None


def leaving(nodes: Mapping[str, Opinion], random: Random) -> Value:
    """A member, unless the group would be too small without it."""
    present = members(nodes)
    return random.choice(sorted(present)) if len(present) > FEWEST else None


def succeeding(nodes: Mapping[str, Opinion], random: Random) -> Value:
    """A member that is to lead."""
    present = members(nodes)
    return random.choice(sorted(present)) if present else None


OPERATIONS = {"join": joining, "leave": leaving, "transfer": succeeding}
"""The administrative operations, with what draws their input."""
