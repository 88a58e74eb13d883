"""Planted bugs: each is a small change to a correct node, and the bench must find it."""

from splitbrain.histories.event import Invocation

from ..node import Context
from ..system import Bug
from .nodes import Client, Ping, Pong, Server


class AnyPong(Client):
    """Accepts any pong as the response to its pending ping."""

    def answers(self, pong: Pong, op: Invocation) -> bool:
        return True


class PreviousPing(Server):
    """Responds with the previous ping's number."""

    def __init__(self) -> None:
        self.previous = 0

    def on_Ping(self, ctx: Context, src: str, msg: Ping) -> None:
        ctx.send(src, Pong(request=msg.request, number=self.previous))
        self.previous = msg.number


ANY_PONG = Bug(
    name="any-pong",
    breaks="Responses are not matched to requests, so a late or duplicated response completes the next ping.",
)
PREVIOUS_PING = Bug(
    name="previous-ping",
    breaks="A server keeps state between requests and responds with the previous ping's number.",
)
