"""The process between the nodes (helper_process.py), as the bench sees it."""

import os
import pickle
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Sequence
from typing import Any

from splitbrain.errors import UsageError, WorldError

from ..launch import PATIENCE, search_path
from .channel import LARGEST


class Between:
    """The process of a network called `name`. `ready` is what it said when it was.

    `way` is the beginning of its command, `module` what it runs, `own` is told its number. Raises UsageError if it
    cannot make the network, and WorldError if it ends.
    """

    def __init__(
        self, name: str, way: Sequence[str], module: str, own: Callable[[int], None], *arguments: object
    ) -> None:
        self._name = name
        self._lock = threading.Lock()  # interceptors ask from their own threads
        self._control, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._control.settimeout(PATIENCE)
        with its:
            self.process = subprocess.Popen(
                [*way, sys.executable, "-m", module, str(its.fileno())],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[its.fileno()],
                process_group=0,
                env={**os.environ, "PYTHONPATH": search_path()},
            )
        own(self.process.pid)
        try:
            verdict, self.ready = self.ask(os.getpid(), *arguments)
            if verdict != "ready":
                raise UsageError(f"--network {name} is unavailable: {self.ready}: use --network loopback")
        except BaseException:
            self.close()
            raise

    def ask(self, *command: Any) -> Any:
        """Have it carry out a command, and wait for the answer."""
        try:
            with self._lock:
                self._control.send(pickle.dumps(command))
                data = self._control.recv(LARGEST)
        except OSError:
            data = b""
        if not data:
            raise self._ended()
        return pickle.loads(data)

    def new_socket(self, node: str, kind: int = socket.SOCK_STREAM) -> socket.socket:
        """A socket where a node is, for TCP or for UDP."""
        try:
            with self._lock:
                self._control.send(pickle.dumps(("new_socket", node, kind)))
                _, numbers, _, _ = socket.recv_fds(self._control, LARGEST, 1)
        except OSError:
            numbers = []
        if not numbers:
            raise self._ended()
        os.set_inheritable(numbers[0], False)
        return socket.socket(fileno=numbers[0])

    def close(self) -> None:
        """End it, and wait until it has."""
        self.process.kill()
        self.process.wait()
        self._control.close()

    def _ended(self) -> WorldError:
        return WorldError(f"the network helper process (--network {self._name}) exited or is not responding")
