"""Detects from the `:index` of Jepsen's events that some were left out."""

import re
from typing import Final

from .detect import contains_any

_INDEX: Final = rb'(:index |"index":) *(\d{1,18})\b'
_INVOCATION: Final = rb':type :invoke|"type": ?"invoke"'
_SEARCHED_BYTES: Final = 1 << 16


def missing_events_warning(data: bytes) -> str:
    """Return a warning if the last event's index exceeds the number of events, and otherwise "".

    The verdict stands, because the complete history of one key has such gaps too.
    """
    head = data[:_SEARCHED_BYTES]
    invocation = re.search(_INVOCATION, head) if contains_any(head, b"invoke") else None
    if not invocation or not re.search(_INDEX, head[: head.find(b"}", invocation.end())]):
        return ""
    last_line = data[-_SEARCHED_BYTES:].rstrip(b"]) \t\r\n").rpartition(b"\n")[2]
    indices = [(int(number), name) for name, number in re.findall(_INDEX, last_line)]
    if not indices:
        return ""
    index, name = min(indices)  # An error may contain an index of its own.
    count = data.count(name)
    if index <= count:
        return ""
    return (
        f"events are missing: the file has {count:,}, but their indices reach {index:,}; "
        "the verdict holds only if the others concern other keys"
    )
