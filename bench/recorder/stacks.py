"""Formats the stacks of calls that raised or are still waiting, without the recorder's own frames."""

import sys
from collections.abc import Iterable, Iterator
from traceback import StackSummary, format_exception_only, walk_stack, walk_tb
from types import FrameType
from typing import Any

from .stepping import is_recording_code


class Tracebacks:
    """Formats each distinct traceback once. Keeping the exceptions instead would keep their frames' variables alive."""

    def __init__(self) -> None:
        self._texts: dict[object, str] = {}

    def text(self, error: BaseException) -> str:
        frames = [*walk_tb(error.__traceback__)]
        origin = (type(error), *((frame.f_code, line) for frame, line in frames))
        if origin not in self._texts:
            self._texts[origin] = _format(frames) + "".join(format_exception_only(error))
        return self._texts[origin]


def thread_stack(thread_id: int) -> str:
    frame = sys._current_frames().get(thread_id)
    frames = [*walk_stack(frame)] if frame else []
    while frames and frames[-1][0].f_globals.get("__name__") in ("threading", "concurrent.futures.thread"):
        frames.pop()  # Every thread starts with these.
    return _format(reversed(frames))


def coroutine_stack(coroutine: object) -> str:
    return _format(_awaiting_frames(coroutine))


def is_loop_closing() -> bool:
    """Return whether `asyncio.run` has finished its coroutine, and is cancelling the remaining tasks."""
    return any(frame.f_code.co_name == "_cancel_all_tasks" for frame, _ in walk_stack(sys._getframe()))


def _awaiting_frames(coroutine: Any) -> Iterator[tuple[FrameType, int]]:
    while frame := getattr(coroutine, "cr_frame", None):
        yield frame, frame.f_lineno
        coroutine = coroutine.cr_await


def _format(frames: Iterable[tuple[FrameType, int]]) -> str:
    shown = ((frame, line) for frame, line in frames if not is_recording_code(frame.f_code))
    return "".join(StackSummary.extract(shown).format())
