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
class Change:
    """What a step changed at its node: `path` leads there through attributes, keys and positions.

    Where something grew at its end, `after` holds only what was added, and `added` is true. `stored` tells what is on
    disk from what is in memory.
    """

    path: tuple[object, ...]
    before: object
    after: object
    added: bool = False
    stored: bool = False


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
    handler: str = ""
    after_sync: tuple[str, ...] = ()
    """The keys that the handler wrote to disk after its sync."""


@dataclass(frozen=True, slots=True)
class Sent:
    """A message as the event log has it: the name of its class, and its fields."""

    type: str
    fields: Mapping[str, object]


MOST: Final = 100_000
"""Maximum number of events that are kept uncompressed, and from which a story is told."""
