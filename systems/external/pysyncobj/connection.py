"""Executes operations on a PySyncObj server."""

import json
import socket
from contextlib import closing, suppress

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.histories.value import to_value

from ...database import Refused, Site, Unknown

CLIENT_PORT = 7000
PEER_PORT = 7001


def query_local_state(site: Site, f: str, key: Value = None) -> Value:
    """Query the server's local state on a new connection."""
    with closing(Client(site)) as client:
        return client.ask(f, key, None, local=True)


class Client:
    """A connection to one server."""

    def __init__(self, site: Site) -> None:
        self._local = site.options.get("reads") == "local"
        self._socket = site.connect(CLIENT_PORT)
        self._file = self._socket.makefile("rw")

    def close(self) -> None:
        with suppress(OSError):  # already closed
            self._socket.shutdown(socket.SHUT_RDWR)
        self._file.close()
        self._socket.close()

    def invoke(self, op: Invocation) -> Value:
        return self.ask(op.f, op.key, op.input, local=self._local)

    def ask(self, f: str, key: Value, argument: Value, *, local: bool = False) -> Value:
        """Send a request and return its result. Raise Refused, Unknown or OSError if it fails."""
        # The server is program.py. With `local`, it serves a read from its own state, without Raft.
        print(json.dumps([f, key, argument, local]), file=self._file, flush=True)
        line = self._file.readline()
        if not line:
            raise Unknown("the connection has ended")
        outcome, output = json.loads(line)
        if outcome != "ok":
            raise (Refused if outcome == "fail" else Unknown)(str(output))
        return to_value(output)
