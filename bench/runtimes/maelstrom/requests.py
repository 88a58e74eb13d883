"""Operations as requests of Maelstrom's protocol, and its replies as their outcomes."""

from collections.abc import Callable, Iterable, Mapping
from itertools import zip_longest
from typing import Any, NamedTuple, TypeAlias

import msgspec

from splitbrain.checkers.models.values import canonical
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Value
from splitbrain.histories.value import to_value
from splitbrain.systems.system import TRANSACTIONAL

from ...definition.test import Test
from ...definition.workload import key_names
from ..actions import Completed

Body = dict[str, Any]

DEFINITE: Mapping[int, str] = {
    1: "node not found",
    10: "not supported",
    11: "temporarily unavailable",
    12: "malformed request",
    14: "abort",
    20: "key does not exist",
    21: "key already exists",
    22: "precondition failed",
    30: "transaction conflict",
}
"""Errors that say that the operation has not happened and never will. After others nobody knows."""
INDEFINITE: Mapping[int, str] = {0: "timeout", 13: "crash"}
MISSING, MISMATCH = 20, 22
NUMBERED = ("lin_kv", "maelstrom_kafka")
"""Workloads whose keys have names here and numbers in messages."""
READS = frozenset({"ping", "read", "poll", "committed"})
"""Operations that change nothing: whether they have happened does not matter."""
ALWAYS: Mapping[str, Any] = {"type": str, "in_reply_to": Any, "msg_id": Any}
"""Fields that every reply may have."""

Many: TypeAlias = list[Any] | None
"""A list. Go writes null for one that is empty."""
Offsets: TypeAlias = dict[str, int]
Messages: TypeAlias = dict[str, list[tuple[int, Any]] | None]


class RequestKind(NamedTuple):
    """One kind of operation: the request's body, the fields that the reply to it has, and what these say. `wrong` says
    what these must not be, `odd` what is strange about them and does no harm; "" if there is nothing."""

    request: Callable[[Invocation], Body]
    fields: Mapping[str, Any] = {}
    output: Callable[[Invocation, Body], Any] = lambda op, reply: None
    wrong: Callable[[Invocation, Body], str] = lambda op, reply: ""
    odd: Callable[[Body], str] = lambda reply: ""


class Outcome(NamedTuple):
    """How an operation ended. `problem` is what is wrong with the reply itself, and `odd` what does no harm although it
    should not be there; "" if there is nothing."""

    completed: Completed
    problem: str = ""
    odd: str = ""


def type_of(body: Body) -> str:
    """The type of a message's body. Between themselves nodes need none."""
    return str(body.get("type", ""))


def request(workload: str, op: Invocation) -> Body:
    """The body of the request that stands for the operation, without its number."""
    return REQUESTS[workload][op.f].request(op)


def answer(workload: str, op: Invocation, reply: Body) -> Outcome:
    """What a reply says of its operation."""
    if reply.get("type") == "error":
        return Outcome(_failed(workload, op, reply))
    kind = REQUESTS[workload][op.f]
    asked = kind.request(op)["type"]
    problem = _problem(f"{asked}_ok", kind.fields, reply) or kind.wrong(op, reply)
    if problem:
        return Outcome(Completed(op.operation, "fail" if op.f in READS else "info", error=problem), problem)
    further = sorted(reply.keys() - kind.fields.keys() - ALWAYS.keys())
    odd = f"{asked}_ok has the field {further[0]}, which Maelstrom does not accept" if further else kind.odd(reply)
    return Outcome(Completed(op.operation, "ok", kind.output(op, reply)), odd=odd)


def _problem(type_: str, fields: Mapping[str, Any], reply: Body) -> str:
    """What is wrong with a reply that must be of that type, and have these fields; "" if nothing is."""
    if reply.get("type") != type_:
        return f"the answer must be of type {type_}, and has {_shown(reply.get('type'))}"
    for name, wanted in fields.items():
        if name not in reply:
            return f"{type_} has no field {name}"
        try:
            msgspec.convert(reply[name], wanted)
        except msgspec.ValidationError as error:
            return f"{name} of {type_} is {_shown(reply[name])}: {str(error)[0].lower()}{str(error)[1:]}"
    return ""


def _shown(value: Any) -> str:
    text = msgspec.json.encode(value).decode()
    return text if len(text) <= 60 else f"{text[:60]}…"


def _failed(workload: str, op: Invocation, reply: Body) -> Completed:
    code = reply.get("code")
    if workload == "lin_kv" and op.f == "read" and code == MISSING:
        return Completed(op.operation, "ok", None)
    if workload == "lin_kv" and op.f == "cas" and code in (MISSING, MISMATCH):
        return Completed(op.operation, "ok", False)
    number = code if isinstance(code, int) else 0
    name = DEFINITE.get(number) or INDEFINITE.get(number) or "an error of its own"
    words = f"error {code}: {name}" + (f": {text}" if (text := reply.get("text")) else "")
    return Completed(op.operation, "fail" if number in DEFINITE or op.f in READS else "info", error=words)


def keys_in_messages(test: Test) -> Mapping[str, Value]:
    """The keys of a test by the texts that stand for them in messages."""
    asked = (each.key for each in test.requests if each.key is not None)  # A shrunk test keeps the names of its keys.
    return {str(_number(key)): key for key in (*key_names(test), *asked)} if test.workload in NUMBERED else {}


