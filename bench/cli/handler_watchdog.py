"""Names a handler that does not return, such as an endless loop, and interrupts the run in the end.

The simulator cannot notice such a handler, because it waits for the handler.
"""

import _thread
import sys
import threading
import time
import types
from typing import Final

import click

from splitbrain.reports.formatting.text import printable
from splitbrain.support.debugger import is_at_breakpoint

SAY, END = 5, 60
"""Seconds after which a handler that has not returned is named, and after which the run is interrupted."""

SIMULATOR: Final = "bench.runtimes.simulated.loop"
SERVICES: Final = ".bench.runtimes.services."
THREADS: Final = "splitbrain.bench.runtimes.services.threads"


def watch_handlers() -> None:
    """Look at the main thread now and then, for as long as the process lives.

    The time decides no verdict: a run that is interrupted has none.
    """
    threading.Thread(target=_watch, args=(threading.get_ident(),), daemon=True).start()


def _watch(thread: int) -> None:
    last, looks = None, 0
    while True:
        time.sleep(1)
        frame = sys._current_frames().get(thread)
        handler = None if is_at_breakpoint(frame) else handler_of(frame)
        looks = looks + 1 if handler is not None and handler is last else 0
        last = handler
        if handler is not None and looks in (SAY, END):
            code = code_of(handler, frame)
            where = f"{code.f_code.co_qualname} ({code.f_code.co_filename}:{code.f_lineno})"
            what = "Ctrl-C ends the run" if looks == SAY else "the run is interrupted"
            click.echo(printable(f"splitbrain: {where} has not returned for {looks} s: {what}"), err=True)
            if looks == END:
                _thread.interrupt_main()


def handler_of(frame: types.FrameType | None) -> types.FrameType | None:
    """The frame of the handler that a simulation has called and waits for, if there is one.

    That of a service is ours, and new for each event: its own coroutines last as long as their connection.
    """
    while frame is not None and (caller := _caller(frame)) is not None:
        above, name = _module(caller), _module(frame)
        ours = name.startswith(above.partition(".")[0])
        if above.endswith(SIMULATOR) and (not ours or SERVICES in name):
            return frame
        frame = caller
    return None


def code_of(handler: types.FrameType, frame: types.FrameType | None) -> types.FrameType:
    """The user's code that the handler runs, where the innermost frame is this one: of a service, its coroutine."""
    if frame is not None and (threads := _threads()):
        frame = threads.innermost(frame)
    while SERVICES in _module(handler) and frame is not None and frame is not handler:
        if SERVICES not in _module(frame) and _module(frame).partition(".")[0] not in sys.stdlib_module_names:
            return frame
        frame = _caller(frame)
    return handler


def _caller(frame: types.FrameType) -> types.FrameType | None:
    """The frame that waits for this one: services have a stack of their own, for which a handler waits."""
    threads = _threads()
    return frame.f_back if frame.f_back is not None or threads is None else threads.caller_of(frame)


def _threads() -> types.ModuleType | None:
    """The module of the services' threads, unless the main thread has not imported it, or is still doing so."""
    module = sys.modules.get(THREADS)
    return module if hasattr(module, "caller_of") and hasattr(module, "innermost") else None


def _module(frame: types.FrameType) -> str:
    return str(frame.f_globals.get("__name__"))
