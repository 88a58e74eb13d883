"""Maelstrom's requests as operations of the bundled systems, and their outputs as replies.

This is the server's side, with which bench/cli/bundled_node.py runs a bundled system as a Maelstrom program. For
example, `{"type": "cas", "key": 0, "from": 1, "to": 2}` becomes `RequestedOperation("cas", 0, (1, 2))`.
"""

import zlib
from collections.abc import Sequence
from typing import Any, NamedTuple

import msgspec

from splitbrain.histories.operation import Outcome, Value
from splitbrain.histories.value import to_json, to_value

from .requests import Body
from .services import error

FAILED, UNKNOWN = 14, 13
"""Maelstrom's error codes for a definite failure and an unknown outcome."""


class RequestedOperation(NamedTuple):
    f: str
    key: Value = None
    input: Value = None


def operations_of(body: Body) -> Sequence[RequestedOperation] | None:
    """Translate a request into a sequence of operations, or None if its type is unknown.

    Raises KeyError if a field is missing, and ValueError or AttributeError if one is malformed.
    """
    key = to_value(body.get("key"))
    match body["type"]:
        case "echo":
            return [RequestedOperation("ping", None, _number_of(body["echo"]))]
        case "generate":
            return [RequestedOperation("generate")]
        case "broadcast":
            return [RequestedOperation("add", None, to_value(body["message"]))]
        case "add":  # A counter's request has `delta`, and a set's has `element`.
            return [RequestedOperation("add", None, to_value(body["delta"] if "delta" in body else body["element"]))]
        case "read":
            return [RequestedOperation("read", key)]
        case "write":
            return [RequestedOperation("write", key, to_value(body["value"]))]
        case "cas":
            return [RequestedOperation("cas", key, (to_value(body["from"]), to_value(body["to"])))]
        case "send":
            return [RequestedOperation("send", key, to_value(body["msg"]))]
        case "poll":
            return [RequestedOperation("poll", log, to_value(offset)) for log, offset in body["offsets"].items()]
        case "commit_offsets":
            return [RequestedOperation("commit", log, to_value(offset)) for log, offset in body["offsets"].items()]
        case "list_committed_offsets":
            return [RequestedOperation("committed", log) for log in body["keys"]]
    return None


def _number_of(payload: Any) -> int:
    """Map an echo payload to an integer, because pings carry only numbers."""
    return payload if isinstance(payload, int) else zlib.crc32(msgspec.json.encode(payload))


def reply_of(
    body: Body, operations: Sequence[RequestedOperation], outputs: Sequence[Value], field: str = "value"
) -> Body:
    """Build the reply to a request from its operations' outputs. A read's result goes in `field`."""
    type_ = body["type"]
    values = [to_json(output) for output in outputs]
    by_key = dict(zip((operation.key for operation in operations), values, strict=True))
    fields: Body = {}
    match type_:
        case "echo":
            # Map the number back to the payload. A wrong number is passed on, so that the checker sees it.
            fields = {"echo": body["echo"] if values[0] == _number_of(body["echo"]) else values[0]}
        case "generate":
            fields = {"id": values[0]}
        case "read" if "key" in body and values[0] is None:
            return error(20, "key does not exist")
        case "read":
            fields = {field: values[0]}
        case "cas" if not values[0]:
            return error(22, f"it was not {body['from']!r}")
        case "send":
            fields = {"offset": values[0]}
        case "poll":
            fields = {"msgs": by_key}
        case "list_committed_offsets":
            fields = {"offsets": by_key}
    return {"type": f"{type_}_ok", **fields}


def failure(outcome: Outcome, message: str | None) -> Body:
    """Build the error reply to a request whose operation failed or has an unknown outcome."""
    return error(FAILED if outcome == "fail" else UNKNOWN, message or outcome)
