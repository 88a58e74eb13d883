"""Pauses threads inside and between recorded calls. Under the GIL, short calls would hardly ever be interrupted.

A *location* is an instruction, or the start of a recorded method. On its n-th visit, it pauses with a probability of
at most 1/√n, so rare paths get their share of the pauses. A pause only selects a schedule, and never changes a result.
"""

import asyncio
import threading
from collections.abc import Hashable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from random import Random
from typing import Final

from splitbrain.support.real_time import sleep

from .stepping import stepping

MAX_PAUSES: Final = 12
"""The limit for one call."""
_MEAN_PAUSES: Final = 4
"""Long calls lower their probabilities to expect this many pauses, so that they do not spend them all at the start."""
_PAUSE_SECONDS: Final = (1e-6, 1e-6, 1e-4, 1e-3)


class Shaker:
    """Chooses the pauses of one recorder. It has no lock, because a lost update only changes a probability."""

    def __init__(self, is_enabled: bool) -> None:
        self._is_enabled = is_enabled
        self._random = Random()
        self._visits: dict[Hashable, int] = {}
        self._call_weights: dict[str, float] = {}  # the sum of the weights in each method's last call
        self._threads: set[int] = set()

    def before_call(self, method: str) -> None:
        """Perhaps pause between two calls, such as an acquire and its release."""
        if self._has_other_threads():
            self._pause(self._visit(method))

    def during_call(self, method: str, is_block: bool = False) -> AbstractContextManager[None]:
        """Pause in the functions that this thread calls. `is_block` says that the body is a `with` block."""
        may_await = is_block and asyncio._get_running_loop() is not None
        return self._shaking(method) if self._has_other_threads() and not may_await else nullcontext()

    @contextmanager
    def _shaking(self, method: str) -> Iterator[None]:
        scale = _MEAN_PAUSES / max(_MEAN_PAUSES, self._call_weights.get(method, 0))
        call_weight, pauses = 0.0, 0

        def on_step(location: Hashable) -> None:
            nonlocal call_weight, pauses
            weight = self._visit(location)
            call_weight += weight
            if pauses < MAX_PAUSES:
                pauses += self._pause(weight * scale)

        try:
            with stepping(on_step):
                yield
        finally:
            self._call_weights[method] = call_weight

    def _has_other_threads(self) -> bool:
        """A pause cannot switch tasks, so an event loop is paused only if another thread uses the recorder too."""
        if not self._is_enabled:
            return False
        self._threads.add(threading.get_ident())
        return threading.active_count() > 1 and (len(self._threads) > 1 or not asyncio._get_running_loop())

    def _visit(self, location: Hashable) -> float:
        """Count a visit, and return the location's weight."""
        visits = self._visits[location] = self._visits.get(location, 0) + 1
        return float(visits**-0.5)

    def _pause(self, probability: float) -> bool:
        is_chosen = self._random.random() < probability
        if is_chosen:
            sleep(self._random.choice(_PAUSE_SECONDS))
        return is_chosen
