"""Your solution. HANDOUT.md describes the task."""

from given import NO_VIEW, GetView, Ping, ViewReply
from splitbrain import ClientNode, Context, Invocation, Node


class ViewService(Node):
    def __init__(self) -> None:
        self.view = NO_VIEW

    def on_Ping(self, ctx: Context, src: str, msg: Ping) -> None:
        raise NotImplementedError("change the view if necessary, and reply")

    def on_GetView(self, ctx: Context, src: str, msg: GetView) -> None:
        raise NotImplementedError("reply with the view")


class Server(Node):
    def __init__(self) -> None:
        self.view = NO_VIEW

    def start(self, ctx: Context) -> None:
        """Start pinging the view service."""

    def role(self) -> str:
        return "idle"

    def on_ViewReply(self, ctx: Context, src: str, msg: ViewReply) -> None:
        raise NotImplementedError("go by the view if it is newer")


class Client(ClientNode):
    def __init__(self) -> None:
        self.op: Invocation | None = None

    def on_invoke(self, ctx: Context, op: Invocation) -> None:
        raise NotImplementedError("send the request, and set the timer retry")

    def on_timer_retry(self, ctx: Context) -> None:
        raise NotImplementedError("send the request again")

    def on_ViewReply(self, ctx: Context, src: str, msg: ViewReply) -> None:
        raise NotImplementedError("remember the view if it is newer")
