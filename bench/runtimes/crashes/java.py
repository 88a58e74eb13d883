"""Parses the uncaught exception of a thread in the JVM."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Final

from .error_kinds import ErrorKind, kind_of, kind_of_chain
from .report import Frame, Owner, Report, Stack

HEADER: Final = re.compile(r'(?:Exception in thread "(?P<thread>[^"]*)" )+(?P<rest>.*)')
"""The JVM writes this separately from the exception, so the output of another thread may come between them."""
MAX_OTHER_LINES: Final = 20
"""How many lines of a long message, or of other threads, may interrupt a stack trace."""

_USUAL_EXCEPTION: Final = re.compile(r"((?:[\w$]+\.)+[A-Z][\w$]*|[\w$]+(Error|Exception))(:|$)")
_ANY_EXCEPTION: Final = re.compile(r"[A-Z][\w$]*(:|$)")
_FRAME: Final = re.compile(r"\tat (?:\S*/)?([\w$.<>-]+)\(([^():]*)(?::(\d+))?\)")
_RUNTIME_CLASS: Final = re.compile(r"(java|javax|jdk|sun|com\.sun|kotlin|kotlinx|scala|clojure)\.")
_DEPENDENCY_CLASS: Final = re.compile(r"(io\.netty|io\.grpc|com\.google|com\.fasterxml|org\.apache\.commons)\.")


@dataclass
class _Throwable:
    error: str
    frames: list[Frame] = field(default_factory=list)

    @property
    def kind(self) -> ErrorKind:
        code = " ".join(frame.function for frame in self.frames)
        is_own = any(frame.owner == Owner.PROGRAM for frame in self.frames[:1])
        return kind_of(self.error, error_class=self.error.partition(":")[0], code=code, is_raised_by_program=is_own)


def parse(header: re.Match[str], lines: Sequence[str]) -> Report | None:
    """Parse this, and return its root cause:

    Exception in thread "expiry" java.lang.IllegalStateException: no quota
        at Store.expire(Store.java:5)
    Caused by: java.lang.NumberFormatException: For input string: "x"
        at Store.quota(Store.java:3)
        ... 2 more
    """
    chain = _chain([header["rest"], *lines])
    frames = [frame for throwable in reversed(chain) for frame in throwable.frames]
    if not frames:
        return None
    return Report(
        "uncaught exception",
        chain[-1].error,
        [Stack(frames)],
        is_in_main_thread=header["thread"] == "main",
        error_kind=kind_of_chain([throwable.kind for throwable in chain]),
    )


def _chain(lines: Sequence[str]) -> list[_Throwable]:
    """Return the exception, followed by its causes."""
    chain: list[_Throwable] = []
    other_lines = 0
    for line, next_line in pairwise((*lines, "")):
        if chain and (frame := _FRAME.match(line)):
            chain[-1].frames.append(Frame(_owner(frame[1]), frame[2], int(frame[3] or 0), frame[1]))
        elif chain and line.startswith("Caused by: "):
            chain.append(_Throwable(line.removeprefix("Caused by: ")))
        elif not chain and (_USUAL_EXCEPTION.match(line) or (_ANY_EXCEPTION.match(line) and _FRAME.match(next_line))):
            chain.append(_Throwable(line))
        elif not line.startswith("\t"):
            other_lines += 1
            begins_other_trace = chain and chain[-1].frames and _USUAL_EXCEPTION.match(line)
            if begins_other_trace or other_lines > MAX_OTHER_LINES:
                break
    return chain


def _owner(method: str) -> Owner:
    if _RUNTIME_CLASS.match(method):
        return Owner.RUNTIME
    return Owner.DEPENDENCY if _DEPENDENCY_CLASS.match(method) else Owner.PROGRAM
