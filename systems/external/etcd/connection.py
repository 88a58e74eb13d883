"""Executes operations on an etcd server.

`Refused` means that an operation definitely had no effect. After `Unknown` or OSError, it may have had one.
"""

import base64
import http.client
import json
import socket
import zlib
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, Unknown, closed_on_error
from ..stored_data import decoded, elements_of, only

CLIENT_PORT = 2379
ELEMENTS = "element/"
"""The key prefix of set elements."""
DEFINITE_ERRORS = ("etcdserver: too many requests", "etcdserver: no leader", "etcdserver: not capable")
"""The errors that mean etcd never proposed the operation. Any other error leaves the outcome unknown: a stopping
server, for example, also returns its error for operations that it has proposed.

Source: etcd's `processInternalRaftRequestOnce` (etcdserver/v3_server.go) and etcdserver/api/v3rpc/interceptor.go.
"""


class Gateway:
    """A connection to one member. With `log_in`, it logs in at once if the site has a user."""

    def __init__(self, site: Site, *, log_in: bool = True) -> None:
        self._settings = site.settings
        self._prefix = site.prefix and f"{site.prefix}/"  # Only a run on an existing cluster has a prefix.
        self._headers: dict[str, str] = {}
        self._serializable = site.options.get("reads") == "serializable"
        self._guarded = site.options.get("adds") == "guarded"
        self._http = http.client.HTTPConnection(site.address, CLIENT_PORT)
        self._http.auto_open = 0  # An automatic reconnect would ignore the site's port and TLS settings.
        self._http.sock = self._end = site.connect(CLIENT_PORT)
        if log_in:
            with closed_on_error(self):
                self.log_in()

    def log_in(self) -> None:
        """Get a token, if a user is configured. This requires a majority of the members."""
        if "user" in self._settings:
            user = {"name": self._settings["user"], "password": self._settings.get("password", "")}
            self._headers = {"Authorization": self.ask("auth/authenticate", user)["token"]}

    def close(self) -> None:
        with suppress(OSError):  # already closed
            self._end.shutdown(socket.SHUT_RDWR)  # Otherwise `close` would wait for a reading thread.
        self._http.close()

    def status(self) -> dict[str, Any]:
        return self.ask("maintenance/status", {})

    def members(self) -> dict[str, str]:
        """Return the member ids, keyed by peer URL."""
        self.ask("kv/range", {"key": to_base64("members")})  # the list is up to date only after a linearizable read
        return {url: each["ID"] for each in self.ask("cluster/member/list", {})["members"] for url in each["peerURLs"]}

    def hash(self, revision: int) -> int:
        """Hash the run's keys at a revision. Not every etcd version can compute this hash itself."""
        everything = {**_key_range(self._prefix), "revision": revision, "serializable": True}
        rows = self.ask("kv/range", everything).get("kvs", ())
        return zlib.crc32(json.dumps(rows, sort_keys=True).encode())

    def remove(self) -> None:
        """Delete the keys under the run's prefix."""
        if self._prefix:
            self.ask("kv/deleterange", _key_range(self._prefix))

    def invoke(self, op: Invocation) -> Value:
        key = f"{self._prefix}{op.key}"
        match op.f, op.input:
            case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                return self._elements()
            case "read", _:
                return self._read(key)
            case "write", value:
                self.ask("kv/put", {"key": to_base64(key), "value": to_base64(json.dumps(value))})
                return None
            case "cas", (old, new):
                return self._compare_and_set(key, old, new)
            case "add", element:
                key = f"{self._prefix}{ELEMENTS}{element:012}"
                self._add({"key": to_base64(key), "value": to_base64(str(element))})
                return None
            case _:
                raise Refused(f"etcd does not know {op.f}")

    def ask(self, method: str, body: dict[str, Any]) -> dict[str, Any]:
        """Call a method of the API. Raises Refused, Unknown or OSError if it fails."""
        try:
            self._http.request("POST", f"/v3/{method}", json.dumps(body), self._headers)
            response = self._http.getresponse()
            data = response.read()
        except (http.client.HTTPException, ValueError) as error:
            raise Unknown(f"{type(error).__name__}: {error}") from None
        try:
            result = json.loads(data)
        except ValueError:
            result = None
        if not isinstance(result, dict):  # For example, the error page of a proxy.
            raise Unknown(f"HTTP {response.status}: {data[:200].decode(errors='replace').strip()}")
        if response.status != 200:
            problem = str(result.get("message") or result.get("error") or response.status)
            raise (Refused if problem.startswith(DEFINITE_ERRORS) else Unknown)(problem)
        return result

    def _read(self, key: str) -> Value:
        response = self.ask("kv/range", {"key": to_base64(key), "serializable": self._serializable})
        return only(map(decoded, _values(response)))

    def _add(self, put: dict[str, str]) -> None:
        """Add an element. A guarded put first compares every element, so it is slow to apply, as under heavy load."""
        # No element ever gets a lease, so this comparison only costs time.
        unleased = {**_key_range(self._prefix + ELEMENTS), "target": "LEASE", "result": "EQUAL", "lease": 0}
        if not self._guarded:
            self.ask("kv/put", put)
        elif not self.ask("kv/txn", {"compare": [unleased], "success": [{"requestPut": put}]}).get("succeeded"):
            raise Refused("an element has a lease")

    def _elements(self) -> Value:
        key_range = _key_range(self._prefix + ELEMENTS)
        response = self.ask("kv/range", {**key_range, "serializable": self._serializable})
        return elements_of(_values(response))

    def _compare_and_set(self, key: str, old: Value, new: Value) -> bool:
        absent = {"target": "VERSION", "version": "0"}  # etcd gives a missing key the version 0.
        equal = {"target": "VALUE", "value": to_base64(json.dumps(old))}
        compare = {"key": to_base64(key), "result": "EQUAL", **(absent if old is None else equal)}
        put = {"requestPut": {"key": to_base64(key), "value": to_base64(json.dumps(new))}}
        return bool(self.ask("kv/txn", {"compare": [compare], "success": [put]}).get("succeeded", False))


def _key_range(prefix: str) -> dict[str, str]:
    """Return the key range for a prefix that ends in a slash, or for all keys if the prefix is empty."""
    # The end is exclusive, and "0" follows "/" in ASCII. etcd reads the range from "\0" to "\0" as all keys.
    first, after = (prefix, prefix[:-1] + "0") if prefix else ("\0", "\0")
    return {"key": to_base64(first), "range_end": to_base64(after)}


def to_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _values(response: dict[str, Any]) -> Iterable[bytes]:
    """etcd omits an empty value."""
    return (base64.b64decode(row.get("value", "")) for row in response.get("kvs", ()))
