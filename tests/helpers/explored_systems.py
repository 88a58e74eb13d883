"""Small systems for single features of the search. All serve the workload ping."""

from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any

import splitbrain as sb


class Number(sb.Message):
    value: int


class Client(sb.ClientNode):
    """Sends 0 and then the number."""

    def on_invoke(self, ctx: sb.Context, op: sb.Invocation) -> None:
        assert isinstance(op.input, int)
        self.op = op
        ctx.send("s1", Number(0))
        ctx.send("s1", Number(op.input))

    def on_Number(self, ctx: sb.Context, src: str, msg: Number) -> None:
        ctx.complete(self.op, "ok", msg.value)


class Server(sb.Node):
    """Answers with every second message, which is right if links keep their order and lose nothing."""

    def __init__(self) -> None:
        self.seen: defaultdict[str, int] = defaultdict(lambda: 0)

    def on_Number(self, ctx: sb.Context, src: str, msg: Number) -> None:
        self.seen[src] += 1
        if self.seen[src] % 2 == 0:
            self.answer(ctx, src, msg)

    def answer(self, ctx: sb.Context, src: str, msg: Number) -> None:
        ctx.send(src, msg)


class Unlucky(Server):
    def answer(self, ctx: sb.Context, src: str, msg: Number) -> None:
        ctx.send(src, Number(msg.value // (ctx.random.randint(1, 3) != 2)))


class Late(Server):
    def answer(self, ctx: sb.Context, src: str, msg: Number) -> None:
        ctx.send(src, Number(-1) if ctx.now else msg)


class Nonces(Server):
    last = -1

    def answer(self, ctx: sb.Context, src: str, msg: Number) -> None:
        before, self.last = self.last, ctx.random.getrandbits(60)
        ctx.send(src, Number(-1) if before == self.last else msg)


def declared(server: Callable[[], sb.Node], **links: Any) -> sb.System:
    deployment = sb.Deployment({"s1": server}, {"s1": "server"}, Client)
    model = sb.FaultModel({"server": sb.Tolerance()}, None, "", **links)
    return sb.System("small", "", lambda servers, bug: deployment, model, ("ping",), servers=1)


def contacted(nodes: Mapping[str, Server]) -> bool:
    return bool(nodes["s1"].seen)


unordered, lossy = declared(Server), declared(Server, fifo=True)
ordered, unlucky, late, nonces = (declared(each, fifo=True, reliable=True) for each in (Server, Unlucky, Late, Nonces))
