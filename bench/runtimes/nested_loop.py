"""Runs an event loop inside another one: a notebook has one of its own, and so have worlds that are not simulated."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def own_loop() -> Iterator[None]:
    """Hide the event loop that this is called from, if any, so that another can run: the outer one waits anyway."""
    if "asyncio" not in sys.modules:  # Then no loop runs, and a simulated run need not load it.
        yield
        return
    import asyncio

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
