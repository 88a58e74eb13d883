"""Phrases for the steps of asyncio services: their connections and their files, without the names of the simulator."""

from collections.abc import Iterator
from typing import Final

from splitbrain.systems.services.segments import (
    Data,
    Datagram,
    Fin,
    Rst,
    Segment,
    Syn,
    SynAck,
    Unreachable,
    WindowUpdate,
)

from ..words import plain
from .state_changes import with_short_ids
from .steps import FileWrite, Step

NOUNS: Final[dict[type, str]] = {
    Data: "a message",
    Datagram: "a message",
    Syn: "a connection request",
    SynAck: "an answer to its connection request",
    Fin: "the end of a connection",
    Rst: "a connection reset",
    Unreachable: "a refusal of its datagram",
    WindowUpdate: "room to send more",
}

_DONE: Final = {
    "write": "written",
    "truncate": "truncated",
    "create": "created",
    "rename": "renamed",
    "remove": "removed",
}
_OF_DATA: Final = ("write", "truncate")
"""The operations that a sync of the file makes durable. The others need a sync of the directory."""


def is_packet(message: object) -> bool:
    """Whether the message is one of the simulated kernel."""
    return isinstance(message, Segment | Datagram)


def is_control(message: object) -> bool:
    """Whether the kernel has sent the message, and no data of the program is in it."""
    return is_packet(message) and type(message) not in (Data, Datagram)


def content(data: object, limit: int) -> str:
    """Bytes as a line of text, or their number if they are no text."""
    if not isinstance(data, bytes):
        return ""
    head, end, body = data.partition(b"\r\n\r\n")
    if end and b"HTTP/1." in head:
        data = head.partition(b"\r\n")[0] + b" " + body
    text = with_short_ids(" ".join(data.decode(errors="replace").split()))
    if text.isprintable() and "\ufffd" not in text and text:
        return text if len(text) <= limit else f"{text[: limit - limit // 3]}…{text[-(limit // 3) :]}"
    return f"{len(data):,} byte{'s' * (len(data) != 1)}"


def place_of(step: Step) -> str:
    """The function and the line at which the program went on in a step: ` in serve (store.py:33)`."""
    return "".join(f" in {call.function} ({call.file}:{call.entry})" for call in step.calls[:1])


def file_phrases(step: Step, limit: int) -> Iterator[str]:
    """What a program did to its files in a step, and which of that it has synced."""
    done = [(change.file, change.after) for change in step.changes if change.file is not None]
    for file, data in [each for each in done if each[0].action != "create"][-3:]:
        is_data = file.action in _OF_DATA
        synced = "and syncs it" if is_data else "and syncs the directory"
        unsynced = "but does not sync it yet" if is_data else "but does not sync the directory yet"
        what = content(data, limit) if data else "nothing"
        yield f"{file.action}s {_object(file, what)} {synced if file in step.syncs else unsynced}"
    earlier = (each for each in step.syncs if each.action in _OF_DATA and all(each != file for file, _ in done))
    yield from (f"syncs `{plain(name)}`" for name in dict.fromkeys(each.name for each in earlier))


def unsynced(node: str, file: FileWrite, data: str = "") -> str:
    """The sentence on a kill that has undone this file operation. `data` says what it had written."""
    done = f"{_DONE[file.action]} {_object(file, data)}"
    if file.syncing:
        but = "but its sync was not finished"
    else:
        but = "but not synced it" if file.action in _OF_DATA else "but not synced the directory"
    return f"{node} had {done} {but} when it was killed"


def done_to_file(file: FileWrite) -> str:
    """The operation without its data: truncates `log` (store.py:16)."""
    return f"{file.action}s {_object(file, '')}"


def _object(file: FileWrite, data: str) -> str:
    before = {"write": f"{data} to ".lstrip(), "rename": f"`{plain(file.source)}` to "}.get(file.action, "")
    return f"{before}`{plain(file.name)}`{file.line and f' ({file.line})'}"
