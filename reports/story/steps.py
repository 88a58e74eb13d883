"""The steps of an observed run: the event that a node handled, its state changes, and the messages that it sent."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final, Literal

Kind = Literal[
    "deliver",
    "timer",
    "start",
    "invoke",
    "send",
    "pass",
    "complete",
    "drop",
    "hold",
    "kill",
    "pause",
    "resume",
    "sync",
    "clock",
]

ABSENT: Final = "nothing"
"""Stands for a value that was not there, before or after."""


class FieldTuple(tuple[object, ...]):
    """A tuple whose places have names."""

    names: tuple[str, ...]

    def __new__(cls, items: Iterable[object], names: tuple[str, ...]) -> "FieldTuple":
        """A row of these items."""
        made = super().__new__(cls, items)
        made.names = names
        return made


@dataclass(frozen=True, slots=True)
class Call:
    """A function that ran in a step: the line at which it began or went on, and the ranges of lines that it ran."""

    file: str
    function: str
    entry: int
    lines: tuple[tuple[int, int], ...]


@dataclass(frozen=True, slots=True)
class FileWrite:
    """An operation of a program on the file `name`, in a `line` such as `store.py:25` ("" if that is not known).

    `source` is the former name of a renamed file. `syncing` says that the program has asked for a sync that covers it.
    """

    action: Literal["write", "truncate", "create", "rename", "remove"]
    name: str
    line: str = ""
    source: str = ""
    syncing: bool = False
    erased: bytes = b""
    """The data that it has cut off, or all that the file had which it has overwritten, replaced or removed."""


@dataclass(frozen=True, slots=True)
class Change:
    """What a step changed at its node: `path` leads there through attributes, keys and positions.

    Where something grew at its end, `after` holds only what was added, and `added` is true. `stored` tells what is on
    disk from what is in memory. The stored changes of a program have the `file` operation that they stand for.
    Those of a node have the `line` that wrote them, such as `store.py:25`.
    """

    path: tuple[object, ...]
    before: object
    after: object
    added: bool = False
    stored: bool = False
    file: FileWrite | None = None
    line: str = ""


@dataclass(frozen=True, slots=True)
class Step:
    """One event at a node. Where only messages are known, it may also `send` something, or `pass` an answer on.

    `time` is in nanoseconds, and `sent` when its message was sent. `subject` is the message, the name of the timer, or
    the operation. `caused_by` is the position of the step that sent the message or set the timer. `changes`, `sends`
    (who got which message), `answers` and `role` are what the handler did and what the node took itself for after it;
    they are only known where somebody has observed the run.
    """

    position: int
    time: int
    kind: Kind
    node: str
    src: str = ""
    subject: object = None
    sent: int = 0
    caused_by: int | None = None
    role: str = ""
    changes: tuple[Change, ...] = ()
    sends: tuple[tuple[str, object], ...] = ()
    answers: bool = False
    synced: bool = False
    after_sync: tuple[str, ...] = ()
    """The keys that the handler wrote to disk after its sync."""
    syncs: tuple[FileWrite, ...] = ()
    """The file operations of a program for which it has asked for a sync in this step."""
    calls: tuple[Call, ...] = ()
    """The functions of the system's own code that ran, in the order of their first calls."""
    errors: tuple[str, ...] = ()
    """The exceptions that arose in that code, caught or not, each with its line."""
    uncaught: str = ""
    """The first of them that has ended a task or a callback, with the name of the function that it has ended."""
    files: Mapping[str, bytes] | None = None
    """For the kill of a program, the content of each file that is left."""


@dataclass(frozen=True, slots=True)
class LastState:
    """A server at the end of a run: its timers, the number of messages on their way to it, and its memory.

    `waits` are the places at which the tasks of a program wait.
    """

    node: str
    is_up: bool
    timers: tuple[str, ...] = ()
    coming: int = 0
    waits: tuple[str, ...] = ()
    memory: Mapping[str, object] | None = None


@dataclass(frozen=True, slots=True)
class Sent:
    """A message as the event log has it: the name of its class, and its fields."""

    type: str
    fields: Mapping[str, object]


MOST: Final = 100_000
"""Maximum number of events that are kept uncompressed, and from which a story is told."""
