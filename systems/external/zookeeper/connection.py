"""Executes operations on a ZooKeeper server.

Only the errors of a failed condition are definite. Source: ZooKeeper's `PrepRequestProcessor`, which checks conditions.
"""

import json

from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site
from ..drivers import is_strict
from ..stored_data import decoded, elements_of, key_name
from .session import Session

PORT = 2181
PEER_PORT = 2888
ELECTION_PORT = 3888
REGISTERS, ELEMENTS = "/registers", "/elements"


def root_of(site: Site) -> str:
    """Return the parent path of the run's znodes, or "" for the root of the tree."""
    return "".join(f"/{part}" for part in (site.settings.get("database", "").strip("/"), site.prefix) if part)


class Client:
    """A session with one server, or with `driver=defaults` with the ensemble."""

    def __init__(self, site: Site) -> None:
        self._reads = site.options.get("reads")
        self._root = root_of(site)
        self._session = Session(site, strict=is_strict(site))
        self.reconnects = not is_strict(site)  # Tells the runner to keep this client after an error.

    @property
    def answered_by(self) -> tuple[str, int]:
        """The server that handled the last operation, for reports."""
        return self._session.server

    def close(self) -> None:
        self._session.close()

    def invoke(self, op: Invocation) -> Value:
        path = f"{self._root}{REGISTERS}/{key_name(op.key)}"
        match op.f, op.input:
            case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                return self._elements()
            case "read", _:
                return self._value(path)[0]
            case "write", value:
                self._write(path, json.dumps(value).encode())
                return None
            case "cas", (old, new):
                return self._compare_and_set(path, old, json.dumps(new).encode())
            case "add", element:
                self._session.ask("create", f"{self._root}{ELEMENTS}/{element}")
                return None
        raise Refused(f"ZooKeeper is not asked for {op.f}")

    def _catch_up(self, path: str) -> None:
        """Bring the server up to date before a read of `path`, unless reads are plain.

        A deposed leader may answer a `sync` alone. A write needs a majority, even one that fails because the znode was
        lost. Source: ZooKeeper Internals, "Consistency Guarantees".
        """
        if self._reads == "sync":
            self._session.ask("sync", path)
        elif self._reads == "with-write":
            self._succeeds(NoNodeError, "set", self._root + REGISTERS, b"")

    def _elements(self) -> Value:
        self._catch_up(self._root + ELEMENTS)
        return elements_of(self._session.ask("get_children", self._root + ELEMENTS))

    def _value(self, path: str) -> tuple[Value, int]:
        """Return a znode's value and version, or (None, -1) if it does not exist."""
        self._catch_up(path)
        try:
            data, stat = self._session.ask("get", path)
        except NoNodeError:
            return None, -1
        return decoded(data or b""), stat.version

    def _write(self, path: str, data: bytes) -> None:
        """Set or create a znode. Operations never delete one, so `set` works after a lost race to create it."""
        if self._succeeds(NoNodeError, "set", path, data):
            return
        if not self._succeeds(NodeExistsError, "create", path, data):
            self._session.ask("set", path, data)

    def _compare_and_set(self, path: str, old: Value, data: bytes) -> bool:
        """Read the znode, and set it if its version is unchanged. Values are unique, so a new version is not `old`."""
        value, version = self._value(path)
        if value != old:
            return False
        if old is None:
            return self._succeeds(NodeExistsError, "create", path, data)
        return self._succeeds(BadVersionError, "set", path, data, version)

    def _succeeds(self, expected_error: type[Exception], request: str, *arguments: object) -> bool:
        """Send a request. Return True if it succeeds, and False if it fails with `expected_error`."""
        try:
            self._session.ask(request, *arguments)
        except expected_error:
            return False
        return True
