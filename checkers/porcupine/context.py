"""Lets a slow step of a model see how much time is left."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic


class StepTimeout(Exception):  # noqa: N818 (named as users of the standard library's timeouts expect)
    """Raised inside a step by `StepContext.check`, and caught by the check that called it."""


@dataclass(frozen=True, slots=True)
class StepContext:
    """Given to a model's `step_context`, so that a long step can end when the check's timeout does.

    What a step returns after that is not looked at.
    """

    deadline: float | None = None
    """When the check ends, on `clock`; None if it has no timeout."""
    clock: Callable[[], float] = monotonic

    @property
    def remaining(self) -> float | None:
        """The seconds that are left, 0 when time is up, None without a limit: a timeout for what the step waits for."""
        return None if self.deadline is None else max(0.0, self.deadline - self.clock())

    @property
    def expired(self) -> bool:
        """Whether time is up."""
        return self.deadline is not None and self.clock() >= self.deadline

    def check(self) -> None:
        """End the step here if time is up."""
        if self.expired:
            raise StepTimeout
