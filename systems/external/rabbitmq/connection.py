"""Carries out operations on a server of RabbitMQ."""

from ....histories.event import Invocation
from ....histories.operation import Value
from ...database import Refused, Site, Unknown
from .wire import Channel, Closed

PORT = 5672
QUEUE = "splitbrain"
EARLIER = 0.8
"""A client gives up after this part of the time of an operation: before the bench does, to say what it knows."""


def opened(site: Site) -> Channel:
    """A channel to the node. Raises OSError if there is none."""
    user, password = site.settings.get("user", "guest"), site.settings.get("password", "guest")
    try:
        return Channel(site.connect(PORT), EARLIER * site.timeout, user, password, site.settings.get("database", "/"))
    except Closed as error:
        raise ConnectionAbortedError(str(error)) from None


class Client:
    """A connection to a node. What it takes out of the queue is taken when it says so, and put back if it never does.

    So a dequeue that got nothing has certainly taken nothing.
    """

    def __init__(self, site: Site) -> None:
        self._site = site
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
                self._enqueue(element)
                return None
            case "dequeue", None:
                taken = self._take(1)
                return taken[0] if taken else None
            case "drain", None:
                return self._take(None)
            case _:
                raise Refused(f"RabbitMQ is not asked to {op.f}")

    def _enqueue(self, element: int) -> None:
        channel = self._open()
        try:
            channel.publish(self._queue, str(element).encode())
            if self._confirms and not channel.confirmed():
                raise Unknown("not confirmed")
        except Closed as error:
            raise Unknown(str(error)) from None

    def _take(self, most: int | None) -> tuple[int, ...]:
        """Take so many elements at most, or all (None)."""
        taken: list[int] = []
        try:
            channel = self._open()
            while most is None or len(taken) < most:
                message = channel.get(self._queue)
                if message is None:
                    break
                tag, body = message
                taken.append(int(body))
        except (Closed, OSError) as error:
            self.close()
            raise Refused(f"nothing taken: {error}") from None
        if taken:
            try:
                channel.acknowledge(tag)
            except OSError:
                self.close()  # the elements will be handed out once more
        return tuple(taken)

    def _open(self) -> Channel:
        """The channel, made anew after it was closed."""
        if self._channel is None:
            channel = opened(self._site)
            try:
                if self._confirms:
                    channel.confirm()
            except (Closed, OSError) as error:
                channel.close()
                raise ConnectionAbortedError(str(error)) from None
            self._channel = channel
        return self._channel
