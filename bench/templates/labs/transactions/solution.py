"""Your solution. HANDOUT.md describes the task."""

from splitbrain import ClientNode, Context, Invocation, Node


class Master(Node):
    def __init__(
        self, peers: tuple[str, ...], groups: dict[str, tuple[str, ...]]
    ) -> None:
        self.peers = peers
        self.groups = groups

    def start(self, ctx: Context) -> None:
        """Load the state from ctx.storage, and set the first timers."""

    def role(self) -> str:
        return "follower"


class Server(Node):
    def __init__(
        self, group: str, peers: tuple[str, ...], masters: tuple[str, ...]
    ) -> None:
        self.group = group
        self.peers = peers
        self.masters = masters

    def start(self, ctx: Context) -> None:
        """Load the state from ctx.storage, and set the first timers."""

    def role(self) -> str:
        return "follower"


class Client(ClientNode):
    def __init__(
        self, masters: tuple[str, ...], groups: dict[str, tuple[str, ...]]
    ) -> None:
        self.masters = masters
        self.groups = groups
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise NotImplementedError("send the request, and set the timer retry")

    def on_timer_retry(self, ctx: Context) -> None:
        raise NotImplementedError("send the request again")
