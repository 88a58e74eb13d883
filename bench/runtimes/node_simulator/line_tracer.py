"""Records the lines of the system's own code that each handler runs, and the exceptions that arise there.

    with tracer.tracing("s1", None):
        ...  # run one of s1's handlers
    tracer.take("s1")  # its functions and lines, and errors such as "KeyError (x) at store.py:25"

It uses `sys.settrace`: Python calls `_on_call` for each new frame, and the function that this returns for each line,
exception and return in that frame.
"""

import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from dis import opname
from functools import cache
from inspect import CO_OPTIMIZED
from types import CodeType, FrameType
from typing import Any, Final, NamedTuple

from splitbrain.reports.formatting.text import sanitize_text
from splitbrain.reports.trace.steps import Call
from splitbrain.support.tracebacks import file_of

_CONTROL_FLOW_EXCEPTIONS: Final = (StopIteration, StopAsyncIteration, BlockingIOError)
"""Exceptions that iterators and event loops use for normal control flow."""


_NORMAL_EXIT_OPCODES: Final = ("RETURN_VALUE", "RETURN_CONST", "YIELD_VALUE", "RESUME")
"""A frame that exits without an exception is at one of these instructions."""


class TracedCode(NamedTuple):
    """The functions that one handler ran, all their exceptions, and the first exception that ended a task."""

    calls: tuple[Call, ...] = ()
    errors: tuple[str, ...] = ()
    uncaught: str = ""


@dataclass
class _Handler:
    """The record of one handler. `entries` has the file, the first line and the call depth of each function."""

    at_line: Callable[[str], None] | None
    entries: dict[CodeType, tuple[str, int, int]] = field(default_factory=dict)
    lines: dict[CodeType, set[int]] = field(default_factory=dict)
    errors: dict[tuple[type, int], str] = field(default_factory=dict)  # descriptions by the exception's class and id
    last_error: str = ""
    uncaught: str = ""


class LineTracer:
    """Traces the files for which `is_own` is true. Any debugger or coverage tool is suspended meanwhile."""

    def __init__(self, is_own: Callable[[str], bool]) -> None:
        self._is_own = cache(is_own)
        self._handlers: dict[str, _Handler] = {}
        self._current: _Handler | None = None

    def tracing(self, node: str, at_line: Callable[[str], None] | None) -> AbstractContextManager[None]:
        """Trace a node. `at_line` receives each line before it runs, and "" when control leaves the node's code."""
        return _Tracing(self, self._handlers.setdefault(node, _Handler(at_line)))

    def suspended(self) -> AbstractContextManager[None]:
        """Suspend tracing while Splitbrain does its own work in the middle of a handler."""
        return nullcontext() if self._current is None else _Tracing(self, None)

    def has_record(self, node: str) -> bool:
        """Return whether the node has a record that `take` has not removed yet."""
        return node in self._handlers

    def take(self, node: str) -> TracedCode:
        """Remove and return the calls and exceptions recorded for the node."""
        handler = self._handlers.pop(node, None)
        if handler is None:
            return TracedCode()
        calls = (
            Call(file, code, entry, depth, tuple(sorted(handler.lines.get(code) or {entry})))
            for code, (file, entry, depth) in handler.entries.items()
            if not code.co_name.startswith("<") and code.co_flags & CO_OPTIMIZED  # not a module or class body
        )
        return TracedCode(tuple(calls), tuple(dict.fromkeys(handler.errors.values())), handler.uncaught)

    def _on_call(self, frame: FrameType, event: str, argument: Any) -> Any:
        return self._on_event(frame, event, argument) if self._is_own(frame.f_code.co_filename) else None

    def _on_event(self, frame: FrameType, event: str, argument: Any) -> Any:
        handler = self._current
        code = frame.f_code
        if handler is None:
            return self._on_event

        if code not in handler.entries:
            handler.entries[code] = file_of(frame), frame.f_lineno or code.co_firstlineno, self._depth(frame, handler)
        if event == "line":
            handler.lines.setdefault(code, set()).add(frame.f_lineno)
        elif event == "exception":
            kind, error = argument[:2]
            handler.last_error = ""
            if issubclass(kind, Exception) and not issubclass(kind, _CONTROL_FLOW_EXCEPTIONS):
                description = f"{_format_error(error)} at {_line(frame)}"
                # An exception is reported in each frame that it passes. Keep the first line, where it arose.
                handler.last_error = handler.errors.setdefault((kind, id(error)), description)
        elif event == "return" and handler.last_error and not handler.uncaught and self._ends_task(frame):
            handler.uncaught = f"{handler.last_error}, which ends {code.co_name}"
        if handler.at_line is not None:
            handler.at_line(_line(self._caller(frame) if event == "return" else frame))
        return self._on_event

    def _depth(self, frame: FrameType, handler: _Handler) -> int:
        caller = self._caller(frame)
        entry = None if caller is None else handler.entries.get(caller.f_code)
        return 0 if entry is None else entry[2] + 1  # the caller's depth plus one

    def _ends_task(self, frame: FrameType) -> bool:
        """Return whether an exception is leaving the outermost frame of the system's own code."""
        return opname[frame.f_code.co_code[frame.f_lasti]] not in _NORMAL_EXIT_OPCODES and self._caller(frame) is None

    def _caller(self, frame: FrameType) -> FrameType | None:
        """Return the nearest calling frame in the system's own code, skipping libraries."""
        caller = frame.f_back
        while caller is not None and not self._is_own(caller.f_code.co_filename):
            caller = caller.f_back
        return caller


@dataclass
class _Tracing:
    """Replaces the trace function within a `with` block.

    This must not be a generator: coverage.py would see it return without seeing it resume, and lose the caller's lines.
    """

    tracer: LineTracer
    handler: _Handler | None

    def __enter__(self) -> None:
        self._previous_handler = self.tracer._current
        self._previous_trace = sys.gettrace()
        self.tracer._current = self.handler
        sys.settrace(None if self.handler is None else self.tracer._on_call)

    def __exit__(self, *exception: object) -> None:
        sys.settrace(self._previous_trace)
        self.tracer._current = self._previous_handler


def _line(frame: FrameType | None) -> str:
    return "" if frame is None else f"{file_of(frame)}:{frame.f_lineno}"


def _format_error(error: BaseException) -> str:
    """Format an exception's class and simple argument, without calling its `__str__`, which may be user code."""
    argument = error.args[0] if len(error.args) == 1 and type(error.args[0]) in (str, int) else ""
    return type(error).__name__ + (f" ({sanitize_text(str(argument), 60)})" if argument != "" else "")
