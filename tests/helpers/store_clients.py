"""The client of a declared store outside a run, with sockets that the test supplies."""

from pathlib import Path
from typing import Any

from splitbrain import Invocation, Refused, Site, Unknown, Value, store

ADDRESSES = {"n1": "127.0.0.1", "n2": "127.0.0.2", "n3": "127.0.0.3"}


def site_of(name: str = "n1", dial: Any = None, port: int = 7000, **more: Any) -> Site:
    given = {"addresses": ADDRESSES, "options": {}, "group_ports": {"server": port}} | more
    return Site(name, directory=Path("/my data", name), binaries={}, dial=dial, timeout=30.0, **given)


class Client:
    """A client of n1. Calling it returns the operation's output, or the class of its error."""

    def __init__(self, protocol: Any, dial: Any, port: int = 7000, **more: Any) -> None:
        self.connection = store("kvd", port=port, client=protocol, **more).database.connect(site_of("n1", dial, port))
        self.error = ""
        self._operations = 0

    def __call__(self, f: str, given: Value = None, key: str = "x") -> object:
        op = Invocation(operation=self._operations, process=0, f=f, key=key, input=given, time=0, node="c0")
        self._operations += 1
        try:
            return self.connection.invoke(op)
        except (Refused, Unknown) as error:
            self.error = str(error)
            return Refused if isinstance(error, Refused) else Unknown

    def close(self) -> None:
        self.connection.close()


class Servers:
    """Each server has a response for each request: bytes, or a list of packets. Servers without any are down."""

    def __init__(self, **responses: list[Any]) -> None:
        self.responses = responses
        self.asked: list[str] = []
        self.requests: list[bytes] = []
        self.connections = 0

    def __call__(self, address: str, port: int, timeout: float) -> Link:
        name = next(name for name, its in ADDRESSES.items() if its == address)
        if name not in self.responses:
            raise ConnectionRefusedError
        self.connections += 1
        return Link(self, name)


class Link:
    def __init__(self, servers: Servers, name: str) -> None:
        self.servers, self.name, self.packets = servers, name, []

    def settimeout(self, seconds: float) -> None:
        self.error = TimeoutError if seconds else BlockingIOError

    def sendall(self, data: bytes) -> None:
        self.servers.asked.append(self.name)
        self.servers.requests.append(data)
        response = self.servers.responses[self.name].pop(0)
        self.packets += response if isinstance(response, list) else [response]

    def recv(self, size: int) -> bytes:
        if not self.packets:
            raise self.error
        return self.packets.pop(0)

    def close(self) -> None:
        pass
