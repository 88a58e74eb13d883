"""Histories of one sequential client in each format that `check` reads, with one part of one response damaged.

The objects below are the reference implementations. A damaged history is allowed if replaying its requests on a new
object gives the same responses.
"""

import json
from collections.abc import Callable, Iterator
from functools import partial
from random import Random
from typing import Any, NamedTuple

from recorders.notation_texts import CONTAINERS, edn, lines, table
from response_mutations import mutations


class Call(NamedTuple):
    op: str
    key: str | None
    argument: Any
    response: Any = None


class Register:
    def __init__(self):
        self.value = None

    def requests(self, random, fresh):
        yield from (("write", None, fresh), ("read", None, None))

    def write(self, _, value):
        self.value = value

    def read(self, _, __):
        return self.value


class CasRegister(Register):
    def requests(self, random, fresh):
        yield from super().requests(random, fresh)
        yield "cas", None, [random.choice((self.value or 7, 7)), fresh]

    def cas(self, _, pair):
        is_equal = self.value == pair[0]
        if is_equal:
            self.value = pair[1]
        return is_equal


class Store:
    """Stores texts, and acknowledges a put with `OK`."""

    def __init__(self):
        self.values = {}

    def requests(self, random, fresh):
        key = random.choice("xy")
        yield from (("put", key, f"v{fresh}"), ("get", key, None), ("delete", key, None))

    def put(self, key, value):
        self.values[key] = value
        return "OK"

    def get(self, key, _):
        return self.values.get(key)

    def delete(self, key, _):
        return int(self.values.pop(key, None) is not None)


class Counter:
    def __init__(self):
        self.total = 0

    def requests(self, random, fresh):
        yield from (("inc", None, random.randint(2, 9)), ("read", None, None))

    def inc(self, _, amount):
        self.total += amount
        return self.total

    def read(self, _, __):
        return self.total


class Set:
    def __init__(self):
        self.elements = []

    def requests(self, random, fresh):
        yield from (("add", None, fresh), ("read", None, None))

    def add(self, _, element):
        self.elements.append(element)

    def read(self, _, __):
        return [*self.elements]


class Queue:
    def __init__(self):
        self.jobs = []

    def requests(self, random, fresh):
        yield from (("enqueue", None, f"job{fresh}"), ("dequeue", None, None))

    def enqueue(self, _, job):
        self.jobs.append(job)

    def dequeue(self, _, __):
        return self.jobs.pop(0) if self.jobs else None


class Lock:
    def __init__(self):
        self.is_held = False

    def requests(self, random, fresh):
        yield "acquire", None, None
        if self.is_held:
            yield "release", None, None

    def acquire(self, _, __):
        was_held, self.is_held = self.is_held, True
        return not was_held

    def release(self, _, __):
        self.is_held = False
        return True


_VAGUE_RESPONSES = {
    **dict.fromkeys(("cas", "acquire", "release"), (None, "maybe")),
    **dict.fromkeys(("delete", "inc"), (None,)),
    "put": (None, "OK "),
}
"""A recorder need not store an update's result, and `maybe` is an unknown outcome."""

OBJECTS = {each.__name__: each for each in (Register, CasRegister, Store, Counter, Set, Queue, Lock)}


def valid_calls(name: str, random: Random, count: int = 12) -> list[Call]:
    """Random calls. The history begins and ends with the object's first two operations."""
    target = OBJECTS[name]()
    calls = []
    for number in range(count):
        requests = [*target.requests(random, 20 + number)]
        position = {0: 0, 1: 1, count - 2: 0, count - 1: 1}.get(number)
        op, key, argument = random.choice(requests) if position is None else requests[position]
        calls.append(Call(op, key, argument, getattr(target, op)(key, argument)))
    return calls


