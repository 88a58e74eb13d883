"""Tunes the garbage collector for code that creates many objects and few cycles."""

import gc
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

SIMULATION_GC_THRESHOLD: Final = 20_000
"""The collection threshold during a simulation. Python defaults to 2,000."""

_disable_lock = threading.Lock()
"""Held by the caller that disabled the collector."""

_threshold_lock = threading.Lock()
"""Held by the caller that raised the threshold."""


@contextmanager
def without_collector() -> Iterator[None]:
    """Disable the collector while creating many acyclic objects. Collections would double the time and free nothing.

    With nested or concurrent calls, only the first disables and re-enables the collector, so it is never left disabled.
    """
    if not gc.isenabled() or not _disable_lock.acquire(blocking=False):
        yield
        return
    try:
        gc.disable()
        yield
    finally:
        gc.enable()
        _disable_lock.release()


@contextmanager
def loading_modules() -> Iterator[None]:
    """Disable the collector during imports, then freeze all objects, since modules live until exit.

    Use this only in Splitbrain's entry points: a library must not reconfigure its user's process.
    """
    with without_collector():
        yield
        gc.freeze()


@contextmanager
def rare_collections() -> Iterator[None]:
    """Collect less often, which saves about 5% of a simulation's time. Of overlapping calls, only the first acts."""
    if not _threshold_lock.acquire(blocking=False):
        yield
        return
    before = gc.get_threshold()
    try:
        if before[0]:  # 0 turns the collector off
            gc.set_threshold(max(SIMULATION_GC_THRESHOLD, before[0]), *before[1:])
        yield
    finally:
        gc.set_threshold(*before)
        _threshold_lock.release()
