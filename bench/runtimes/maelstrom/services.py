"""Maelstrom's built-in services, which nodes address like other nodes: key-value stores and a timestamp oracle.

Each service makes its random choices with the generator passed to it.
"""

from collections import deque
from collections.abc import Mapping
from random import Random
from typing import Any, NamedTuple, Protocol

import msgspec

from .requests import Body, type_of

REPLICAS = 2
"""The number of replicas in the last-write-wins store."""
MAX_RETAINED_STATES = 32
"""The number of recent states that the sequential store retains, including the newest."""


class Service(Protocol):
    """Replies to requests from nodes."""

    def respond(self, src: str, body: Body) -> Body: ...


def services(random: Mapping[str, Random]) -> dict[str, Service]:
    """Create the services, keyed by name. `random` has a generator for each of `NAMES`."""
    return {
        "lin-kv": Linearizable(),
        "seq-kv": Sequential(random["seq-kv"]),
        "lww-kv": LastWriteWins(random["lww-kv"]),
        "lin-tso": Timestamps(),
    }


NAMES = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")


class Linearizable:
    """`lin-kv`: a store that applies requests in arrival order."""

    def __init__(self) -> None:
        self._data: dict[str, Any] = {}

    def respond(self, src: str, body: Body) -> Body:
        return apply_request(self._data, body)


class Sequential:
    """`seq-kv`: a sequentially consistent store, which is as permissive as Maelstrom's.

    A request runs on a random retained state that is no older than the last one its sender saw. That result stands if
    the state is unchanged, as with a read, a failed CAS or a write of the same value. Otherwise, the request runs on
    the newest state instead.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._states: deque[dict[str, Any]] = deque([{}], MAX_RETAINED_STATES)
        self._newest = 0
        self._seen: dict[str, int] = {}
        """The version that each sender saw last. Versions count the states from 0, up to `_newest`."""

    def respond(self, src: str, body: Body) -> Body:
        oldest = self._newest - len(self._states) + 1
        version = self._random.randint(max(oldest, self._seen.get(src, 0)), self._newest)
        state = dict(self._states[version - oldest])
        reply = apply_request(state, body)
        if not _is_same_json(state, self._states[version - oldest]):
            state = dict(self._states[-1])
            reply = apply_request(state, body)
            self._states.append(state)
            version = self._newest = self._newest + 1
        self._seen[src] = version
        return reply


class Replica(NamedTuple):
    """A replica's next logical timestamp, and each key's (timestamp, value)."""

    clock: int
    data: Mapping[str, tuple[int, Any]]


class LastWriteWins:
    """`lww-kv`: a random replica serves each request, using its own logical clock, so a later write can lose.

    Before each request, a random replica merges the state of a random replica.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._replicas = [Replica(0, {})] * REPLICAS

    def respond(self, src: str, body: Body) -> Body:
        target, source = self._random.choices(range(REPLICAS), k=2)
        self._replicas[target] = _merged(self._replicas[source], self._replicas[target])
        index = self._random.randrange(REPLICAS)
        clock, data = self._replicas[index]
        values = {key: value for key, (_, value) in data.items()}
        reply = apply_request(values, {**body, "create_if_not_exists": False})  # Maelstrom's lww-kv lacks this option.
        if type_of(body) != "read" and reply["type"] != "error":
            key = key_of(body)
            self._replicas[index] = Replica(clock + 1, {**data, key: (clock, values[key])})
        return reply


def _merged(one: Replica, other: Replica) -> Replica:
    """Merge two replicas. The higher timestamp wins, and `one` wins ties."""
    later = {key: entry for key, entry in other.data.items() if key not in one.data or entry[0] > one.data[key][0]}
    return Replica(max(one.clock, other.clock), {**one.data, **later})


class Timestamps:
    """`lin-tso`: returns strictly increasing integers."""

    def __init__(self) -> None:
        self._last = -1

    def respond(self, src: str, body: Body) -> Body:
        if type_of(body) != "ts":
            return unsupported_request(body)
        self._last += 1
        return {"type": "ts_ok", "ts": self._last}


def apply_request(data: dict[str, Any], body: Body) -> Body:
    """Apply a request to `data`, and return the reply. A `cas` without `from` expects null."""
    type_ = type_of(body)
    if type_ not in ("read", "write", "cas"):
        return unsupported_request(body)
    required = {"read": ("key",), "write": ("key", "value"), "cas": ("key", "to")}[type_]
    missing = [field for field in required if field not in body]
    if missing:
        return error(12, f"{type_} has no field {missing[0]}")

    key = key_of(body)
    if type_ == "write":
        data[key] = body["value"]
        return {"type": "write_ok"}
    if key not in data and not (type_ == "cas" and body.get("create_if_not_exists")):
        return error(20, "key does not exist")
    if type_ == "read":
        return {"type": "read_ok", "value": data[key]}
    if key in data and not _is_same_json(data[key], body.get("from")):
        return error(22, f"expected {body.get('from')!r}, but had {data[key]!r}")
    data[key] = body["to"]
    return {"type": "cas_ok"}


def key_of(body: Body) -> str:
    """Return a request's key as JSON text, so that 1 and "1" are different keys."""
    return msgspec.json.encode(body["key"]).decode()


def unsupported_request(body: Body) -> Body:
    """Return the error reply for an unsupported request type."""
    return error(10, f"there is no request {type_of(body)!r} here")


def error(code: int, text: str) -> Body:
    return {"type": "error", "code": code, "text": text}


def _is_same_json(left: Any, right: Any) -> bool:
    """Compare two decoded JSON values. Unlike `==`, this distinguishes true from 1 and false from 0."""
    if left is right:
        return True
    if isinstance(left, dict) and isinstance(right, dict):
        return left.keys() == right.keys() and all(_is_same_json(left[key], right[key]) for key in left)
    if isinstance(left, list) and isinstance(right, list):
        return len(left) == len(right) and all(map(_is_same_json, left, right, strict=False))
    return isinstance(left, bool) == isinstance(right, bool) and bool(left == right)
