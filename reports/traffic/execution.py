"""The source lines that external servers executed, and the reads, writes and waits between them."""

from bisect import bisect_right
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Literal, NamedTuple

StepKind = Literal[
    "lines",
    "read",  # The task has read the bytes at `offsets` of a connection.
    "send",
    "file",  # It is about to change or sync a file.
    "suspend",  # A fault suspends it.
    "poll",  # It looks for more input.
    "sleep",  # It may wait for a lock, a channel or a timer.
    "exit",  # A goroutine ends.
    "idle",  # All tasks of the server wait.
    "start",  # The server restarts.
    "gap",  # The recording pauses.
]


@dataclass(frozen=True, eq=False)
class SourceFile:
    """`path` is as reports show it. `modified` is in seconds since 1970."""

    path: str
    text: str = field(repr=False)
    modified: float = 0.0

    @cached_property
    def lines(self) -> list[str]:
        return self.text.split("\n")


class Line(NamedTuple):
    file: SourceFile
    number: int


class Step(NamedTuple):
    """A `task` is a thread or a goroutine. `connection` is that of a `Transfer`, or 0 for UDP and the loopback."""

    kind: StepKind
    time: int
    task: int = 0
    lines: Sequence[Line] = ()
    connection: int = 0
    offsets: range = range(0)
    file_call: int = 0
    """The `number` of a `FileCall`."""


@dataclass(frozen=True)
class Execution:
    """The `steps` of each server, in order. `problem` says in one line why source is missing."""

    steps: Mapping[str, Sequence[Step]] = field(default_factory=dict)
    problem: str = ""


class Intervals:
    """A set of times on each server, built from closed intervals such as `("n1", 100, 200)`."""

    def __init__(self, intervals: Iterable[tuple[str, int, int]]) -> None:
        # Starts and exclusive ends alternate, as in [100, 201, 500, 601]. A time is inside after an odd number of them.
        self._bounds: dict[str, list[int]] = {}
        for server, first, last in sorted(intervals):
            bounds = self._bounds.setdefault(server, [])
            if bounds and first <= bounds[-1]:
                bounds[-1] = max(bounds[-1], last + 1)
            else:
                bounds += first, last + 1

    def has(self, server: str, time: int) -> bool:
        return bisect_right(self._bounds.get(server, ()), time) % 2 == 1


class Windows(NamedTuple):
    """When to record lines: around `key` events, around their `context`, and after the `restarts` in these times."""

    key: Intervals
    context: Intervals
    restarts: Intervals
