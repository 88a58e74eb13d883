"""Formats an event as a row. The page, the terminal and the JSON output all show these rows."""

from collections.abc import Iterator, Sequence
from itertools import takewhile
from operator import eq
from typing import Final, NamedTuple

from msgspec import UNSET

from ..words import clipped, counted
from .schema import COMPLETES, Change, Event, FileCall, Json, Message
from .state import field_changes
from .values import has_key, path_text, text

NEMESIS: Final = "nemesis"
LONGEST: Final = 300
"""The maximum length of a part of a row. The event itself has the complete data."""

_IDS: Final = ("id", "in_reply_to", "msg_id", "number", "operation", "request_id")
"""Common names of the fields that number requests. They come last, so that a short row shows the other fields."""


class Row(NamedTuple):
    """For example `Row("c0 → s1", "Put", 'key=x value=1', "store.x: unset → 1")`."""

    place: str
    label: str
    detail: str
    effect: str

    @property
    def text(self) -> str:
        """The row without its place."""
        event = f"{self.label} {self.detail}".strip()
        return f"{event} ⇒ {self.effect}" if self.effect else event

    @property
    def nodes(self) -> list[str]:
        """The node, or the sender and the receiver."""
        return [] if self.place in ("", NEMESIS) else self.place.split(" → ")

    @property
    def line(self) -> str:
        return f"{self.place}: {self.text}" if self.place else self.text

    def fitted(self, width: int) -> str:
        """The text in `width` characters. The detail gives way to the first part of the effect."""
        if len(self.text) <= width or not self.effect:
            return clipped(self.text, width)
        first, _, others = self.effect.partition("; ")
        room = max(width // 4, width - len(f"{self.label}  ⇒ {first}") - bool(others))
        detail = self.detail
        if len(detail) > room:
            whole_words = detail[:room].rpartition(" ")[0]
            detail = f"{whole_words}…" if whole_words else clipped(detail, room)
        return clipped(self._replace(detail=detail).text, width)


def row_of(event: Event, keys: Sequence[str] = ()) -> Row:
    """The row of an event. Changes of the `keys` come first."""
    label, detail = _label_and_detail(event)
    return Row(*(clipped(part, LONGEST) for part in (_place(event), label, detail, "; ".join(_effects(event, keys)))))


def message_text(message: Message, limit: int = 60) -> str:
    """The content of a message, without its type. `limit` applies to each field."""
    telling_first = sorted(message.fields.items(), key=lambda field: _field_order(*field))
    fields = [f"{name}={_field_text(value, limit)}" for name, value in telling_first]
    size = counted(message.size, "byte") if message.size and not fields else ""
    return " ".join(filter(None, (*fields, message.data or size)))


def change_text(change: Change, limit: int = 40) -> str:
    """A change, such as `term: 1 → 2` or `log += [7]`."""
    if change.action == "append":
        return f"{path_text(change.path)} += {text(change.after, limit)}"
    if change.before and type(change.before) is type(change.after) is str and change.after.startswith(change.before):
        return f"{path_text(change.path)} += {text(change.after.removeprefix(change.before), limit)}"
    before, after = text(change.before, 10_000), text(change.after, 10_000)
    common = sum(takewhile(bool, map(eq, before, after)))
    if common > limit // 2 and max(len(before), len(after)) > limit:  # Show long values where they differ.
        start = common - limit // 4
        before, after = f"…{before[start:]}", f"…{after[start:]}"
    return f"{path_text(change.path)}: {clipped(before, limit)} → {clipped(after, limit)}"


def ordered_changes(event: Event, keys: Sequence[str]) -> list[Change]:
    """The changes of an event, field by field. Those of the `keys` come first, and those of subnodes last."""

    def order(change: Change) -> tuple[bool, ...]:
        is_in_subnode = "/" in "".join(change.path[:2])
        is_elsewhere = not has_key(change.path, keys)
        lacks_key = not (has_key(change.before, keys) or has_key(change.after, keys))
        is_minor = _says_little(change.before) and _says_little(change.after)
        return is_elsewhere, change.is_on_disk, is_in_subnode, lacks_key, is_minor

    changes = [field for change in event.changes for field in field_changes(change)]
    return sorted(changes, key=order) if changes[1:] else changes


def file_text(file: FileCall) -> str:
    """A file system call without its data, such as `write log, 20 bytes at offset 160`."""
    call = f"{'lost ' * file.lost}{'interrupted ' * file.interrupted}{file.call} {file.path}".strip()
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
        name = (
            f"#{message.connection}" if message.is_decoded else message.type
        )  # Transactions interleave by connection.
        return f"{fate} {name}".strip(), f"{message_text(message)} {event.text}".strip()
    if event.kind == "file" and event.files:
        return file_text(event.files[0]) + ":" * bool(
            event.files[0].data
        ), f"{event.files[0].data} {event.text}".strip()
    if event.kind == "role":
        return "role", _role_change(event) + " (polled)" * event.approximate_time
    if event.kind in ("timer", "log", "event", "crash"):
        return event.kind, event.text
    return event.text or event.kind, ""


def _effects(event: Event, keys: Sequence[str]) -> Iterator[str]:
    yield from (f"raised {error}" for error in event.errors[-1:])
    if event.kind == "invoke":  # The client only stores the request and sends it.
        return
    if COMPLETES in event.details:
        yield "completes the operation"
        return
    if event.previous_role is not None and event.kind not in ("role", "kill", "start"):
        yield _role_change(event)
    if event.kind != "file":
        yield from map(file_text, sorted(event.files, key=lambda file: file.call == "create")[:4])
    yield from map(change_text, ordered_changes(event, keys)[:3])
    if event.kind != "send" and event.sends:
        first = event.sends[0].message
        if first.is_decoded:
            yield first.data
        elif all(send.message == first for send in event.sends):
            yield f"sends {first.type} {message_text(first)}".strip()
        else:
            yield f"sends {', '.join(dict.fromkeys(send.message.type for send in event.sends))}"
    elif event.kind == "deliver" and event.code and not (event.changes or event.files or event.errors):
        yield "no recorded change"


def _field_order(name: str, value: Json) -> tuple[bool, bool]:
    return name in _IDS or _says_little(value), isinstance(value, dict)


def _field_text(value: Json, limit: int) -> str:
    is_word = isinstance(value, str) and value.isidentifier() and value not in ("null", "true", "false", "unset")
    return clipped(value, limit) if is_word else text(value, limit)


def _says_little(value: Json) -> bool:
    """Whether a value is empty, or a large number such as a timestamp or a request id."""
    return value in (UNSET, None, [], {}) or (type(value) in (int, float) and abs(value) > 1_000_000)


def _role_change(event: Event) -> str:
    role = event.role or "no role"
    return f"{event.previous_role} → {role}" if event.previous_role else role
