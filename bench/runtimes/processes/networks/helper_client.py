"""Starts and controls the network helper process (helper_process.py)."""

import os
import pickle
import socket
import subprocess
import threading
from collections.abc import Callable, Sequence
from typing import Any

from splitbrain.errors import BenchError, UsageError
from splitbrain.support.module_path import PYTHON, child_variables

from ..launch import RESPONSE_TIMEOUT_SECONDS
from .channel import MAX_READ_BYTES


class NetworkHelper:
    """The helper process of the network `name`. `locations` holds the nodes' addresses or ports.

    `prefix` precedes its command, `module` is the module to run, and `own` is called with its pid. Raises UsageError if
    it cannot create the network, and BenchError if it exits.
    """

    def __init__(
        self, name: str, prefix: Sequence[str], module: str, own: Callable[[int], None], *arguments: object
    ) -> None:
        self._name = name
        self._lock = threading.Lock()  # interceptors ask from their own threads
        self._control, child_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._control.settimeout(RESPONSE_TIMEOUT_SECONDS)
        with child_end:
            self.process = subprocess.Popen(
                [*prefix, *PYTHON, "-m", module, str(child_end.fileno())],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[child_end.fileno()],
                process_group=0,
                env={**os.environ, **child_variables()},
            )

        own(self.process.pid)  # Registers the process for cleanup.
        try:
            # The first request creates the network. The reply is ("ready", locations) or ("failed", reason).
            status, self.locations = self.request(os.getpid(), *arguments)
            if status != "ready":
                raise UsageError(f"--network {name} is unavailable: {self.locations}: use --network loopback")
        except BaseException:
            self.close()
            raise

    def request(self, *command: Any) -> Any:
        """Send a command, and return its result."""
        try:
            with self._lock:
                self._control.send(pickle.dumps(command))
                data = self._control.recv(MAX_READ_BYTES)
        except OSError:
            data = b""
        if not data:
            raise self._exited_error()
        return pickle.loads(data)

    def new_socket(self, node: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """Create a TCP or UDP socket in a node's network."""
        try:
            with self._lock:
                self._control.send(pickle.dumps(("new_socket", node, kind)))
                _, descriptors, _, _ = socket.recv_fds(self._control, MAX_READ_BYTES, 1)
        except OSError:
            descriptors = []
        if not descriptors:
            raise self._exited_error()
        os.set_inheritable(descriptors[0], False)
        return socket.socket(fileno=descriptors[0])

    def close(self) -> None:
        """Kill the process, and wait for its exit."""
        self.process.kill()
        self.process.wait()
        self._control.close()

    def _exited_error(self) -> BenchError:
        return BenchError(f"the network helper process (--network {self._name}) exited or is not responding")
