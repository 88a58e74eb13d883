"""A channel to RabbitMQ through pika, which neither retries requests nor reconnects."""

from collections import deque
from typing import Any, Final

import pika
from pika.exceptions import AMQPError, ChannelClosedByBroker
from pika.spec import Basic

from ...database import Site, Unknown, closed_on_error
from ..drivers import DRIVER_TIMEOUT_FRACTION, error_summary, os_errors

HEARTBEAT_SECONDS: Final = 2
"""The heartbeat interval in seconds. After two silent intervals, the server drops the connection and requeues its
unacknowledged messages. With the default of 60 s the final read could miss them, so `driver=defaults` uses this too.
"""
PERSISTENT_DELIVERY_MODE: Final = 2


class Closed(ConnectionAbortedError):  # noqa: N818
    """The server closed the channel. `code` is the reply code (404: there is no such queue)."""

    code = 0


class Channel:
    """A connection with a single channel. Requests have a timeout only if it is `strict`.

    Methods raise Closed, or another OSError for a broken connection or a timeout. The class runs pika's event loop
    while it waits, because `BlockingConnection` has no timeouts and `Connection` leaves its descriptors open.
    """

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        self._timeout = DRIVER_TIMEOUT_FRACTION * site.timeout if strict else None
        self._news: deque[Any] = deque()
        """Responses and errors. pika's callbacks add them with `_tell`, and `_next` waits for one."""
        self._confirms = False
        self._connection: Any = pika.SelectConnection(
            _parameters(site, self._timeout),
            on_open_callback=self._tell,
            on_open_error_callback=self._end,
            on_close_callback=self._end,
        )
        self._loop = self._connection.ioloop
        self._loop.activate_poller()
        with closed_on_error(self), os_errors(AMQPError):
            self._next(None)  # pika has a timeout for this step
            self._connection.channel(on_open_callback=self._tell)
            self._channel = self._next(self._timeout)
            self._channel.add_on_close_callback(self._end)
            self._channel.add_on_return_callback(lambda _, returned, *__: self._tell(returned))
            self._channel.add_callback(lambda _: self._tell(None), [Basic.GetEmpty], one_shot=False)

    def close(self) -> None:
        """Close the connection immediately. pika's public `close` would wait for the server."""
        loop, self._loop = self._loop, None
        if loop is not None:
            if self._connection.is_open:
                self._connection._terminate_stream(ConnectionAbortedError("closed"))
                while not self._connection.is_closed:
                    _run_loop_once(loop)
            loop.close()

    def ask(self, request: str, *arguments: object, **named: object) -> Any:
        """Call the pika channel method named `request`, and return the server's response."""
        with os_errors(AMQPError):
            getattr(self._channel, request)(*arguments, **named, callback=self._tell)
        return self._next(self._timeout)

    def confirm(self) -> None:
        """Enable publisher confirms."""
        self.ask("confirm_delivery", lambda frame: self._tell(frame.method))
        self._confirms = True

    def publish(self, queue: str, body: bytes) -> None:
        """Send a persistent message. With confirms, raise Unknown unless the queue accepted it."""
        self._send(
            "basic_publish",
            "",  # The default exchange, which routes by queue name.
            queue,
            body,
            pika.BasicProperties(delivery_mode=PERSISTENT_DELIVERY_MODE),
            mandatory=True,  # The server returns a message that reaches no queue, instead of dropping it.
        )
        if self._confirms and not isinstance(self._next(self._timeout), Basic.Ack):
            raise Unknown("not confirmed")  # This includes a returned message, although an ack follows it.

    def get(self, queue: str) -> tuple[int, bytes] | None:
        """Return the next message's tag and body, or None if the queue is empty. The caller must acknowledge it."""
        with os_errors(AMQPError):
            self._channel.basic_get(queue, lambda _, method, __, body: self._tell((method.delivery_tag, body)))
        while isinstance(response := self._next(self._timeout), Basic.Return):
            pass  # Skip returned messages that were published without confirms.
        return response  # type: ignore[no-any-return]

    def acknowledge(self, tag: int) -> None:
        """Acknowledge all messages up to this one. The server sends no response."""
        self._send("basic_ack", tag, multiple=True)

    def _send(self, request: str, *arguments: object, **named: object) -> None:
        with os_errors(AMQPError):
            getattr(self._channel, request)(*arguments, **named)
        self._loop.call_later(0, lambda: None)  # Make the next poll write without blocking.
        _run_loop_once(self._loop)

    def _tell(self, event: object) -> None:
        self._news.append(event)

    def _end(self, _: object, reason: BaseException) -> None:
        self._tell(_os_error(reason))

    def _next(self, timeout: float | None) -> Any:
        timer = timeout and self._loop.call_later(timeout, lambda: self._tell(TimeoutError("timed out")))
        while not self._news:
            _run_loop_once(self._loop)
        if timer:
            self._loop.remove_timeout(timer)
        if isinstance(self._news[0], OSError):
            raise self._news[0]  # The error stays queued, so that the next request cannot read a late response.
        return self._news.popleft()


def _run_loop_once(loop: Any) -> None:
    loop.poll()
    loop.process_timeouts()


def _os_error(error: Any) -> OSError:
    """Convert a pika error to OSError. pika nests connection errors: all attempts, one attempt, and its phase."""
    if isinstance(error, ChannelClosedByBroker):
        closed = Closed(f"{error.reply_code} {error.reply_text}")
        closed.code = error.reply_code
        return closed
    for inner in (getattr(error, "exception", None), *getattr(error, "exceptions", ()), *error.args):
        if isinstance(inner, Exception):
            return _os_error(inner)
    return error if isinstance(error, OSError) else ConnectionAbortedError(error_summary(error))


def _parameters(site: Site, timeout: float | None) -> pika.ConnectionParameters:
    settings = site.settings
    timeouts: Any = {"socket_timeout": timeout, "stack_timeout": timeout} if timeout else {}
    return pika.ConnectionParameters(
        site.address,
        site.port,
        settings.get("database", "/"),
        pika.PlainCredentials(settings.get("user", "guest"), settings.get("password", "guest")),
        ssl_options=pika.SSLOptions(site.tls, site.address) if site.tls else None,
        heartbeat=HEARTBEAT_SECONDS,
        **timeouts,
    )
