"""Executes operations on a RabbitMQ node."""

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, closed_on_error
from ..drivers import is_strict
from ..stored_data import decoded
from .channel import Channel

PORT = 5672
QUEUE = "splitbrain"


class Client:
    """A connection to one node.

    The server removes a message only when the client acknowledges it, and requeues it otherwise. A dequeue that fails
    before the acknowledgement therefore has no effect.
    """

    def __init__(self, site: Site) -> None:
        self._site = site
        self.answered_by = site.name  # The server that reports name for each operation.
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
            case "drain", None:  # The final read, which empties the queue.
                return self._take(None)
            case _:
                raise Refused(f"RabbitMQ is not asked to {op.f}")

    def _take(self, limit: int | None) -> tuple[Value, ...]:
        """Dequeue up to `limit` elements, or all of them if it is None."""
        taken: list[Value] = []
        try:
            channel = self._open()
            while limit is None or len(taken) < limit:
                message = channel.get(self._queue)
                if message is None:
                    break
                tag, body = message
                taken.append(decoded(body))
        except OSError as error:
            self.close()
            raise Refused(f"nothing taken: {error}") from None
        if taken:
            try:
                channel.acknowledge(tag)  # The last tag also acknowledges all earlier messages.
            except OSError:
                self.close()  # The elements will be redelivered.
        return tuple(taken)

    def _open(self) -> Channel:
        """Return the channel, reconnecting if it was closed."""
        if self._channel is None:
            channel = Channel(self._site, strict=is_strict(self._site))
            if self._confirms:
                with closed_on_error(channel):
                    channel.confirm()
            self._channel = channel
        return self._channel
