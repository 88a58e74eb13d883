"""The services that Maelstrom offers to nodes: stores of keys and a source of timestamps, as further nodes.

Each service draws its choices from the source of randomness that it is given.
"""

from collections import deque
from collections.abc import Mapping
from random import Random
from typing import Any, NamedTuple, Protocol

import msgspec

from .requests import Body, type_of

REPLICAS = 2
"""How many replicas the store has in which the last write wins."""
PAST = 32
"""How many states of the sequential store are kept, the newest among them."""


class Service(Protocol):
    """A service: what it answers to a request of a node."""

    def answer(self, src: str, body: Body) -> Body: ...


def services(random: Mapping[str, Random]) -> dict[str, Service]:
    """Fresh services by name; `random` has a source for each of `NAMES`."""
    return {
        "lin-kv": Linearizable(),
        "seq-kv": Sequential(random["seq-kv"]),
        "lww-kv": LastWriteWins(random["lww-kv"]),
        "lin-tso": Timestamps(),
    }


NAMES = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")


class Linearizable:
    """A store whose requests take effect one after the other."""

    def __init__(self) -> None:
        self._data: dict[str, Any] = {}

    def answer(self, src: str, body: Body) -> Body:
        return carry_out(self._data, body)


class Sequential:
    """A store in which everybody sees the same order of updates, some of them late.

    A request acts on any state that is kept and not older than what its client has seen before, as long as that changes
    nothing: so do reads, failed compare-and-sets, and writes of what is there already. What would change something acts
    on the newest state. This is as free as Maelstrom's own.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._states: deque[dict[str, Any]] = deque([{}], PAST)
        self._newest = 0
        self._seen: dict[str, int] = {}

    def answer(self, src: str, body: Body) -> Body:
        oldest = self._newest - len(self._states) + 1
        at = self._random.randint(max(oldest, self._seen.get(src, 0)), self._newest)
        state = dict(self._states[at - oldest])
        answer = carry_out(state, body)
        if state != self._states[at - oldest]:
            state = dict(self._states[-1])
            answer = carry_out(state, body)
            self._states.append(state)
            at = self._newest = self._newest + 1
        self._seen[src] = at
        return answer


class Replica(NamedTuple):
    """One of several: the number of its next update, and each value with the number of the update that made it."""

    clock: int
    data: Mapping[str, tuple[int, Any]]


class LastWriteWins:
    """A store of several replicas, each of which answers by itself, and numbers its updates by itself. Before each
    request one of them learns what another one has. So a later write may well lose."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._replicas = [Replica(0, {})] * REPLICAS

    def answer(self, src: str, body: Body) -> Body:
        learns, other = self._random.choices(range(REPLICAS), k=2)
        self._replicas[learns] = _merged(self._replicas[other], self._replicas[learns])
        at = self._random.randrange(REPLICAS)
        clock, data = self._replicas[at]
        values = {key: value for key, (_, value) in data.items()}
        answer = carry_out(values, {**body, "create_if_not_exists": False})  # which Maelstrom's does not know here
        if type_of(body) != "read" and answer["type"] != "error":
            key = key_of(body)
            self._replicas[at] = Replica(clock + 1, {**data, key: (clock, values[key])})
        return answer


def _merged(one: Replica, other: Replica) -> Replica:
    """What both have. Of two values that are equally old the first one's stays."""
    later = {key: entry for key, entry in other.data.items() if key not in one.data or entry[0] > one.data[key][0]}
    return Replica(max(one.clock, other.clock), {**one.data, **later})


class Timestamps:
    """Numbers that grow with every request."""

    def __init__(self) -> None:
        self._last = -1

    def answer(self, src: str, body: Body) -> Body:
        if type_of(body) != "ts":
            return unknown(body)
        self._last += 1
        return {"type": "ts_ok", "ts": self._last}


def carry_out(data: dict[str, Any], body: Body) -> Body:
    """Do what the request asks for to the values by key, and give the reply. A `cas` without `from` expects null."""
    type_ = type_of(body)
    if type_ not in ("read", "write", "cas"):
        return unknown(body)
    wanted = {"read": ("key",), "write": ("key", "value"), "cas": ("key", "to")}[type_]
    missing = [field for field in wanted if field not in body]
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
    if key in data and data[key] != body.get("from"):
        return error(22, f"expected {body.get('from')!r}, but had {data[key]!r}")
    data[key] = body["to"]
    return {"type": "cas_ok"}


def key_of(body: Body) -> str:
    """The key of a request. The number 1 and the text "1" are two of them."""
    return msgspec.json.encode(body["key"]).decode()


def unknown(body: Body) -> Body:
    """The reply to a request that a service does not know."""
    return error(10, f"there is no request {type_of(body)!r} here")


def error(code: int, text: str) -> Body:
    """An error as a reply."""
    return {"type": "error", "code": code, "text": text}
