"""Your solution. HANDOUT.md describes the task."""

from given import Reply, Request
from splitbrain import ClientNode, Context, Invocation, Node


class Server(Node):
    def __init__(self, peers: tuple[str, ...]) -> None:
        self.peers = peers

    def start(self, ctx: Context) -> None:
        """Load the state from ctx.storage, and set the first timers."""

    def role(self) -> str:
        return "follower"

    def probe(self) -> dict[str, object]:
        return {"term": 0, "vote": None, "last": 0, "commit": 0, "commit_term": 0}

    def on_Request(self, ctx: Context, src: str, msg: Request) -> None:
        raise NotImplementedError("put the operation into the log")


class Client(ClientNode):
    def __init__(self, servers: tuple[str, ...]) -> None:
        self.servers = servers
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise NotImplementedError("send the request, and set the timer retry")

    def on_timer_retry(self, ctx: Context) -> None:
        raise NotImplementedError("send the request again")

    def on_Reply(self, ctx: Context, src: str, msg: Reply) -> None:
        raise NotImplementedError("complete the operation if this is its reply")
