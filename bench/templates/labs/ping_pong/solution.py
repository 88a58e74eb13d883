"""Your solution. HANDOUT.md describes the task."""

from given import Ping, Pong
from splitbrain import ClientNode, Context, Invocation, Node


class Server(Node):
    def on_Ping(self, ctx: Context, src: str, msg: Ping) -> None:
        raise NotImplementedError("reply with a Pong")


class Client(ClientNode):
    def __init__(self, servers: tuple[str, ...]) -> None:
        self.servers = servers
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise NotImplementedError("send the request, and set the timer retry")

    def on_timer_retry(self, ctx: Context) -> None:
        raise NotImplementedError("send the request again")

    def on_Pong(self, ctx: Context, src: str, msg: Pong) -> None:
        raise NotImplementedError("complete the operation if this is its reply")
