"""Reaches containers whose addresses this machine cannot reach: through a helper container in their network."""

import os
import socket
import subprocess
import threading
from contextlib import suppress
from pathlib import Path

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import Address
from splitbrain.systems.running.engine import Engine

from . import relay
from .helper_image import PYTHON_OPTIONS, helper_image


class Tunnel:
    """Connections go through the input and output of `docker run`, so the helper publishes no port.

    The helper ends with its input, however this process ends. Raises UsageError if it cannot be started.
    """

    def __init__(self, engine: Engine, network: str) -> None:
        options = ("--rm", "--interactive", "--log-driver=none", "--cap-drop=ALL", f"--network={network}")
        program = ("--entrypoint=python3", helper_image(engine, with_nft=False), *PYTHON_OPTIONS)
        command = (*engine.command, "run", *options, *program, "-c", Path(relay.__file__).read_text("utf-8"))
        source, helper_stdout = os.pipe()
        helper_stdin, sink = os.pipe()
        self._process = subprocess.Popen(
            command,
            stdin=helper_stdin,
            stdout=helper_stdout,
            stderr=subprocess.PIPE,
            env=engine.environment,
            start_new_session=True,
        )
        os.close(helper_stdin)
        os.close(helper_stdout)
        is_ready = bool(os.read(source, relay.HEADER.size))
        self._relay = relay.Relay(source, sink)
        self._targets: dict[object, Address] = {}
        self._listeners: dict[object, socket.socket] = {}
        threading.Thread(target=self._relay.run, daemon=True).start()
        if not is_ready:
            message = " ".join(self._process.communicate()[1].decode(errors="replace").split())
            raise UsageError(f"a helper container in the network {network} cannot be started: {message[-300:]}")

    def local_address(self, key: object, target: Address) -> Address:
        """Return a local address that forwards to `target` from now on. The same key always gets the same address."""
        self._targets[key] = target
        if key not in self._listeners:
            self._listeners[key] = socket.create_server(("127.0.0.1", 0))
            threading.Thread(target=self._accept, args=(key,), daemon=True).start()
        return Address(*self._listeners[key].getsockname())

    def close(self) -> None:
        for listener in self._listeners.values():
            with listener, suppress(OSError):
                listener.shutdown(socket.SHUT_RDWR)
        self._relay.close()
        self._process.communicate()

    def _accept(self, key: object) -> None:
        with suppress(OSError):  # The listener is closed.
            while True:
                end, _ = self._listeners[key].accept()
                self._relay.forward(end, self._targets[key].host, self._targets[key].port)
