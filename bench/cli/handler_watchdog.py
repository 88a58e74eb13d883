"""Reports a handler that does not return, such as an infinite loop, and eventually interrupts the run.

A *handler* is a node's method for one event. The simulator is blocked while it runs, so a second thread samples the
stack. It watches the frame that the simulator's loop has called, and reports a location in the user's code:

    kind of system    stack, from the outside in                                  watched       reported
    Python nodes      loop → on_message → helper                                  on_message    on_message
    service           loop → our wrapper → asyncio → user's coroutine → helper    our wrapper   helper

A *service* is the user's ordinary asyncio or threaded code, run in the simulator.
"""

import _thread
import sys
import threading
import types
from collections.abc import Iterator
from typing import Final

import click

from splitbrain.reports.formatting.text import printable
from splitbrain.support.background import PeriodicThread
from splitbrain.support.debugger import is_at_breakpoint

WARN_SECONDS: Final = 5
INTERRUPT_SECONDS: Final = 60

# Module names, or parts of them: the simulator's loop, the wrappers of services, and their threads.
SIMULATOR: Final = "bench.runtimes.node_simulator.loop"
SERVICES: Final = ".bench.runtimes.services."
THREADS: Final = "splitbrain.bench.runtimes.services.threads"


def watch_handlers() -> None:
    """Start a daemon thread that samples the calling thread's stack once per second.

    Wall time never decides a verdict, because an interrupted run has none.
    """
    PeriodicThread(_watch(threading.get_ident())).start()


def _watch(thread: int) -> Iterator[float]:
    previous_handler, seconds = None, 0
    while True:
        yield 1
        frame = sys._current_frames().get(thread)
        handler = None if is_at_breakpoint(frame) else handler_of(frame)
        # Each call has its own frame object, so the same object means that the call has not returned.
        seconds = seconds + 1 if handler is not None and handler is previous_handler else 0
        previous_handler = handler
        if handler is not None and seconds in (WARN_SECONDS, INTERRUPT_SECONDS):
            reported = code_of(handler, frame)
            location = f"{reported.f_code.co_qualname} ({reported.f_code.co_filename}:{reported.f_lineno})"
            action = "Ctrl-C ends the run" if seconds == WARN_SECONDS else "the run is interrupted"
            click.echo(printable(f"splitbrain: {location} has not returned for {seconds} s: {action}"), err=True)
            if seconds == INTERRUPT_SECONDS:
                _thread.interrupt_main()


def handler_of(frame: types.FrameType | None) -> types.FrameType | None:
    """Return the frame of the handler that the simulator is waiting for, if any.

    For a service, this is Splitbrain's own frame, which is new for each event. The service's coroutines would look
    stuck, because they live as long as their connections.
    """
    while frame is not None and (caller := _caller(frame)) is not None:
        caller_module = _module(caller)
        module = _module(frame)
        # Whether the frame is in the caller's top-level package, which for the simulator is `splitbrain`.
        is_internal = module.startswith(caller_module.partition(".")[0])
        if caller_module.endswith(SIMULATOR) and (not is_internal or SERVICES in module):
            return frame
        frame = caller
    return None


def code_of(handler: types.FrameType, frame: types.FrameType | None) -> types.FrameType:
    """Return the frame to report: the handler, or for a service the innermost user code on the stack of `frame`."""
    if frame is not None and (threads := _threads()):
        # If the simulator is waiting for one of the service's threads, inspect that thread's stack.
        frame = threads.innermost(frame)
    while SERVICES in _module(handler) and frame is not None and frame is not handler:
        if SERVICES not in _module(frame) and _module(frame).partition(".")[0] not in sys.stdlib_module_names:
            return frame
        frame = _caller(frame)
    return handler


def _caller(frame: types.FrameType) -> types.FrameType | None:
    """Return the calling frame, crossing from a service's separate stack to the handler that waits for it."""
    threads = _threads()
    return frame.f_back if frame.f_back is not None or threads is None else threads.caller_of(frame)


def _threads() -> types.ModuleType | None:
    """The module of the services' threads, unless the main thread has not imported it, or is still doing so."""
    module = sys.modules.get(THREADS)
    return module if hasattr(module, "caller_of") and hasattr(module, "innermost") else None


def _module(frame: types.FrameType) -> str:
    return str(frame.f_globals.get("__name__"))
