"""Translates the workload's operations into Maelstrom requests, and the replies into outcomes.

For example, in the workload `lin_kv`, a read of the key y becomes `{"type": "read", "key": 1}`. Its reply may be:

    {"type": "read_ok", "value": 3}    outcome "ok", with the output 3
    {"type": "error", "code": 11}      outcome "fail": it had no effect
    {"type": "read_ok"}                a protocol violation, because `value` is missing

Start at the table `REQUESTS` at the end, which drives both `request` and `parse_reply`. Its entries read as
`RequestKind(request builder, reply fields, output extractor)`. `op.f` is an operation's name, such as "read".
"""

import re
import zlib
from collections.abc import Callable, Iterable, Mapping
from itertools import zip_longest
from typing import Any, NamedTuple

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

DEFINITE_ERRORS: Mapping[int, str] = {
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
"""Error codes that guarantee that the operation never takes effect. Any other leaves its outcome unknown.

Source: Maelstrom's resources/errors.edn.
"""
INDEFINITE_ERRORS: Mapping[int, str] = {0: "timeout", 13: "crash"}
KEY_DOES_NOT_EXIST, PRECONDITION_FAILED = 20, 22
FIRST_HASHED_KEY = 1 << 30
NUMBERED_KEY_WORKLOADS = ("lin_kv", "maelstrom_kafka")
"""Workloads whose keys have names here and numbers in messages."""
READS = frozenset({"ping", "read", "poll", "committed"})
"""Read-only operations. An unknown outcome can safely be recorded as a failure."""
COMMON_FIELDS: Mapping[str, Any] = {"type": str, "in_reply_to": Any, "msg_id": Any}
"""Fields that every reply may have."""

type NullableList = list[Any] | None
"""A list or null, because Go encodes a nil slice as null."""
type Offsets = dict[str, int]
type Messages = dict[str, list[tuple[int, Any]] | None]


class RequestKind(NamedTuple):
    """The wire format of one operation type.

    Attributes:
        request: Builds the request body.
        fields: The required fields of the reply, with their types.
        output: Extracts the operation's output from the reply.
        violation: Describes a protocol violation in the reply, or returns "".
        warning: Describes a harmless deviation in the reply, or returns "".
    """

    request: Callable[[Invocation], Body]
    fields: Mapping[str, Any] = {}
    output: Callable[[Invocation, Body], Any] = lambda op, reply: None
    violation: Callable[[Invocation, Body], str] = lambda op, reply: ""
    warning: Callable[[Body], str] = lambda reply: ""


class ParsedReply(NamedTuple):
    """A completion, with the reply's protocol violation (`problem`) or harmless deviation (`warning`), if any."""

    completed: Completed
    problem: str = ""
    warning: str = ""


def type_of(body: Body) -> str:
    """Return a message's type, or "". Messages between nodes need not have one."""
    return str(body.get("type", ""))


def request(workload: str, op: Invocation) -> Body:
    """Return the request body for an operation, without its `msg_id`."""
    return REQUESTS[workload][op.f].request(op)


def parse_reply(workload: str, op: Invocation, reply: Body) -> ParsedReply:
    """Validate a reply and convert it to the operation's outcome."""
    if reply.get("type") == "error":
        return ParsedReply(_completion_of_error(workload, op, reply))
    kind = REQUESTS[workload][op.f]
    request_type = kind.request(op)["type"]
    problem = _schema_violation(f"{request_type}_ok", kind.fields, reply) or kind.violation(op, reply)
    if problem:  # The operation may still have taken effect, so its outcome is unknown ("info").
        return ParsedReply(Completed(op.operation, "fail" if op.f in READS else "info", error=problem), problem)
    extra = sorted(reply.keys() - kind.fields.keys() - COMMON_FIELDS.keys())
    warning = (
        f"{request_type}_ok has the field {extra[0]}, which Maelstrom does not accept" if extra else kind.warning(reply)
    )
    return ParsedReply(Completed(op.operation, "ok", kind.output(op, reply)), warning=warning)


def _schema_violation(type_: str, fields: Mapping[str, Any], reply: Body) -> str:
    """Describe how a reply deviates from the expected type and fields, or return ""."""
    if reply.get("type") != type_:
        return f"the answer must be of type {type_}, and has {_short_json(reply.get('type'))}"
    for name, field_type in fields.items():
        if name not in reply:
            return f"{type_} has no field {name}"
        try:
            msgspec.convert(reply[name], field_type)
        except msgspec.ValidationError as error:
            return f"{name} of {type_} is {_short_json(reply[name])}: {str(error)[0].lower()}{str(error)[1:]}"
    return ""


def _short_json(value: Any) -> str:
    text = msgspec.json.encode(value).decode()
    return text if len(text) <= 60 else f"{text[:60]}…"


def _completion_of_error(workload: str, op: Invocation, reply: Body) -> Completed:
    """Convert an error reply. In `lin_kv`, a missing key and a CAS mismatch are results that the checker verifies."""
    code = reply.get("code")
    if workload == "lin_kv" and op.f == "read" and code == KEY_DOES_NOT_EXIST:
        return Completed(op.operation, "ok", None)
    if workload == "lin_kv" and op.f == "cas" and code in (KEY_DOES_NOT_EXIST, PRECONDITION_FAILED):
        return Completed(op.operation, "ok", False)
    number = code if type(code) is int else 0  # An invalid code counts as a timeout: the outcome is unknown.
    name = DEFINITE_ERRORS.get(number) or INDEFINITE_ERRORS.get(number) or "an error of its own"
    description = f"error {code}: {name}"
    if text := reply.get("text"):
        description += f": {text}"
    return Completed(op.operation, "fail" if number in DEFINITE_ERRORS or op.f in READS else "info", error=description)


def keys_in_messages(test: Test) -> Mapping[str, Value]:
    """Map the text of each key in messages to the test's name for it."""
    if test.workload not in NUMBERED_KEY_WORKLOADS:
        return {}
    explicit_keys = [op.key for op in test.requests if op.key is not None]  # A shrunk test keeps its key names.
    return {str(_key_number(key)): key for key in (*key_names(test), *explicit_keys)}


def _key_number(key: Value) -> int:
    """Return Maelstrom's number for a key: x, y, z, k3 become 0, 1, 2, 3. Other names are hashed to 31 bits."""
    name = str(key)
    if name in ("x", "y", "z"):
        return "xyz".index(name)
    if re.fullmatch(r"k([3-9]|[1-9][0-9]{1,8})", name):
        return int(name[1:])
    return FIRST_HASHED_KEY + zlib.crc32(ascii(key).encode()) % FIRST_HASHED_KEY


def _log_name(key: Value) -> str:
    """Return Maelstrom's name for a Kafka log, which is the key's number as a string."""
    return str(_key_number(key))


def _logs(op: Invocation) -> tuple[Any, ...]:
    """Return a Kafka operation's input: log keys, or (key, offset) pairs."""
    assert isinstance(op.input, tuple)
    return op.input


def _offsets(op: Invocation) -> dict[str, Any]:
    return {_log_name(key): offset for key, offset in _logs(op)}


def _values_by_log(logs: Iterable[Value], by_log: Mapping[str, Any], default: Any) -> Value:
    """Pair each requested log with its value in the reply, or with `default` if that is missing or empty.

    Any other log with a value follows under its name in the reply, so that the checker reports it.
    """
    keys = {_log_name(key): key for key in logs}
    requested = [[key, by_log.get(name) or default] for name, key in keys.items()]
    return history_value(requested + [[name, value] for name, value in by_log.items() if name not in keys and value])


def _cas_request(op: Invocation) -> Body:
    assert isinstance(op.input, tuple)
    return {"type": "cas", "key": _key_number(op.key), "from": op.input[0], "to": op.input[1]}


def history_value(decoded: Any) -> Value:
    """Convert decoded JSON to a history value. An object becomes its JSON text, with sorted keys."""
    if isinstance(decoded, dict):
        return msgspec.json.encode(decoded, order="deterministic").decode()
    if isinstance(decoded, list):
        return tuple(map(history_value, decoded))
    return to_value(decoded)


def _transaction_mismatch(op: Invocation, reply: Body) -> str:
    """Describe the first mismatch between a transaction and its reply, or return "". Only read values may differ."""
    assert isinstance(op.input, tuple)
    # The round trip turns tuples into lists, as in the reply.
    requested = [msgspec.json.decode(msgspec.json.encode(step)) for step in op.input]
    for step, returned in zip_longest(requested, reply["txn"]):
        if step is None or returned is None or not _is_same_step(step, returned):
            return f"txn of txn_ok has {_short_json(returned)} for {_short_json(step)}"
    return ""


def _is_same_step(requested: list[Any], returned: list[Any]) -> bool:
    """Compare two [function, key, value] steps, ignoring the value of a read."""
    is_read = requested[0] == "r"
    compared = slice(2 if is_read else None)
    return canonical(history_value(requested[compared])) == canonical(history_value(returned[compared]))


def _zero_read_as_null(step: list[Any]) -> list[Any]:
    """Treat a read of 0 as null. Go returns 0 for a missing register, and the workload never writes 0."""
    return ["r", step[1], None] if step[0] == "r" and step[2] == 0 and step[2] is not False else step


def _elements(items: list[Any] | None) -> tuple[Value, ...]:
    """Return the distinct elements of a set read."""
    return tuple({canonical(element): element for element in map(history_value, items or ())}.values())


def _read_set(field: str) -> RequestKind:
    """Define a set read whose result is in `field`. As in Maelstrom, duplicate elements are not a violation."""

    def duplicate_warning(reply: Body) -> str:
        has_duplicates = len(_elements(reply[field])) < len(reply[field] or ())
        return f"{field} of read_ok contains a duplicate element" if has_duplicates else ""

    return RequestKind(
        lambda op: {"type": "read"},
        {field: NullableList},
        lambda op, reply: _elements(reply[field]),
        warning=duplicate_warning,
    )


TRANSACTION = RequestKind(
    lambda op: {"type": "txn", "txn": op.input},
    {"txn": list[tuple[str, Any, Any]]},
    lambda op, reply: history_value([*map(_zero_read_as_null, reply["txn"])]),
    _transaction_mismatch,
)
COUNTER = {
    "add": RequestKind(lambda op: {"type": "add", "delta": op.input}),
    "read": RequestKind(lambda op: {"type": "read"}, {"value": int}, lambda op, reply: int(reply["value"])),
}
REQUESTS: Mapping[str, Mapping[str, RequestKind]] = {
    "echo": {
        "ping": RequestKind(
            lambda op: {"type": "echo", "echo": op.input}, {"echo": Any}, lambda op, reply: history_value(reply["echo"])
        ),
    },
    "unique_ids": {
        "generate": RequestKind(
            lambda op: {"type": "generate"}, {"id": Any}, lambda op, reply: history_value(reply["id"])
        ),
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
            lambda op: {"type": "read", "key": _key_number(op.key)},
            {"value": Any},
            lambda op, reply: history_value(reply["value"]),
        ),
        "write": RequestKind(lambda op: {"type": "write", "key": _key_number(op.key), "value": op.input}),
        "cas": RequestKind(_cas_request, output=lambda op, reply: True),
    },
    **{name: {"txn": TRANSACTION} for name in ("txn_list_append", "txn_rw_register", *TRANSACTIONAL)},
    "maelstrom_kafka": {
        "send": RequestKind(
            lambda op: {"type": "send", "key": _log_name(op.key), "msg": op.input},
            {"offset": int},
            lambda op, reply: int(reply["offset"]),
        ),
        "poll": RequestKind(
            lambda op: {"type": "poll", "offsets": _offsets(op)},
            {"msgs": Messages},
            lambda op, reply: _values_by_log(dict(_logs(op)), reply["msgs"], []),
        ),
        "commit": RequestKind(lambda op: {"type": "commit_offsets", "offsets": _offsets(op)}),
        "committed": RequestKind(
            lambda op: {"type": "list_committed_offsets", "keys": [*map(_log_name, _logs(op))]},
            {"offsets": Offsets},
            lambda op, reply: _values_by_log(_logs(op), reply["offsets"], 0),
        ),
    },
}
"""Keyed by workload, then by operation name (`f`)."""
