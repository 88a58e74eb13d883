"""Carries out operations on a server of ZooKeeper."""

import json
from collections.abc import Callable

from ....histories.event import Invocation
from ....histories.operation import Value
from ...database import Refused, Site, closed_on_error
from .wire import ErrorCode, Session

PORT, PEERS, ELECTION = 2181, 2888, 3888
NO_NODE, BAD_VERSION, NODE_EXISTS = -101, -103, -110
REGISTERS, ELEMENTS = "/registers", "/elements"
ANY_VERSION = -1


def session_with(site: Site) -> Session:
    """A session with the server, as the site's user if it has one."""
    session = Session(site.connect(PORT))
    if "user" in site.settings:
        with closed_on_error(session):
            session.log_in(site.settings["user"], site.settings.get("password", ""))
    return session


def root_of(site: Site) -> str:
    """The node under which the run keeps its nodes; "" stands for the root of the tree."""
    return "".join(f"/{part}" for part in (site.settings.get("database", "").strip("/"), site.prefix) if part)


class Client:
    """A session with one server."""

    def __init__(self, site: Site) -> None:
        self._sync = site.options.get("reads") == "sync"
        self._root = root_of(site)
        self._session = session_with(site)

    def close(self) -> None:
        self._session.close()

    def invoke(self, op: Invocation) -> Value:
        path = f"{self._root}{REGISTERS}/{op.key}"
        match op.f, op.input:
            case "read", _ if op.key is None:
                return self._elements()
            case "read", _:
                return self._value(path)[0]
            case "write", value:
                self._write(path, json.dumps(value).encode())
                return None
            case "cas", (old, new):
                return self._compare_and_set(path, old, json.dumps(new).encode())
            case "add", element:
                self._session.create(f"{self._root}{ELEMENTS}/{element}", b"")
                return None
        raise Refused(f"ZooKeeper is not asked for {op.f}")

    def _elements(self) -> Value:
        if self._sync:
            self._session.sync(self._root + ELEMENTS)
        return tuple(sorted(int(name) for name in self._session.children(self._root + ELEMENTS)))

    def _value(self, path: str) -> tuple[Value, int]:
        """What the server has there, and its version; None and -1 if there is nothing."""
        if self._sync:
            self._session.sync(path)
        try:
            data, facts = self._session.get(path)
        except ErrorCode as error:
            if error.code == NO_NODE:
                return None, -1
            raise
        return json.loads(data), facts.version

    def _write(self, path: str, data: bytes) -> None:
        """Set what is there, or make it. Nothing is ever removed: what exists once does so for good."""
        if self._succeeds(NO_NODE, lambda: self._session.set(path, data, ANY_VERSION)):
            return
        if not self._succeeds(NODE_EXISTS, lambda: self._session.create(path, data)):
            self._session.set(path, data, ANY_VERSION)

    def _compare_and_set(self, path: str, old: Value, data: bytes) -> bool:
        """Set what is there if it still has the version in which the old value was seen: each value is written once."""
        value, version = self._value(path)
        if value != old:
            return False
        if old is None:
            return self._succeeds(NODE_EXISTS, lambda: self._session.create(path, data))
        return self._succeeds(BAD_VERSION, lambda: self._session.set(path, data, version))

    def _succeeds(self, but: int, ask: Callable[[], None]) -> bool:
        """Whether it was done, False if the server refused it with that code."""
        try:
            ask()
        except ErrorCode as error:
            if error.code == but:
                return False
            raise
        return True
