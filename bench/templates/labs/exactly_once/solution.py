"""Your solution. HANDOUT.md describes the task."""

from given import Reply, Request
from splitbrain import ClientNode, Context, Invocation, Node


class Server(Node):
    def __init__(self) -> None:
        self.values: dict[str, str] = {}

    def start(self, ctx: Context) -> None:
        """Load the state from ctx.storage."""

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        raise NotImplementedError("execute the request once, and reply")


class Client(ClientNode):
    def __init__(self) -> None:
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise NotImplementedError("send the request, and set the timer retry")

    def on_timer_retry(self, ctx: Context) -> None:
        raise NotImplementedError("send the request again")

    def on_Reply(self, ctx: Context, src: str, msg: Reply) -> None:
        raise NotImplementedError("complete the operation if this is its reply")
