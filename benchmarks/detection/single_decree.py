"""Single-decree Paxos with competing proposers, as a system for `splitbrain explore`.

    splitbrain explore benchmarks.detection.single_decree:system --operations 2 --timers 1 --duplicates any

Client c0 proposes a value at s1, c1 at s2, and so on. Each must be answered with the one value that was chosen.
"""

from functools import partial
from itertools import count
from random import Random

import splitbrain as sb
from splitbrain.systems.paxos.agreement import Agreement
from splitbrain.systems.replicated import Data


class Value(sb.Message):
    """A client's proposal, or the chosen value."""

    value: Data


class Peer(Agreement):
    """Proposer, acceptor and learner of instance 0."""

    client = ""

    def on_Value(self, ctx: sb.Context, src: str, msg: Value) -> None:
        self.client = src
        self.begin(ctx, 0, msg.value)
        if 0 in self.decided:
            ctx.send(src, Value(self.decided[0]))

    def learn(self, ctx: sb.Context, instance: int, value: Data) -> None:
        super().learn(ctx, instance, value)
        if self.client:
            ctx.send(self.client, Value(value))


class IgnoresVotes(Peer):
    """Proposes its own value, although another one may have been chosen."""

    def count_promise(self, ctx: sb.Context, instance: int, src: str, vote: object) -> None:
        super().count_promise(ctx, instance, src, None)


class Client(sb.ClientNode):
    """Proposes at its own peer."""

    op: sb.Invocation | None = None

    def on_invoke(self, ctx: sb.Context, op: sb.Invocation) -> None:
        self.op = op
        ctx.send(f"s{int(ctx.id[1:]) + 1}", Value(str(op.input)))

    def on_Value(self, ctx: sb.Context, src: str, msg: Value) -> None:
        if self.op is not None:
            ctx.complete(self.op, "ok", str(msg.value))
            self.op = None


def deploy(servers: int, bug: str | None) -> sb.Deployment:
    """The peers s1, s2, and so on."""
    names = tuple(f"s{number}" for number in range(1, servers + 1))
    peer = partial(IgnoresVotes if bug else Peer, names)
    return sb.Deployment(dict.fromkeys(names, peer), dict.fromkeys(names, "peer"), Client)


def calls(test: sb.Test, random: Random) -> sb.Calls:
    """Proposals of different values."""
    numbers = count(1)
    return sb.Calls(sb.Repeat(lambda: sb.Request("propose", input=f"v{next(numbers)}")), probes=())


consensus = sb.Model("consensus", {"propose"}, None, lambda chosen, op: ((chosen or op.input, chosen or op.input),))
workload = sb.Workload("propose", "proposals for one decision", calls, (sb.linearizable(consensus),))
system = sb.System(
    name="single_decree",
    summary="one instance of Paxos",
    deploy=deploy,
    fault_model=sb.FaultModel({"peer": sb.Tolerance(kill=3)}, liveness=None, note="Disks must survive."),
    workloads=(f"{__name__}:workload",),
    bugs={"ignores-votes": sb.Bug("ignores-votes", "Two values are chosen.")},
    defaults={"clients": 2},
)
