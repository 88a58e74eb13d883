"""Formats an event as a row. The page, the terminal and the JSON output all show these rows."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from ..words import clipped, counted
from .schema import Change, Event, FileCall, Message
from .values import path_text, text

NEMESIS: Final = "nemesis"
LONGEST: Final = 300
"""The maximum length of a part of a row. The event itself has the complete data."""


class Row(NamedTuple):
    """For example `Row("c0 → s1", "Put", 'key="x" value=1', "store.x: unset → 1")`."""

    place: str
    label: str
    detail: str
    effect: str

    @property
    def text(self) -> str:
        """The row without its place."""
        event = f"{self.label} {self.detail}".strip()
        return f"{event} ⇒ {self.effect}" if self.effect else event


def row_of(event: Event, keys: Sequence[str] = ()) -> Row:
    """The row of an event. Changes of the `keys` come first."""
    label, detail = _label_and_detail(event)
    return Row(*(clipped(part, LONGEST) for part in (_place(event), label, detail, _effect(event, keys))))


def message_text(message: Message, limit: int = 60) -> str:
    """The content of a message, without its type. `limit` applies to each field."""
    fields = [f"{name}={text(value, limit)}" for name, value in message.fields.items()]
    size = counted(message.size, "byte") if message.size and not fields else ""
    return " ".join(filter(None, (*fields, message.data or size)))


def change_text(change: Change, limit: int = 40) -> str:
    """A change, such as `term: 1 → 2` or `log += [7]`."""
    if change.action == "append":
        return f"{path_text(change.path)} += {text(change.after, limit)}"
    return f"{path_text(change.path)}: {text(change.before, limit)} → {text(change.after, limit)}"


def file_text(file: FileCall) -> str:
    """A file system call without its data, such as `write log, 20 bytes at offset 160`."""
    call = f"{'lost ' * file.lost}{file.call} {file.path}".strip()
    if file.new_path:
        return f"{call} → {file.new_path}"
    if file.size is None:
        return call
    if file.call != "write":
        return f"{call} to {counted(file.size, 'byte')}"
    return f"{call}, {counted(file.size, 'byte')}" + ("" if file.offset is None else f" at offset {file.offset:,}")


def _place(event: Event) -> str:
    if event.sender:
        return f"{event.sender} → {event.node}"
    if event.kind == "send" and event.sends:
        return f"{event.node} → {event.sends[0].to}"
    if event.server:
        return f"{event.node} → {event.server}" if event.kind == "invoke" else f"{event.server} → {event.node}"
    return event.node or (NEMESIS if event.kind in ("fault", "heal") else "")


def _label_and_detail(event: Event) -> tuple[str, str]:
    message = event.sends[0].message if event.kind == "send" and event.sends else event.message
    if message is not None:
        fate = {"drop": "dropped", "hold": "held", "send": "send"}.get(event.kind, "")
        return f"{fate} {message.type}".strip(), f"{message_text(message)} {event.text}".strip()
    if event.kind == "file" and event.files:
        return file_text(event.files[0]), f"{event.files[0].data} {event.text}".strip()
    if event.kind == "role":
        return "role", _role_change(event)
    if event.kind in ("timer", "log", "crash"):
        return event.kind, event.text
    return event.text or event.kind, ""


def _effect(event: Event, keys: Sequence[str]) -> str:
    parts = [f"raised {error}" for error in event.errors[:1]]
    if event.previous_role is not None and event.kind != "role":
        parts.append(_role_change(event))
    if event.kind != "file":
        parts += map(file_text, event.files)
    parts += map(change_text, event.changes[:3])
    return "; ".join(parts)


def _role_change(event: Event) -> str:
    role = event.role or "no role"
    return f"{event.previous_role} → {role}" if event.previous_role else role