def _number(key: Value) -> int:
    """The key of a register as Maelstrom has them: x, y, z, k3 are 0, 1, 2, 3."""
    name = str(key)
    return "xyz".index(name) if name in "xyz" else int(name[1:])


def _log(key: Value) -> str:
    """The key of a log: the same numbers as texts."""
    return str(_number(key))


def _logs(op: Invocation) -> tuple[Any, ...]:
    """The logs that an operation asks for, each with its offset if it has one."""
    assert isinstance(op.input, tuple)
    return op.input


def _offsets(op: Invocation) -> dict[str, Any]:
    return {_log(key): offset for key, offset in _logs(op)}


def _answered(logs: Iterable[Value], found: Mapping[str, Any], nothing: Any) -> Value:
    """What an answer says of each of the logs, which is `nothing` where it leaves one out."""
    return plain([[key, found.get(_log(key)) or nothing] for key in logs])


def _swap(op: Invocation) -> Body:
    assert isinstance(op.input, tuple)
    return {"type": "cas", "key": _number(op.key), "from": op.input[0], "to": op.input[1]}


def plain(given: Any) -> Value:
    """What a program has answered, as a value of a history: an object becomes its text, with its fields in order."""
    if isinstance(given, dict):
        return msgspec.json.encode(given, order="deterministic").decode()
    if isinstance(given, list):
        return tuple(map(plain, given))
    return to_value(given)


def _another(op: Invocation, reply: Body) -> str:
    """A transaction is answered with its own steps, in which only those that read say something new."""
    assert isinstance(op.input, tuple)
    asked = [msgspec.json.decode(msgspec.json.encode(step)) for step in op.input]
    for step, found in zip_longest(asked, reply["txn"]):
        if step is None or found is None or step[:2] != found[:2] or (step[0] != "r" and step != found):
            return f"txn of txn_ok has {_shown(found)} for {_shown(step)}"
    return ""


def _or_nothing(step: list[Any]) -> list[Any]:
    """A step of a transaction on registers. Go reads 0 where there is nothing, and no register is ever set to 0."""
    return ["r", step[1], None] if step[0] == "r" and step[2] == 0 else step


def _elements(found: list[Any] | None) -> tuple[Value, ...]:
    """The elements of a set, each of them once."""
    return tuple({canonical(each): each for each in map(plain, found or ())}.values())


def _read_set(field: str) -> RequestKind:
    """A read of a set, which the reply has in that field. Maelstrom lets it pass if that has an element twice."""

    def twice(reply: Body) -> str:
        several = len(_elements(reply[field])) < len(reply[field] or ())
        return f"{field} of read_ok contains a duplicate element" if several else ""

    return RequestKind(lambda op: {"type": "read"}, {field: Many}, lambda op, reply: _elements(reply[field]), odd=twice)


TRANSACTION = RequestKind(
    lambda op: {"type": "txn", "txn": op.input},
    {"txn": list[tuple[str, Any, Any]]},
    lambda op, reply: plain([*map(_or_nothing, reply["txn"])]),
    _another,
)
COUNTER = {
    "add": RequestKind(lambda op: {"type": "add", "delta": op.input}),
    "read": RequestKind(lambda op: {"type": "read"}, {"value": int}, lambda op, reply: int(reply["value"])),
}
REQUESTS: Mapping[str, Mapping[str, RequestKind]] = {
    "echo": {
        "ping": RequestKind(
            lambda op: {"type": "echo", "echo": op.input}, {"echo": Any}, lambda op, reply: plain(reply["echo"])
        ),
    },
    "unique_ids": {
        "generate": RequestKind(lambda op: {"type": "generate"}, {"id": Any}, lambda op, reply: plain(reply["id"])),
    },
    "broadcast": {
        "add": RequestKind(lambda op: {"type": "broadcast", "message": op.input}),
        "read": _read_set("messages"),
    },
    "g_set": {
        "add": RequestKind(lambda op: {"type": "add", "element": op.input}),
        "read": _read_set("value"),
    },
    "g_counter": COUNTER,
    "pn_counter": COUNTER,
    "lin_kv": {
        "read": RequestKind(
            lambda op: {"type": "read", "key": _number(op.key)}, {"value": Any}, lambda op, reply: plain(reply["value"])
        ),
        "write": RequestKind(lambda op: {"type": "write", "key": _number(op.key), "value": op.input}),
        "cas": RequestKind(_swap, output=lambda op, reply: True),
    },
    **{name: {"txn": TRANSACTION} for name in ("txn_list_append", "txn_rw_register", *TRANSACTIONAL)},
    "maelstrom_kafka": {
        "send": RequestKind(
            lambda op: {"type": "send", "key": _log(op.key), "msg": op.input},
            {"offset": int},
            lambda op, reply: int(reply["offset"]),
        ),
        "poll": RequestKind(
            lambda op: {"type": "poll", "offsets": _offsets(op)},
            {"msgs": Messages},
            lambda op, reply: _answered(dict(_logs(op)), reply["msgs"], []),
        ),
        "commit": RequestKind(lambda op: {"type": "commit_offsets", "offsets": _offsets(op)}),
        "committed": RequestKind(
            lambda op: {"type": "list_committed_offsets", "keys": [*map(_log, _logs(op))]},
            {"offsets": Offsets},
            lambda op, reply: _answered(_logs(op), reply["offsets"], 0),
        ),
    },
}
"""By workload and f."""
