"""A server with registers and a set, replicated by PySyncObj. It speaks JSON lines over TCP.

    python -m splitbrain.systems.external.pysyncobj.program ADDRESS PORT JOURNAL ADDRESS:PORT...

The last arguments are the peer addresses of all members, starting with this one. JOURNAL is the path of the Raft log,
or "" for none; the snapshot is stored next to it. A request is [f, key, input, local], and a response is ["ok", output]
or [outcome, error message].
"""

import json
import socketserver
import sys
from typing import Any

from pysyncobj import (  # type: ignore[import-untyped]
    FAIL_REASON,
    SyncObj,
    SyncObjConf,
    SyncObjConsumer,
    SyncObjException,
    replicated,
)

TIMEOUT_SECONDS = 1.8
"""The timeout of a replicated operation, in seconds."""
DEFINITE_ERRORS = (FAIL_REASON.QUEUE_FULL, FAIL_REASON.MISSING_LEADER, FAIL_REASON.REQUEST_DENIED)
"""The errors that mean an operation had no effect. After any other, it may have taken effect, or may do so later.

Source: `_applyCommand` and `_checkCommandsToApply` in pysyncobj/syncobj.py.
"""


class Store(SyncObjConsumer):  # type: ignore[misc]
    """The replicated state. Snapshots contain exactly the attributes that are set after `super().__init__()`."""

    def __init__(self) -> None:
        super().__init__()
        self.registers: dict[str, Any] = {}
        self.elements: set[int] = set()

    def look(self, key: str | None) -> Any:
        """Read a register from local state, or the whole set if `key` is None."""
        return sorted(self.elements) if key is None else self.registers.get(key)

    @replicated  # type: ignore[untyped-decorator]
    def read(self, key: str | None, argument: None) -> Any:
        return self.look(key)

    @replicated  # type: ignore[untyped-decorator]
    def write(self, key: str, argument: Any) -> None:
        self.registers[key] = argument

    @replicated  # type: ignore[untyped-decorator]
    def cas(self, key: str, argument: list[Any]) -> bool:
        if self.registers.get(key) != argument[0]:  # `argument` is [expected, new].
            return False
        self.registers[key] = argument[1]
        return True

    @replicated  # type: ignore[untyped-decorator]
    def add(self, key: None, argument: int) -> None:
        self.elements.add(argument)


def member(store: Store, me: str, others: list[str], journal: str, **settings: Any) -> SyncObj:
    """Create the cluster member that replicates `store`. `settings` are extra arguments for SyncObjConf.

    The log is periodically compacted into a snapshot, so a persistent journal needs a snapshot file too.
    """
    files = {"journalFile": journal, "fullDumpFile": f"{journal}.snapshot"} if journal else {}
    return SyncObj(me, others, SyncObjConf(bindAddress=me, **files, **settings), consumers=[store])


class Handler(socketserver.StreamRequestHandler):
    """Serves one client connection."""

    def handle(self) -> None:
        for line in self.rfile:
            self.wfile.write(json.dumps(handle_request(*json.loads(line))).encode() + b"\n")


def handle_request(f: str, key: str | None, argument: Any, local: bool) -> list[Any]:
    """Execute a request and return its response."""
    if f == "role":
        if cluster._getLeader() is None:
            return ["ok", ""]
        return ["ok", "leader" if cluster._isLeader() else "follower"]
    if local and f == "read":
        return ["ok", store.look(key)]
    try:
        return ["ok", getattr(store, f)(key, argument, sync=True, timeout=TIMEOUT_SECONDS)]
    except SyncObjException as error:
        # The outcome "info" means unknown.
        return ["fail" if error.errorCode in DEFINITE_ERRORS else "info", f"PySyncObj: {error.errorCode}"]


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


if __name__ == "__main__":
    address, port, journal, *members = sys.argv[1:]
    store = Store()
    cluster = member(store, members[0], members[1:], journal)
    Server((address, int(port)), Handler).serve_forever()
