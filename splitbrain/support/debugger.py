"""Detects pdb and the other debuggers that are based on `bdb`, without importing them."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
lazy from traceback import walk_tb


def is_under_debugger() -> bool:
    """Return whether a debugger started this program. After `continue`, pdb may have no trace function."""
    return bool(_debugger_functions(sys._getframe()))


def is_at_breakpoint(frame: FrameType | None) -> bool:
    """Return whether the thread with this innermost frame is stopped in a debugger."""
    return any(name.startswith("dispatch_") for name in _debugger_functions(frame))


def is_debugger_exit(error: BaseException) -> bool:
    """Return whether the exception means that the user quit the debugger."""
    if isinstance(error, SystemExit):  # After `breakpoint()`, pdb calls `sys.exit`.
        return any(frame.f_globals.get("__name__") == "pdb" for frame, _ in walk_tb(error.__traceback__))
    bdb = sys.modules.get("bdb")
    return bdb is not None and isinstance(error, bdb.BdbQuit)


@contextmanager
def breakpoints_disabled() -> Iterator[None]:
    """Ignore breakpoints, so that an internal rerun does not stop at them a second time."""
    bdb, hook = sys.modules.get("bdb"), sys.breakpointhook
    enabled = [each for each in bdb.Breakpoint.bpbynumber if each and each.enabled] if bdb else []
    sys.breakpointhook = lambda *arguments, **keywords: None
    for each in enabled:
        each.disable()
    try:
        yield
    finally:
        sys.breakpointhook = hook
        for each in enabled:
            each.enable()


def _debugger_functions(frame: FrameType | None) -> list[str]:
    names = []
    while frame is not None:
        if frame.f_globals.get("__name__") == "bdb":
            names.append(frame.f_code.co_name)
        frame = frame.f_back
    return names
