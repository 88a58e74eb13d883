"""Carries out operations on a server of RabbitMQ."""

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, closed_on_error
from ..drivers import is_strict
from .channel import Channel

PORT = 5672
QUEUE = "splitbrain"


class Client:
    """A connection to a node. What it takes out of the queue is taken when it says so, and put back if it never does.

    So a dequeue that got nothing has certainly taken nothing.
    """

    def __init__(self, site: Site) -> None:
        self._site = site
        self.answered_by = site.name
        self._queue = site.prefix or QUEUE
        self._confirms = site.options.get("confirms") != "off"
        self._channel: Channel | None = None
        self._open()

    def close(self) -> None:
        channel, self._channel = self._channel, None
        if channel is not None:
            channel.close()

    def invoke(self, op: Invocation) -> Value:
        match op.f, op.input:
            case "enqueue", int() as element:
                self._open().publish(self._queue, str(element).encode())
                return None
            case "dequeue", None:
                taken = self._take(1)
                return taken[0] if taken else None
            case "drain", None:
                return self._take(None)
            case _:
                raise Refused(f"RabbitMQ is not asked to {op.f}")

    def _take(self, most: int | None) -> tuple[int, ...]:
        """Take so many elements at most, or all (None)."""
        taken: list[int] = []
        try:
            opened = self._open()
            while most is None or len(taken) < most:
                message = opened.get(self._queue)
                if message is None:
                    break
                tag, body = message
                taken.append(int(body))
        except OSError as error:
            self.close()
            raise Refused(f"nothing taken: {error}") from None
        if taken:
            try:
                opened.acknowledge(tag)
            except OSError:
                self.close()  # the elements will be handed out once more
        return tuple(taken)

    def _open(self) -> Channel:
        """The channel, made anew after it was closed."""
        if self._channel is None:
            opened = Channel(self._site, strict=is_strict(self._site))
            if self._confirms:
                with closed_on_error(opened):
                    opened.confirm()
            self._channel = opened
        return self._channel
