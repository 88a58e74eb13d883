"""Executes operations on a NATS key-value bucket."""

import json
from contextlib import suppress
from hashlib import shake_128

from nats.js.errors import KeyNotFoundError, NotFoundError
from nats.js.kv import KeyValue

from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value

from ...database import Refused, Site, Unknown
from ...large_values import damaged
from ..stored_data import decoded, elements_of, key_name
from .session import Session

CLIENT_PORT = 4222
MONITOR_PORT = 8222
PEER_PORT = 6222
BUCKET = "bench"
STREAM = f"KV_{BUCKET}"
NO_MESSAGE = 10037
"""The error code of JetStream for a message that does not exist (server/errors.json)."""
LARGE_VALUE_BYTES = 100_000
"""Bytes in a value with `values=large`. A server begins a new file after 4 MB, and takes a snapshot after 8 MB."""


class Bucket(Session):
    """A connection to the run's bucket through one server."""

    def __init__(self, site: Site, *, strict: bool = True) -> None:
        super().__init__(site, strict=strict)
        self._direct = site.options.get("reads") == "direct"  # Any replica may serve a direct read.
        self._large = site.options.get("values") == "large"
        self._name = site.prefix or BUCKET
        self.stream = f"KV_{self._name}"
        self._subjects = f"$KV.{self._name}."
        # `streams.key_value` would ask the leader, which a server that is cut off cannot reach.
        self._bucket = KeyValue(self._name, self.stream, self._subjects, self.streams, self._direct)
        self._seen: dict[str, tuple[Value, int]] = {}
        """The (value, revision) that this client last read or wrote, by key."""
        self._server = site.name

    @property
    def answered_by(self) -> object:
        """The server that handled the last operation, for reports."""
        if not self.reconnects:  # The driver stays with its first server.
            return self._server
        url = self.driver.connected_url
        return url and (url.hostname, url.port)

    def create(self, replicas: int) -> None:
        self.run(self.streams.create_key_value(bucket=self._name, replicas=replicas, direct=self._direct))

    def remove(self) -> None:
        """Delete the bucket, if it exists."""

        async def delete() -> None:
            with suppress(NotFoundError):
                await self.streams.delete_key_value(self._name)

        self.run(delete())

    def invoke(self, op: Invocation) -> Value:
        return self.run(self._carry_out(op))

    async def _carry_out(self, op: Invocation) -> Value:
        key = f"register.{key_name(op.key)}"
        match op.f, op.input:
            case "read", _ if op.key is None:  # The `set` workload reads its whole set.
                return await self._elements()
            case "read", _:
                self._seen[key] = await self._last(key)
                return self._seen[key][0]
            case "write", value:
                self._seen[key] = value, await self._bucket.put(key, self._encode(value))
                return None
            case "cas", (old, new):
                return await self._compare_and_set(key, old, new)
            case "add", element:
                await self._bucket.put(f"element.{element}", self._encode(element))
                return None
            case _:
                raise Refused(f"NATS does not know {op.f}")

    def _encode(self, value: Value) -> bytes:
        """Encode a value as JSON. With `values=large`, append a line of incompressible padding."""
        text = json.dumps(value).encode()
        return text + b"\n" + shake_128(text).digest(LARGE_VALUE_BYTES) if self._large else text

    async def _last(self, key: str) -> tuple[Value, int]:
        """Return a key's latest value and revision, or (None, 0) if the key is absent."""
        try:
            entry = await self._bucket.get(key)
        except KeyNotFoundError as error:  # nats-py raises this for a missing stream too
            if not self._direct and getattr(error.__context__, "err_code", None) != NO_MESSAGE:
                raise Unknown(str(error.__context__ or error)) from None
            return None, 0
        data = entry.value or b""
        value = decoded(data.partition(b"\n")[0])
        is_intact = data == self._encode(value)  # This covers the padding too.
        return value if is_intact else damaged(data.decode(errors="replace")), entry.revision or 0

    async def _elements(self) -> Value:
        """Read the set page by page. The driver's `stream_info` would return only the first page of subjects."""
        elements: list[str] = []
        while True:
            page = {"subjects_filter": f"{self._subjects}element.>", "offset": len(elements)}
            response = await self.stream_info(self.stream, page)
            subjects = response["state"].get("subjects") or {}
            elements += (subject.rpartition(".")[2] for subject in subjects)
            if not subjects or len(elements) >= response.get("total", 0):
                return elements_of(elements)

    async def _compare_and_set(self, key: str, old: Value, new: Value) -> bool:
        """Write only if the key still has the revision at which this client saw `old`, now or earlier."""
        value, revision = self._seen.pop(key, (None, 0))
        if not revision or value != old:
            value, revision = await self._last(key)
        if value != old:
            return False
        self._seen[key] = new, await self._bucket.update(key, self._encode(new), revision)
        return True
