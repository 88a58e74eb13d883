"""Counts the time, configurations and memory of a search, and stops it at a limit."""

from collections.abc import Callable
from enum import IntEnum
from typing import Final

from msgspec import Struct, field

from splitbrain.support.real_time import monotonic


class StopReason(IntEnum):
    """Why a search gave up."""

    NONE = 0
    TIME = 1
    CONFIGURATIONS = 2  # Too many search states. Each search counts these itself; `Meter` does not.
    MEMORY = 3
    STOPPED = 4  # Cancelled through `Limits.stop`.


class Limits(Struct, frozen=True):
    """Limits on wall-clock seconds (counted from creation), configurations and bytes. None means unlimited.

    Another thread can cancel the search within 50 milliseconds by setting `stop[0]`.
    """

    seconds: float | None = None
    configurations: int | None = None
    bytes: int | None = None
    stop: bytearray = field(default_factory=lambda: bytearray(1))
    started_at: float = field(default_factory=monotonic)

    @property
    def remaining_seconds(self) -> float | None:
        """The remaining seconds, or None if unlimited."""
        return None if self.seconds is None else max(0.0, self.started_at + self.seconds - monotonic())


NO_LIMITS: Final = Limits()


class LimitReachedError(Exception):
    """A limit was reached. The argument is the `StopReason`."""


class Meter:
    """Raises LimitReachedError on cancellation, or at the time or memory limit."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self._ticks = 0
        self._used_bytes: Callable[[], int] | None = None

    def tick(self) -> None:
        """Count one step, and check the limits periodically."""
        self._ticks += 1
        if self._ticks % 64 == 0:
            self.check_limits()

    def check_limits(self) -> None:
        """Raise LimitReachedError if a limit was reached or the search was cancelled."""
        limits = self._limits
        if limits.stop[0]:
            raise LimitReachedError(StopReason.STOPPED)
        if limits.remaining_seconds == 0:
            raise LimitReachedError(StopReason.TIME)
        if limits.bytes is not None and self._used_bytes is not None and self._used_bytes() > limits.bytes:
            raise LimitReachedError(StopReason.MEMORY)

    def track_memory(self, used_bytes: Callable[[], int]) -> None:
        """Set the function that reports the current memory use, in bytes."""
        self._used_bytes = used_bytes
