"""The adapter and client for ovsdb-server, the Raft-based database of Open vSwitch.

A request is a JSON-RPC transaction (RFC 7047): a list of steps such as `{"op": "select", "table": "register", …}`, with
one result for each. The tables `register` and `element` hold the workloads' data. `tick` prevents stale reads, and
`done` prevents duplicate writes. `Refused` means that an operation had no effect, and `Unknown` that it may have one.
"""

import json
import subprocess
from collections.abc import Sequence
from contextlib import closing
from typing import Any

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ..database import Adapter, Connection, Program, Refused, Site, Unknown
from .catalogue import DATABASES
from .declare import MINORITY_WITHOUT_EXPIRY, describe_divergence, external
from .stored_data import only

CLIENT_PORT = 6640
PEER_PORT = 6644
NAME = "splitbrain"
INSTALL = "install Open vSwitch's database (Debian: openvswitch-switch)"
SCHEMA = {
    "name": NAME,
    "version": "1.0.0",
    "tables": {
        "register": {"columns": {"key": {"type": "string"}, "value": {"type": "integer"}}, "indexes": [["key"]]},
        "element": {"columns": {"number": {"type": "integer"}}},
        "tick": {"columns": {"number": {"type": "integer"}}},
        "done": {"columns": {"operation": {"type": "integer"}}, "indexes": [["operation"]]},
    },
}
for table in SCHEMA["tables"].values():  # type: ignore[attr-defined]
    table["isRoot"] = True  # OVSDB deletes unreferenced rows from tables that are not roots.
DUPLICATE_ERROR = "constraint violation"
"""The error for a transaction that would violate a unique index."""
# A tick is a dummy row. Replacing it turns a read into a write, which must go through Raft.
INSERT_TICK = {"op": "insert", "table": "tick", "row": {"number": 1}}
DELETE_TICKS = {"op": "delete", "table": "tick", "where": []}


class Ovsdb(Adapter):
    """The adapter for a clustered database. Each server serves reads from its local state."""

    ports = (CLIENT_PORT, PEER_PORT)
    programs = frozendict(
        {
            "ovsdb-server": Program(install=INSTALL, places=("/usr/sbin/ovsdb-server",)),
            "ovsdb-tool": Program(install=INSTALL, version=()),
        }
    )

    longest_silence = 5.0  # The server then probes an idle client, and disconnects it after another 5 s.

    def prepare(self, site: Site) -> None:
        """Create the server's database file. The first server creates the cluster, and the others join it."""
        peer_address = f"tcp:{site.address}:{PEER_PORT}"
        file = str(site.directory / "db")
        if site.first:
            schema = site.directory / "schema"
            schema.write_text(json.dumps(SCHEMA))
            _run(site.binary("ovsdb-tool"), "--election-timer=1000", "create-cluster", file, str(schema), peer_address)
        else:
            founder = f"tcp:{next(iter(site.addresses.values()))}:{PEER_PORT}"
            _run(site.binary("ovsdb-tool"), "join-cluster", file, NAME, peer_address, founder)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        control = f"--unixctl={site.directory / 'control'}"
        remote = f"--remote=ptcp:{CLIENT_PORT}:{site.address}"
        return [[site.binary("ovsdb-server"), str(site.directory / "db"), remote, control, "--no-chdir"]]

    def ready(self, site: Site) -> bool:
        with closing(Session(site)) as session:
            return bool(session.itself().get("connected"))

    def role(self, site: Site) -> str:
        with closing(Session(site)) as session:
            return "leader" if session.itself().get("leader") else "follower"

    def reads_by_quorum(self, site: Site) -> bool:
        return site.options.get("reads") != "local"

    def connect(self, site: Site) -> Connection:
        return Session(site)

    def differences(self, sites: Sequence[Site]) -> str:
        def state(site: Site) -> Value:
            with closing(Session(site)) as session:
                return session.everything()

        return describe_divergence(sites, state)


