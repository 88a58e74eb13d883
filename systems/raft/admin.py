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
    """Requests `join`, `leave` and `transfer`, whose input is a server name.

    It is restarted when an operation times out. That operation may still take effect, even during the next one.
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
    """A server's own view of whether it leads, its term, and the membership."""

    leads: bool
    term: int
    members: tuple[str, ...]


def opinion(node: Node) -> Opinion:
    """Extract the part of a server's state that is needed to choose the inputs of administrative operations."""
    assert isinstance(node, Server)
    replica = node.replica
    return Opinion(replica.state == "leader", replica.term, tuple(replica.log.members))


def members(nodes: Mapping[str, Opinion]) -> tuple[str, ...]:
    """Return the members according to the leader with the highest term, or () if there is no leader."""
    leaders = [server for server in nodes.values() if server.leads]
    return max(leaders, key=lambda server: server.term).members if leaders else ()


def joining(nodes: Mapping[str, Opinion], random: Random) -> Value:
    """Choose a running server that is not a member, if there is one."""
    present = members(nodes)
    outsiders = sorted(name for name in nodes if present and name not in present)
    return random.choice(outsiders) if outsiders else None


def leaving(nodes: Mapping[str, Opinion], random: Random) -> Value:
    """Choose a member to remove, unless the group would become too small."""
    present = members(nodes)
    return random.choice(sorted(present)) if len(present) > FEWEST else None


def succeeding(nodes: Mapping[str, Opinion], random: Random) -> Value:
    """Choose a member to transfer the leadership to."""
    present = members(nodes)
    return random.choice(sorted(present)) if present else None


OPERATIONS = {"join": joining, "leave": leaving, "transfer": succeeding}
"""The function that chooses the input of each administrative operation."""
