"""The simulator's raw recording of an observed run, as Python values. `from_steps.py` converts it to a trace."""

from collections.abc import Iterable, Mapping
from types import CodeType
from typing import Final, Literal

from msgspec import UNSET, Struct

from ..events.schema import Kind

ABSENT: Final = UNSET
"""Marks a value that did not exist before or after a change."""

MAX_UNCOMPRESSED_EVENTS: Final = 100_000
"""The maximum number of events that are kept uncompressed."""

HANDLED: Final = ("deliver", "timer", "start", "invoke")
"""The kinds of events for which a node runs a handler."""


class FieldTuple(tuple[object, ...]):
    """A copy of a named tuple."""

    _fields: tuple[str, ...]

    def __new__(cls, items: Iterable[object], names: tuple[str, ...]) -> FieldTuple:
        instance = super().__new__(cls, items)
        instance._fields = names
        return instance


class Call(Struct, frozen=True):
    """A function that ran in a step: the line at which it began or resumed, and the lines that it executed."""

    file: str
    code: CodeType
    entry: int
    depth: int
    lines: tuple[int, ...]


class FileWrite(Struct, frozen=True):
    """An operation of a service on the file `name`, at a `line` such as `store.py:25` ("" if that is not known).

    `source` is the former name of a renamed file. `offset` is where `data` was written, or the size after a truncation.
    `syncing` says that the service has asked for a sync that covers the operation.
    """

    action: Literal["write", "truncate", "create", "rename", "remove"]
    name: str
    line: str = ""
    source: str = ""
    offset: int = 0
    data: bytes = b""
    syncing: bool = False


class Change(Struct, frozen=True):
    """A change of a node's memory, or of its disk if it is `stored`. `path` has attributes and keys.

    If elements were `added` to a collection, `after` has only these. `line` is known only for writes to the disk.
    """

    path: tuple[object, ...]
    before: object
    after: object
    added: bool = False
    stored: bool = False
    line: str = ""


class Step(Struct, frozen=True):
    """An entry of the event log, with the effects of its handler.

    `subject` is the message, the name of the timer, or the operation. `caused_by` is the position of the step that sent
    the message or set the timer. `role` is the node's role after the handler.
    """

    position: int
    time: int
    kind: Kind
    node: str
    src: str = ""  # The sender, if the step receives a message. `sent` is when it was sent.
    subject: object = None
    sent: int = 0
    caused_by: int | None = None
    role: str = ""
    changes: tuple[Change, ...] = ()
    sends: tuple[tuple[str, object, str], ...] = ()
    """The receiver of each message, the message, and the line that sent it."""
    synced: bool = False  # Whether the handler asked for a sync.
    after_sync: tuple[str, ...] = ()
    """The keys that the handler wrote to disk after its sync."""
    files: tuple[FileWrite, ...] = ()
    """The file operations that a service made in this step, or lost in this kill."""
    syncs: tuple[FileWrite, ...] = ()
    """The file operations for which the service asked for a sync in this step."""
    logged: tuple[str, ...] = ()
    calls: tuple[Call, ...] = ()
    errors: tuple[str, ...] = ()
    """The exceptions that arose in the system's own code, caught or not, each with its line."""
    uncaught: str = ""
    """The first of them that ended a task or a callback, with the name of the function that it ended."""
    timers: tuple[str, ...] | None = None
    """The pending timers after the handler of a client node, if its operation is still open."""


class State(Struct, frozen=True):
    """A copy of a node's state. The disk of a service has the lines of each file."""

    memory: Mapping[str, object]
    disk: Mapping[str, object]


class RecordedSteps(Struct, frozen=True):
    """An observed run."""

    steps: tuple[Step, ...]
    snapshots: Mapping[tuple[float, float], Mapping[str, State]]
    """The state of each node at the start of each window of time."""
    positions: Mapping[tuple[str, object], int]
    """The number of steps before things that the event log lacks: `("start", unit)` and `("stop", unit)` of a fault,
    `("heal", None)`, and `("invariant", name)`."""
