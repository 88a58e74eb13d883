"""Lets an event loop run inside another one, such as that of a notebook or a real-time runtime."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
lazy import asyncio


@contextmanager
def own_loop() -> Iterator[None]:
    """Hide the running event loop, if any, so that another can run. The outer loop is blocked meanwhile anyway."""
    if "asyncio" not in sys.modules:  # Then no loop runs, and a simulated run need not load it.
        yield
        return
    outer = asyncio._get_running_loop()
    if outer is None:
        yield
        return
    task = asyncio.current_task(outer)
    if task is not None:
        asyncio._leave_task(outer, task)
    asyncio._set_running_loop(None)
    try:
        yield
    finally:
        asyncio._set_running_loop(outer)
        if task is not None:
            asyncio._enter_task(outer, task)
