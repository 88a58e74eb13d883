"""Connects to a Dask scheduler, and calls functions on its workers without blocking."""

import asyncio
import logging
import re
from collections.abc import Callable
from concurrent.futures import Future
from importlib import import_module
from typing import Any, Final

from splitbrain.errors import UsageError
from splitbrain.support.installation import install_command

CALL_TIMEOUT_SECONDS: Final = 10
ADDRESS: Final = re.compile(r"(?:(?:tcp|tls)://)?(?:\[[^]]+\]|[^/:\[\]]+):\d+")


def connect(address: str) -> Any:
    """Return a Dask client. Raises UsageError if no scheduler responds at the address."""
    if not ADDRESS.fullmatch(address):
        raise UsageError(f"--cluster must be an address such as tcp://scheduler:8786, not {address!r}")
    try:
        dask: Any = import_module("distributed")
    except ImportError:
        raise UsageError(f"--cluster needs Dask: {install_command('splitbrain[cluster]')}") from None
    for logger in ("distributed", "distributed.client"):
        logging.getLogger(logger).setLevel(logging.CRITICAL + 1)  # We report errors ourselves, in one line.
    try:
        if address.startswith("tls:") and dask.Security().get_connection_args("client")["ssl_context"] is None:
            raise UsageError(f"{address}: Dask has no TLS certificates: set distributed.comm.tls in its configuration")
        return dask.Client(address, timeout=CALL_TIMEOUT_SECONDS, set_as_default=False)
    except (OSError, ValueError) as error:
        raise UsageError(f"{address}: no Dask scheduler responds: {error}") from None


def start_call[T](client: Any, worker: str, function: Callable[..., T], *arguments: object) -> Future[T]:
    """Call a function on one worker, outside its task queue. `Client.run` would wait forever for a frozen worker."""

    async def call() -> T:
        results: dict[str, T] = await client.run(function, *arguments, workers=[worker], asynchronous=True)
        return results[worker]

    return asyncio.run_coroutine_threadsafe(call(), client.loop.asyncio_loop)
