"""MongoDB change streams. A revision is the cluster time of a change.

`Watcher` runs the `watch` workload on a `Feed`. Its `change` writes a key (None deletes it) and returns the revision.
`changes` yields (revision, key, value), or just the first remaining revision if `compact` has discarded `start`.
"""

from collections.abc import Iterator
from typing import Final

from bson import Timestamp

from splitbrain.histories.operation import Value

from ...database import Adapter, Connection, Refused, Site
from ..watches.watcher import Change, Watcher
from .connection import Client
from .server import MongoDB

PER_SECOND: Final = 1_000_000
"""A cluster time is encoded as `seconds * PER_SECOND + counter`."""


class WatchedMongoDB(MongoDB):
    """Disables membership changes, because a new member has only the end of the oplog and lacks earlier changes."""

    add_member = Adapter.add_member
    remove_member = Adapter.remove_member

    def connect(self, site: Site) -> Connection:
        return _Follower(Client(site))


class _Follower(Watcher):
    """Writes and streams share one driver, as in an application."""

    reconnects = True  # Tells the runner to keep this client after an error.

    def __init__(self, client: Client) -> None:
        super().__init__(lambda: Documents(client))
        self._client = client

    def close(self) -> None:
        super().close()
        self._client.close()


class Documents:
    """The collection as a `Feed`."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._closed = False

    def change(self, key: str, value: Value) -> int | None:
        documents = self._client.documents
        query = {"_id": key}
        with self._client.outcomes():
            result = (
                documents.delete_one(query)
                if value is None
                else documents.replace_one(query, {"v": value}, upsert=True)
            )
        response = result.raw_result or {}
        # `n` counts the affected documents, so it is 0 if there was nothing to delete.
        return _revision(response["operationTime"]) if response["n"] else None

    def compact(self, revision: int) -> None:
        raise Refused("MongoDB trims its oplog only by size and age")

    def changes(self, start: int) -> Iterator[Change | int]:
        since = Timestamp(*divmod(start, PER_SECOND))
        watch = self._client.documents.watch
        with self._client.outcomes(), watch(start_at_operation_time=since, max_await_time_ms=200) as stream:
            while stream.alive and not self._closed:
                event = stream.try_next()
                # Skip the document that `set_up` writes, whose id is a number.
                if event and isinstance(key := event.get("documentKey", {}).get("_id"), str):
                    yield _revision(event["clusterTime"]), key, event.get("fullDocument", {}).get("v")

    def close(self) -> None:
        self._closed = True


def _revision(time: Timestamp) -> int:
    return time.time * PER_SECOND + time.inc
