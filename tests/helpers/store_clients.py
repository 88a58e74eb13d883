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
