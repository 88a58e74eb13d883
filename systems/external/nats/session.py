"""A blocking connection to NATS through nats-py. The driver's event loop runs in a separate thread.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

import asyncio
import json
import threading
from collections.abc import Coroutine
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import suppress
from typing import Any, Final

from nats.aio.client import Client as Driver
from nats.errors import Error, NoRespondersError
from nats.js.errors import APIError, KeyWrongLastSequenceError, NoStreamResponseError

from ...database import Refused, Site, Unknown, closed_on_error
from ..drivers import DRIVER_TIMEOUT_FRACTION, error_summary, os_errors

DEFINITE_ERRORS: Final = (KeyWrongLastSequenceError, NoStreamResponseError, NoRespondersError)
"""The errors that mean a write had no effect. Either no server received it, or the leader did not propose it, because
its condition failed or another write to the subject was in progress. JetStream gives no such guarantee for other
errors. A deposed leader can reject a write that the new leader applies. That is a server bug, and runs report it.

Source: nats-server's `checkMsgHeadersPreClusteredProposal`, and nats-py's js/kv.py and js/client.py.
"""


class Session:
    """A session with one server. Raises OSError if it cannot connect.

    Unless the session is `strict`, the driver fails over to another server. It buffers the messages published in the
    meantime and sends them after reconnecting, even if their requests have timed out.
    """

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        self.reconnects = False
        # A reconnecting driver must time out before the operation does, or the runner would close it.
        self.timeout = site.timeout if strict else DRIVER_TIMEOUT_FRACTION * site.timeout
        self.driver = Driver()
        self.streams = self.driver.jetstream(timeout=self.timeout)
        self._closed: Future[None] = Future()
        self._connected = False
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._serve, daemon=True).start()
        with closed_on_error(self), os_errors(Error):
            asyncio.run_coroutine_threadsafe(self._connect(site, strict), self._loop).result()
        self.reconnects = not strict  # Tells the runner to keep this client after an error.

    @property
    def info(self) -> dict[str, Any]:
        """The server's INFO message, which nats-py does not expose."""
        return self.driver._server_info

    def close(self) -> None:
        with suppress(RuntimeError):  # the loop is closed already
            self._loop.call_soon_threadsafe(self._end)

    def run[T](self, request: Coroutine[Any, Any, T]) -> T:
        """Run a request and return its result. Raise Refused or Unknown, immediately if the connection closes."""
        future: Future[Any] = Future()  # Stays pending if the session is already closed.
        if self._closed.done():
            request.close()
        else:
            future = asyncio.run_coroutine_threadsafe(request, self._loop)
            wait((future, self._closed), return_when=FIRST_COMPLETED)
        if not future.done() or future.cancelled():
            self.reconnects = False  # the driver has given up
            raise Unknown("the connection has ended")
        try:
            result: T = future.result()
        except Error as error:
            has_no_responders = isinstance(error.__context__, NoRespondersError)
            raise (Refused if has_no_responders or isinstance(error, DEFINITE_ERRORS) else Unknown)(
                error_summary(error)
            ) from None
        return result

    async def api(self, method: str, body: dict[str, Any]) -> dict[str, Any]:
        """Call the JetStream API directly, for parameters that the driver does not support."""
        message = await self.driver.request(f"$JS.API.{method}", json.dumps(body).encode(), self.timeout)
        response: dict[str, Any] = json.loads(message.data)
        if "error" in response:
            APIError.from_error(response["error"])  # it raises the error
        return response

    async def stream_info(self, stream: str, body: dict[str, Any]) -> dict[str, Any]:
        """Return the leader's stream info. Raise Refused if a leaderless replica responds with its stale state."""
        response = await self.api(f"STREAM.INFO.{stream}", body)
        if "cluster" in response and not response["cluster"].get("leader"):
            raise Refused("the stream has no leader")
        return response

    async def _connect(self, site: Site, strict: bool) -> None:
        async def failed(error: Exception) -> None:
            """Without this callback, the driver logs each error and retries its first connection for two minutes."""
            if not self._connected:
                raise error

        async def closed() -> None:
            self._end()

        password = site.settings.get("password")
        options: Any = {"token": password}
        if "user" in site.settings:
            options = {"user": site.settings["user"], "password": password}
        if strict:
            options |= {"allow_reconnect": False, "connect_timeout": site.timeout}
        await self.driver.connect(f"nats://{site.endpoint}", failed, closed_cb=closed, tls=site.tls, **options)
        self._connected = True

    def _end(self) -> None:
        if not self._closed.done():
            self._closed.set_result(None)

    def _serve(self) -> None:
        """Run the loop until the session ends. The runner then cancels the driver's tasks, and closes the loop."""

        async def live() -> None:
            await asyncio.wrap_future(self._closed)
            with suppress(Error, OSError):
                await asyncio.wait_for(self.driver.close(), self.timeout)

        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(live())
