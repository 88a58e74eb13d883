"""Reports a thread's steps to a callback, without disturbing coverage.py or a debugger.

A *step* is an instruction that may access shared data. Lines would be too coarse to split `self.total += 1`.

Python 3.12 and later have `sys.monitoring`, which several tools can share. Python 3.11 has one trace function per
thread, so ours forwards the events to that of coverage.py. A debugger changes its trace function at any time, so there
the profile function is used, and the steps are only calls and returns.
"""

import contextlib
import os
import sys
import threading
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager, suppress
from dis import opmap
from types import CodeType, FrameType
from typing import Any, Final, TypeAlias

OnStep: TypeAlias = Callable[[Hashable], None]
"""Receives the location of a step."""

MAX_EVENTS: Final = 10_000
"""The number of hook events that one call may cause. The rest of the call runs without a hook."""

_ACCESSES: Final = ("_ATTR", "_GLOBAL", "_DEREF", "_SUBSCR", "_SLICE", "BINARY_OP", "CONTAINS_OP", "FOR_ITER", "_WITH")
_STEP_OPCODES: Final = {code for name, code in opmap.items() if name.startswith("CALL") or name.endswith(_ACCESSES)}
_RECORDING_CODE: Final = (os.path.dirname(__file__) + os.sep, contextlib.__file__)


@contextmanager
def stepping(on_step: OnStep, block: FrameType | None = None) -> Iterator[None]:
    """Report this thread's steps in new frames, and in the running frame `block`. If nested, the outer use wins."""
    if sys.version_info >= (3, 12):
        remove_hook = _MONITOR.install(on_step)
    else:
        remove_hook = _Tracer(on_step).install(block)
    try:
        yield
    finally:
        remove_hook()


def is_recording_code(code: CodeType) -> bool:
    """Return whether the code belongs to the recorder, instead of the object or its test."""
    return code.co_filename.startswith(_RECORDING_CODE)


class _Tracer:
    """The hook of one call on Python 3.11."""

    def __init__(self, on_step: OnStep) -> None:
        self._on_step = on_step
        self._events_left = MAX_EVENTS
        self._previous: Any = sys.gettrace()
        self._frames: dict[FrameType, Any] = {}  # with their previous trace functions

    def install(self, block: FrameType | None) -> Callable[[], None]:
        tool = type(getattr(self._previous, "__self__", self._previous))
        if self._previous is None or tool.__module__.partition(".")[0] == "coverage":
            if block:
                self._attach(block)
            sys.settrace(self._trace)
        elif sys.getprofile() is None and tool is not _Tracer:
            sys.setprofile(self._profile)
        return self._remove

    def _remove(self) -> None:
        """Remove only this hook, because a debugger may have replaced it."""
        self._events_left = 0
        if sys.gettrace() == self._trace:
            sys.settrace(self._previous)
        if sys.getprofile() == self._profile:
            sys.setprofile(None)
        for frame in [*self._frames]:
            self._detach(frame)

    def _attach(self, frame: FrameType) -> None:
        self._frames[frame] = frame.f_trace
        frame.f_trace, frame.f_trace_opcodes = self._trace, True

    def _detach(self, frame: FrameType) -> None:
        previous = self._frames.pop(frame, None)
        frame.f_trace_opcodes = False
        if frame.f_trace == self._trace:
            frame.f_trace = previous

    def _trace(self, frame: FrameType, event: str, argument: object) -> None:
        if self._previous and event != "opcode":
            self._forward(frame, event, argument)
        code = frame.f_code
        self._events_left -= 1
        if self._events_left < 0:
            self._remove()
        elif event == "opcode":
            if code.co_code[frame.f_lasti] in _STEP_OPCODES:
                self._on_step((id(code), frame.f_lasti))
        elif event == "return":
            self._detach(frame)
        elif event == "call" and frame.f_globals.get("__name__") == "bdb":
            self._remove()  # `breakpoint()` is taking over the frames, and pdb rejects opcode events.
        elif event == "call" and not is_recording_code(code):
            self._attach(frame)

    def _forward(self, frame: FrameType, event: str, argument: object) -> None:
        if event == "call":
            frame.f_trace = self._previous(frame, event, argument)
            sys.settrace(self._trace)  # The C tracer of coverage.py reinstalls itself at each call.
        elif previous := self._frames.get(frame):
            previous(frame, event, argument)

    def _profile(self, frame: FrameType, event: str, _argument: object) -> None:
        self._events_left -= 1
        if self._events_left < 0:
            self._remove()
        elif not is_recording_code(frame.f_code):
            self._on_step((id(frame.f_code), frame.f_lasti, event))


if sys.version_info >= (3, 12):

    class _Monitor:
        """The hook of all calls. Its events occur in every thread, so they share one budget, which each call refills.

        A call that blocks forever therefore does not slow down the rest of the process.
        """

        def __init__(self) -> None:
            self._lock = threading.RLock()
            self._callbacks: dict[int, OnStep] = {}  # by thread
            self._events_left = 0
            self._tool: int | None = None

        def install(self, on_step: OnStep) -> Callable[[], None]:
            thread = threading.get_ident()
            if thread in self._callbacks:
                return lambda: None
            with self._lock:
                self._callbacks[thread] = on_step
                self._events_left = MAX_EVENTS
                self._start()
            return lambda: self._remove(thread)

        def _remove(self, thread: int) -> None:
            with self._lock:
                del self._callbacks[thread]
                if not self._callbacks:
                    self._stop()

        def _start(self) -> None:
            for tool in (3, 4):  # The other ids are reserved.
                if self._tool is None:
                    with suppress(ValueError):  # Another tool has it.
                        sys.monitoring.use_tool_id(tool, "splitbrain.Recorder")
                        self._tool = tool
                        sys.monitoring.register_callback(tool, sys.monitoring.events.INSTRUCTION, self._on_instruction)
                        sys.monitoring.set_events(tool, sys.monitoring.events.INSTRUCTION)

        def _stop(self) -> None:
            tool, self._tool = self._tool, None
            if tool is not None:
                sys.monitoring.set_events(tool, 0)
                sys.monitoring.register_callback(tool, sys.monitoring.events.INSTRUCTION, None)
                sys.monitoring.free_tool_id(tool)

        def _on_instruction(self, code: CodeType, offset: int) -> Any:
            if is_recording_code(code) or code.co_code[offset] not in _STEP_OPCODES:
                return sys.monitoring.DISABLE
            self._events_left -= 1
            if self._events_left < 0:
                with self._lock:
                    self._stop()
            elif on_step := self._callbacks.get(threading.get_ident()):
                on_step((id(code), offset))
            return None

    _MONITOR: Final = _Monitor()
