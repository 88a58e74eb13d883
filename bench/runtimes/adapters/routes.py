"""Redirects the connections of workers, for example to proxies or tunnels.

A *worker* is a process that runs the adapter's code for a client or a server. An `Interceptor` catches its `connect`
system calls, so this works with any client library.
"""

from collections.abc import Callable
from pathlib import Path

from ..processes.clients.worker import WorkerLocation
from ..processes.shims.interceptor import Interceptor


class Routes:
    """Has an interceptor for each node, with its socket in `workspace`."""

    def __init__(self, workspace: Path) -> None:
        self._workspace = workspace
        self._interceptors: dict[str, Interceptor] = {}

    def worker_location(self, node: str, route: Callable[[tuple[str, int]], tuple[str, int]]) -> WorkerLocation:
        """Return the location of the node's workers. `route` maps a requested (address, port) to the actual one."""
        if node not in self._interceptors:
            self._interceptors[node] = Interceptor(self._workspace / f"{node}.connects", route=route)
        return WorkerLocation(interceptor=self._interceptors[node].path)

    def close(self) -> None:
        for interceptor in self._interceptors.values():
            interceptor.close()
