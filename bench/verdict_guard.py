"""Protects a failure's verdict from errors in later work, such as tracing and shrinking."""

import os
import sys
from collections.abc import Callable
from types import TracebackType
from typing import Final, Self
lazy from traceback import extract_tb, format_exception

from splitbrain.errors import SplitbrainError
from splitbrain.support.memory_limit import OUT_OF_MEMORY
lazy from splitbrain.reports.formatting.text import printable
lazy from splitbrain.support.tracebacks import is_own

TRACEBACK: Final = "SPLITBRAIN_TRACEBACK"
"""The environment variable that prints the traceback of an error."""


class VerdictGuard:
    """A context manager that suppresses Ctrl-C, `sys.exit` and exceptions once `has_failed` returns true.

    `notes` then explains why the `work` did not finish. The caller must show these notes.
    """

    def __init__(self, work: str, has_failed: Callable[[], object] = lambda: True) -> None:
        self.notes: tuple[str, ...] = ()
        self.interrupted = False
        self._work = work
        self._has_failed = has_failed

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool:
        if not isinstance(error, Exception | KeyboardInterrupt | SystemExit) or not self._has_failed():
            return False
        self.interrupted = isinstance(error, KeyboardInterrupt)
        ending = "was interrupted" if self.interrupted else f"did not finish: {_reason(error)}"
        self.notes += (f"the failure is kept, but {self._work} {ending}",)
        if not self.interrupted and os.environ.get(TRACEBACK):
            _print_traceback(error)
        return True


def _reason(error: BaseException) -> str:
    if isinstance(error, SplitbrainError | OSError):
        return str(error)
    if isinstance(error, MemoryError):
        return OUT_OF_MEMORY
    frame = extract_tb(error.__traceback__)[-1]
    location = f"{os.path.basename(frame.filename)}:{frame.lineno} in {frame.name}"
    if isinstance(error, SystemExit):
        return f"sys.exit was called ({location})"
    kind = "" if is_own(frame.filename) else "internal error: "  # The user's model may raise, too.
    return f"{kind}{type(error).__name__}: {error} ({location}; set {TRACEBACK}=1 for the traceback)"


def _print_traceback(error: BaseException) -> None:
    for line in "".join(format_exception(error)).splitlines():
        sys.stderr.write(f"{printable(line)}\n")
