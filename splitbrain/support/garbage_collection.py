"""Python's garbage collector, which works less where many objects and hardly any cycles are made."""

import gc
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

OBJECTS: Final = 20_000
"""After so many new objects a simulation is searched for garbage, which Python does after 700."""

_off = threading.Lock()
"""Held by whoever has turned the collector off."""

_rare = threading.Lock()
"""Held by whoever has made it rare."""


@contextmanager
def without_collector() -> Iterator[None]:
    """Pause the garbage collector while many objects and no cycles are made.

    With collections in between that takes twice the time, and they find nothing.

    Of several threads, or of one within another, only the first turns the collector off, and turns it on again at its
    own end: it cannot stay off, however they overlap.
    """
    if not gc.isenabled() or not _off.acquire(blocking=False):
        yield
        return
    try:
        gc.disable()
        yield
    finally:
        gc.enable()
        _off.release()


@contextmanager
def loading_modules() -> Iterator[None]:
    """Pause the collector while modules are loaded, and never again look at what they hold: it stays to the end.

    For programs of our own. A library has no say in what its user's process does.
    """
    with without_collector():
        yield
        gc.freeze()


@contextmanager
def rare_collections() -> Iterator[None]:
    """Look for garbage less often, which spares a simulation a twentieth of its time. Threads are as above."""
    if not _rare.acquire(blocking=False):
        yield
        return
    before = gc.get_threshold()
    try:
        if before[0]:  # 0 turns the collector off
            gc.set_threshold(max(OBJECTS, before[0]), *before[1:])
        yield
    finally:
        gc.set_threshold(*before)
        _rare.release()
