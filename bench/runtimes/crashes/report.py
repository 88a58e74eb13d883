"""A failure in a server's log, as data: its error, its stack traces, and the frame that identifies it."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, IntEnum, auto
from pathlib import PurePosixPath
from typing import Final, NamedTuple

from splitbrain.reports.model.origin import CRASH, LogKind, Origin

from .crash import MAX_TAIL_CHARS, without_values
from .error_kinds import ErrorKind

MAX_SHOWN_FRAMES: Final = 8
MAX_PATTERN_CHARS: Final = 100
_ERROR_STEM: Final = re.compile(r"[A-Za-z][A-Za-z_. -]{2,60}")


class Owner(IntEnum):
    """The author of a frame's code. A lower value is more likely to contain the bug."""

    PROGRAM = 0
    DEPENDENCY = 1
    RUNTIME = 2


class Catcher(Enum):
    """The code that has caught an error, and logged it."""

    RUNTIME = auto()
    FRAMEWORK = auto()
    UNKNOWN = auto()
    """A framework, or the program itself."""


class Frame(NamedTuple):
    """A stack frame. Without debug information, `path` is that of the binary, and `line` is 0."""

    owner: Owner
    path: str
    line: int
    function: str = ""

    @property
    def file(self) -> str:
        return PurePosixPath(self.path).name

    def __str__(self) -> str:
        location = f"{self.file}:{self.line}" if self.line else self.file
        return f"{location} in {self.function}" if self.function else location


class Stack(NamedTuple):
    """The `frames` are innermost first, and there is at least one."""

    frames: Sequence[Frame]
    title: str = ""

    @property
    def culprit(self) -> Frame:
        """The innermost frame in the program's own code, or else in a dependency, or else in the runtime."""
        return min(self.frames, key=lambda frame: frame.owner)


@dataclass(frozen=True)
class Report:
    """One logged failure.

    Attributes:
        kind: The type of the report, such as `panic`.
        error: The message, such as `KeyError: 'x'`.
        stacks: One stack trace, or one for each access of a race. A match of the user's pattern has none.
        reason: The part of the error that is the same in every run. By default, its values are masked.
        is_in_main_thread: Whether the process usually exits next.
        error_kind: Its possible causes.
        catcher: The code that has logged it.
    """

    kind: LogKind
    error: str
    stacks: Sequence[Stack] = ()
    reason: str = ""
    is_in_main_thread: bool = False
    error_kind: ErrorKind = ErrorKind.OTHER
    catcher: Catcher = Catcher.RUNTIME

    @property
    def culprit(self) -> Frame | None:
        """The frame to blame. Either access of a race may come first, so the choice ignores their order."""
        return min((stack.culprit for stack in self.stacks), default=None)

    @property
    def summary(self) -> str:
        """For example, `KeyError: 'x' (store.py:42 in apply)`."""
        error = self.error[:MAX_TAIL_CHARS]
        return f"{error} ({self.culprit})" if self.culprit else error

    @property
    def origin(self) -> Origin:
        reason = self.reason or without_values(self.error[:MAX_TAIL_CHARS])
        if (frame := self.culprit) is None:
            return Origin(CRASH, reason, self.kind)
        return Origin(CRASH, reason, self.kind, file=frame.file, function=frame.function, line=frame.line)

    @property
    def traceback(self) -> tuple[str, ...]:
        """The frames outside the runtime, outermost first, as for the crash of a Python node."""
        lines: list[str] = []
        for stack in self.stacks:
            frames = [frame for frame in stack.frames if frame.owner != Owner.RUNTIME] or stack.frames
            start = max(0, frames.index(stack.culprit) - 1)  # Keep the call that failed, but not a library's internals.
            printed_frames = reversed(frames[start : start + MAX_SHOWN_FRAMES // len(self.stacks)])
            if stack.title:
                lines += (f"{stack.title}:", *(f"  {frame}" for frame in printed_frames))
            else:
                lines += map(str, printed_frames)
        return tuple(lines)

    @property
    def ignore_pattern(self) -> str:
        r"""A regular expression for this failure's `summary` in any run: `KeyError.*\(store\.py:\d+ in apply\)`.

        It has no quotes or dollar signs, so that it can be pasted into Python, YAML or a shell.
        """
        if (frame := self.culprit) is None:  # The numbers in the line differ between runs.
            return re.sub(r"\d+", r"\\d+", _escaped(self.summary[:MAX_PATTERN_CHARS]))
        stem = _ERROR_STEM.search(self.error[:MAX_TAIL_CHARS])
        location = _escaped(str(frame))
        if frame.function:  # Edits move lines, but not functions.
            location = location.replace(f":{frame.line} in ", r":\d+ in ")
        return rf"{stem[0].strip() if stem else ''}.*\({location}\)"


def _escaped(text: str) -> str:
    return re.sub(r"""['"$]""", ".", re.sub(r"[\\^.*+?()\[\]{}|]", r"\\\g<0>", text))
