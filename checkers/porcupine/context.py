"""Lets a slow step of a model see how much time is left."""

from collections.abc import Callable
from dataclasses import dataclass
from time import monotonic


class StepTimeout(Exception):  # noqa: N818 (named as users of the standard library's timeouts expect)
    """Raised inside a step by `StepContext.check`, and caught by the check that called it."""


@dataclass(frozen=True, slots=True)
class StepContext:
    """Passed to a model's `step_context`, so that a slow step can stop at the check's timeout.

    A result that is returned after the deadline is ignored.
    """

    deadline: float | None = None
    """When the check ends, on `clock`; None if it has no timeout."""
    clock: Callable[[], float] = monotonic

    @property
    def remaining(self) -> float | None:
        """The remaining seconds (at least 0), or None without a limit. Use it as the timeout of blocking calls."""
        return None if self.deadline is None else max(0.0, self.deadline - self.clock())

    @property
    def expired(self) -> bool:
        """Whether time is up."""
        return self.deadline is not None and self.clock() >= self.deadline

    def check(self) -> None:
        """Raise StepTimeout if the deadline has passed."""
        if self.expired:
            raise StepTimeout
