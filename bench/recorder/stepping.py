"""Reports a thread's steps to a callback, without disturbing coverage.py or a debugger.

A *step* is an instruction that may access shared data. Lines would be too coarse to split `self.total += 1`.

It uses `sys.monitoring`, which several tools can share.
"""

import contextlib
import os
import sys
import threading
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager, suppress
from dis import opmap
from types import CodeType
from typing import Any, Final

type OnStep = Callable[[Hashable], None]
"""Receives the location of a step."""

MAX_EVENTS: Final = 10_000
"""The number of hook events that one call may cause. The rest of the call runs without a hook."""

_ACCESSES: Final = ("_ATTR", "_GLOBAL", "_DEREF", "_SUBSCR", "_SLICE", "BINARY_OP", "CONTAINS_OP", "FOR_ITER", "_WITH")
_STEP_OPCODES: Final = {code for name, code in opmap.items() if name.startswith("CALL") or name.endswith(_ACCESSES)}
_RECORDING_CODE: Final = (os.path.dirname(__file__) + os.sep, contextlib.__file__)


@contextmanager
def stepping(on_step: OnStep) -> Iterator[None]:
    """Report this thread's steps. If nested, the outer use wins."""
    remove_hook = _MONITOR.install(on_step)
    try:
        yield
    finally:
        remove_hook()


def is_recording_code(code: CodeType) -> bool:
    """Return whether the code belongs to the recorder, instead of the object or its test."""
    return code.co_filename.startswith(_RECORDING_CODE)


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
