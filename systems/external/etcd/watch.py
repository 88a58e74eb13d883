"""etcd watches, through the JSON gateway.

`Watcher` runs the `watch` workload on a `Feed`. Its `change` writes a key (None deletes it) and returns the revision.
`changes` yields (revision, key, value), or just the first remaining revision if `compact` has discarded `start`.
"""

import base64
import http.client
import json
import socket
from collections.abc import Iterator
from contextlib import suppress

from splitbrain.histories.operation import Value

from ...database import Connection, Refused, Site, Unknown
from ..stored_data import decoded
from ..watches.watcher import Change, Watcher
from .connection import Gateway, to_base64
from .server import Etcd


class WatchedEtcd(Etcd):
    def connect(self, site: Site) -> Connection:
        return Watcher(lambda: Keys(site))


class Keys(Gateway):
    """All keys of a member, as a `Feed`."""

    def change(self, key: str, value: Value) -> int | None:
        if value is None:
            response = self.ask("kv/deleterange", {"key": to_base64(key)})
            return int(response["header"]["revision"]) if response.get("deleted") else None
        response = self.ask("kv/put", {"key": to_base64(key), "value": to_base64(json.dumps(value))})
        return int(response["header"]["revision"])

    def compact(self, revision: int) -> None:
        self.ask("kv/compaction", {"revision": revision})

    def changes(self, start: int) -> Iterator[Change | int]:
        # The range from "\0" to "\0" means all keys.
        request = {"key": to_base64("\0"), "range_end": to_base64("\0"), "start_revision": start}
        try:
            self._http.request("POST", "/v3/watch", json.dumps({"create_request": request}))
            with self._http.getresponse() as response:
                for line in response:
                    yield from _changes(line)
        except (http.client.HTTPException, ValueError) as error:
            raise Unknown(f"{type(error).__name__}: {error}") from None

    def close(self) -> None:
        """Close only the socket. The thread that reads a response must close the response itself."""
        with suppress(OSError):
            self._end.shutdown(socket.SHUT_RDWR)
        self._end.close()


def _changes(line: bytes) -> Iterator[Change | int]:
    result = json.loads(line).get("result", {"canceled": True})  # A line without a result is an error.
    for event in result.get("events", ()):
        row = event["kv"]
        value = None if event.get("type") == "DELETE" else decoded(base64.b64decode(row.get("value", "")))
        yield int(row["mod_revision"]), base64.b64decode(row["key"]).decode(), value
    if "compact_revision" in result:
        yield int(result["compact_revision"])
    if result.get("canceled"):
        raise Refused(line.decode(errors="replace").strip())