def is_allowed(name: str, calls: list[Call]) -> bool:
    """Whether the reference gives these responses, or ones that say less."""
    target = OBJECTS[name]()
    for index, (op, key, argument, response) in enumerate(calls):
        if op == "put" and isinstance(response, str) and response.strip() != "OK":
            # An unknown word may be a status. It does no harm if no response shows whether the put took effect.
            return is_allowed(name, [*calls[:index], *calls[index + 1 :]])
        expected = getattr(target, op)(key, argument)
        allowed = [expected, *_VAGUE_RESPONSES.get(op, ())]
        if repr(response) not in map(repr, allowed):  # Unlike `==`, this keeps 1 and True apart.
            return False
    return True


def damaged(calls: list[Call]) -> Iterator[tuple[str, list[Call]]]:
    """Yield each damaged history with a description."""
    for index, call in enumerate(calls):
        for kind, response in mutations(call.response):
            description = f"{call.op} {kind}: {call.response!r} became {response!r} in call {index}"
            yield description, [*calls[:index], call._replace(response=response), *calls[index + 1 :]]


def _key(call: Call) -> dict[str, str]:
    return {} if call.key is None else {"key": call.key}


def operations(calls: list[Call], names: str = "arg result start end") -> list[dict[str, Any]]:
    """One record per operation."""
    return [
        {"client": 0, "op": call.op, **_key(call)}
        | dict(zip(names.split(), (call.argument, call.response, 10 * n + 1, 10 * n + 5), strict=True))
        for n, call in enumerate(calls)
    ]


def events(calls: list[Call], time: str = "time") -> Iterator[dict[str, Any]]:
    """Two records per operation. As in Jepsen, a completion without a result repeats the input."""
    for n, call in enumerate(calls):
        result = call.argument if call.response is None else call.response
        for type_, value, offset in (("invoke", call.argument, 1), ("ok", result, 5)):
            yield {"process": 0, "type": type_, "f": call.op, **_key(call), "value": value, time: 10 * n + offset}


def _jepsen(calls: list[Call]) -> str:
    text = lines(edn, events(calls))
    for name in ("invoke", "ok", *{call.op for call in calls}):
        text = text.replace(f'"{name}"', f":{name}")
    return text


def _jepsen_log(calls: list[Call]) -> str:
    def line(event: dict[str, Any]) -> str:
        value = [event["key"], event["value"]] if "key" in event else event["value"]
        return f"0\t:{event['type']}\t:{event['f']}\t{edn(value)}"

    return lines(line, events(calls))


def _own_format(calls: list[Call]) -> str:
    records: list[dict[str, Any]] = [{"format": "splitbrain", "version": 1}]
    for n, call in enumerate(calls):
        common = {"operation": n, "process": 0, "time": n}
        records.append({"type": "invoke", **common, "f": call.op, "key": call.key, "input": call.argument})
        records.append({"type": "ok", **common, "output": call.response})
    return lines(json.dumps, records)


def _yaml(calls: list[Call]) -> str:
    items = ("\n  ".join(f"{name}: {json.dumps(value)}" for name, value in each.items()) for each in operations(calls))
    return "".join(f"- {item}\n" for item in items)


def _in_container(name: str, calls: list[Call]) -> str:
    return CONTAINERS[name](operations(calls))


FORMATS: dict[str, Callable[[list[Call]], str]] = {
    "splitbrain": _own_format,
    "paired": lambda calls: lines(json.dumps, operations(calls, "in out call return")),
    "events": lambda calls: lines(json.dumps, events(calls, "t")),
    "elle": lambda calls: lines(json.dumps, events(calls)),
    "jepsen": _jepsen,
    "jepsen-log": _jepsen_log,
    "CSV events": lambda calls: table(",", [*events(calls)]),
    "padded CSV": lambda calls: table("\x1f", operations(calls)).replace("\x1f", "; "),
    "YAML": _yaml,
    **{name: partial(_in_container, name) for name in CONTAINERS},
}
"""The text of a history in each format and layout."""
