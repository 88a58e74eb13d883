"""A correct variant modeled on etcd: each client uses its own member, which forwards reads to the leader."""

from collections.abc import Sequence

from splitbrain.histories.event import Invocation

from ..key_value import LOG, Command, KeyValueClient
from ..node import Context, Message
from ..replicated import Data
from .messages import HEARTBEAT
from .reads import Read
from .replica import RaftReplica
from .server import READS, Server

REPEATS = 4


class ReadIndex(Message):
    """A read that a follower forwards. If the client retries it, it may come from several followers."""

    command: Command


class ReadQueue(RaftReplica):
    """Confirms reads as a queue: the confirmation of one read also holds for all reads before it."""

    ticked = 0

    def read(self, ctx: Context, request: Data) -> bool:
        if self.state == "leader":
            self.asked = self.confirming()
            self.reads.append(Read(self.context(request), self.sufficient(), request))
            self.replicate(ctx)
            self.serve(ctx)
        return self.state == "leader"

    def context(self, request: Data) -> int:
        """Return the first message number that can confirm the read. It must be sent after all queued reads arrived."""
        return self.asked

    def confirmed(self) -> int:
        answered = super().confirmed()
        last = max((index for index, read in enumerate(self.reads) if read.asked <= answered), default=-1)
        return max((self.reads[index].asked for index in range(last + 1)), default=answered)

    def on_timer_heartbeat(self, ctx: Context) -> None:
        """Count a follower's silence in heartbeats, so that the leader's own pause is not part of it."""
        missed = ctx.now - self.ticked - HEARTBEAT
        for follower in self.followers.values():
            follower.heard = min(ctx.now, follower.heard + missed)
        self.ticked = ctx.now
        super().on_timer_heartbeat(ctx)


class Forwarder(Server):
    """Forwards reads to the leader, which responds directly to the client."""

    def __init__(self, peers: Sequence[str], replica: type[ReadQueue] = ReadQueue) -> None:
        super().__init__(peers, replica)

    def agree(self, ctx: Context, command: Command) -> bool:
        leader = self.replica.leader
        if command[2] not in READS or leader is None or leader == ctx.id:
            return super().agree(ctx, command)
        ctx.send(leader, ReadIndex(command))
        return True

    def on_ReadIndex(self, ctx: Context, src: str, msg: ReadIndex) -> None:
        self.replica.read(ctx.sub(LOG), msg.command)


class MemberClient(KeyValueClient):
    """Begins each operation at its own member, and retries a read there REPEATS times before it tries another one."""

    repeats = 0

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        self.server = self.servers[int(ctx.id.removeprefix("c")) % len(self.servers)]
        self.repeats = REPEATS if op.f in READS else 0
        super().on_invoke(ctx, op)

    def on_timer_retry(self, ctx: Context) -> None:
        self.repeats -= 1
        if self.repeats < 0:
            super().on_timer_retry(ctx)
        else:
            self.ask(ctx)