class Session:
    """A connection to one server.

    After a cluster error, a server retries the transaction, even if the first attempt was committed. To apply each
    write at most once, its transaction inserts the operation's number into the `done` table, which has a unique index.
    """

    def __init__(self, site: Site) -> None:
        self._local = site.options.get("reads") == "local"
        self._socket = site.connect(CLIENT_PORT)
        self._heard = ""
        """Received text that has not been parsed yet."""
        self._count = 0
        """The id of the latest request."""

    def close(self) -> None:
        self._socket.close()

    def invoke(self, op: Invocation) -> Value:
        where = [["key", "==", str(op.key)]]
        match op.f, op.input:
            case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                return tuple(sorted(row["number"] for row in self._read("element", [], ["number"])))
            case "read", _:
                return only(row["value"] for row in self._read("register", where, ["value"]))
            case "write", value:
                clear = {"op": "delete", "table": "register", "where": where}
                put = {"op": "insert", "table": "register", "row": {"key": str(op.key), "value": value}}
                _require_success(self._once(op.operation, clear, put))
                return None
            case "cas", (old, new):
                return self._compare_and_set(op.operation, str(op.key), old, new)
            case "add", element:
                _require_success(
                    self._once(op.operation, {"op": "insert", "table": "element", "row": {"number": element}})
                )
                return None
            case _:
                raise Refused(f"ovsdb does not know {op.f}")

    def itself(self) -> dict[str, Any]:
        """Return the server's `connected` and `leader` flags, or {} if it does not have the database."""
        columns = ["connected", "leader"]
        select = {"op": "select", "table": "Database", "where": [["name", "==", NAME]], "columns": columns}
        rows = self._ask("_Server", select)[0]["rows"]
        return rows[0] if rows else {}

    def everything(self) -> Value:
        """Return all registers and set elements in the server's local state."""
        registers = self._ask(NAME, _select("register", [], ["key", "value"]))[0]["rows"]
        elements = self._ask(NAME, _select("element", [], ["number"]))[0]["rows"]
        return (
            tuple(sorted((row["key"], row["value"]) for row in registers)),
            tuple(sorted(row["number"] for row in elements)),
        )

    def _read(self, table: str, where: list[Any], columns: list[str]) -> list[dict[str, Any]]:
        """Select rows. Unless `reads=local`, add a dummy write, which forces the transaction through Raft."""
        select = _select(table, where, columns)
        results = self._ask(NAME, select) if self._local else self._transact(select, DELETE_TICKS, INSERT_TICK)
        rows: list[dict[str, Any]] = results[0]["rows"]
        return rows

    def _once(self, number: int, *operations: dict[str, Any]) -> list[Any]:
        """Run the transaction of operation `number`. Return its results, or [] if an earlier attempt committed."""
        results = self._ask(NAME, *operations, {"op": "insert", "table": "done", "row": {"operation": number}})
        duplicates = (result for result in results if result and result.get("error") == DUPLICATE_ERROR)
        if any('"done"' in result.get("details", "") for result in duplicates):
            return []
        return results

    def _compare_and_set(self, number: int, key: str, old: Value, new: Value) -> bool:
        where = [["key", "==", key]]
        expected_rows = [] if old is None else [{"value": old}]
        wait = {
            "op": "wait",
            "table": "register",
            "where": where,
            "columns": ["value"],
            "until": "==",
            "rows": expected_rows,
        }
        put: dict[str, Any] = {"op": "insert", "table": "register", "row": {"key": key, "value": new}}
        if old is not None:
            put = {"op": "update", "table": "register", "where": where, "row": {"value": new}}
        # A `wait` with timeout 0 is an assertion: it aborts the transaction with "timed out" if the rows differ.
        results = self._once(number, {**wait, "timeout": 0}, put)
        if any(result and result.get("error") == "timed out" for result in results):
            # The comparison failed, but only on this server's state. A read through Raft tells three cases apart:
            # - The operation is in `done`: it succeeded, and only the server's retry of it failed.
            # - The value is `old` after all: the server was stale, so False would be wrong.
            # - Otherwise the value really differs.
            select_done = _select("done", [["operation", "==", number]], ["operation"])
            done, current, *_ = self._transact(
                select_done, _select("register", where, ["value"]), DELETE_TICKS, INSERT_TICK
            )
            if not done["rows"] and current["rows"] == expected_rows:
                raise Refused("another value, as this server sees it")
            return bool(done["rows"])
        _require_success(results)
        return True

    def _transact(self, *operations: dict[str, Any]) -> list[Any]:
        return _require_success(self._ask(NAME, *operations))

    def _ask(self, database: str, *operations: dict[str, Any]) -> list[Any]:
        """Run a transaction and return its results. Raise Unknown or OSError if the request fails."""
        self._count += 1
        self._send({"method": "transact", "params": [database, *operations], "id": self._count})
        while True:
            message = self._hear()
            if message.get("method") == "echo":
                self._send({"result": message["params"], "error": None, "id": message["id"]})
            elif message.get("id") == self._count:
                if message.get("error") is not None:
                    raise Unknown(str(message["error"]))
                results: list[Any] = message["result"]
                return results

    def _send(self, message: dict[str, Any]) -> None:
        self._socket.sendall(json.dumps(message).encode())

    def _hear(self) -> dict[str, Any]:
        """Receive the next message. The stream has JSON objects without separators."""
        while True:
            try:
                message, end = json.JSONDecoder().raw_decode(self._heard)
            except ValueError:
                data = self._socket.recv(1 << 20)
                if not data:
                    raise Unknown("the connection has ended") from None
                self._heard += data.decode()
            else:
                self._heard = self._heard[end:]
                decoded: dict[str, Any] = message
                return decoded


def _select(table: str, where: list[Any], columns: list[str]) -> dict[str, Any]:
    return {"op": "select", "table": table, "where": where, "columns": columns}


def _require_success(results: list[Any]) -> list[Any]:
    """Return the results, or raise Unknown if one is an error: the transaction may still commit."""
    for result in results:
        if result and "error" in result:
            raise Unknown(f"{result['error']}: {result.get('details', '')}")
    return results


def _run(*command: str) -> None:
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode:
        raise ContractError(f"{command[0]}: {result.stderr.strip()}")


system = external(
    "ovsdb",
    DATABASES["ovsdb"].summary,
    Ovsdb(),
    note="a majority of servers must be up and connected; read-only transactions are served by a single server",
    tolerance=MINORITY_WITHOUT_EXPIRY,
    workloads=("register", "set"),
    options={"reads": ("with-write", "local")},
)
