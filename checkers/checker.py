"""The checker interface and its resource budget. A checker examines a complete history, or one being recorded."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import wraps
from numbers import Real
from typing import TYPE_CHECKING, Any, Final, Protocol, runtime_checkable

from splitbrain.errors import UsageError
from splitbrain.histories.event import Event
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.support.advice import TIME_OPTION
from splitbrain.support.time_limit import OutOfTimeError, deadline_after, time_limit
from splitbrain.support.units import Duration, seconds_of

from .models.model import Model
from .verdict import Validity, Verdict, Violation

DEFAULT_SECONDS: Final = 60.0
DEFAULT_CONFIGURATIONS: Final = 20_000_000
DEFAULT_BYTES: Final = 2 * 1024**3
"""The default limits of a check."""


@dataclass(frozen=True)
class Budget:
    """Resource limits for a check, which returns `unknown` if it exceeds one. None means no limit.

    `seconds` limits wall-clock time for the whole history, `configurations` the search states held per key
    (`--max-states`), and `bytes` the memory of native searches. Call `cancel()` from another thread to stop all checks
    that use this budget.
    """

    seconds: float | None = DEFAULT_SECONDS
    configurations: int | None = DEFAULT_CONFIGURATIONS
    bytes: int | None = DEFAULT_BYTES
    stop: bytearray = field(default_factory=lambda: bytearray(1), compare=False, repr=False)
    """A one-byte flag that searches poll: 1 stops them."""

    if TYPE_CHECKING:

        def __init__(
            self, seconds: Duration | None = ..., configurations: int | None = ..., bytes: int | None = ...,
            stop: bytearray = ...,
        ) -> None: ...  # fmt: skip

    def __post_init__(self) -> None:
        """Accept any numeric type, and durations such as "3s" for `seconds`. Raise UsageError for invalid limits."""
        raw: Any = self.seconds
        seconds = seconds_of("the budget", raw)
        if seconds is not None and (not _is_number(seconds) or not 0 <= seconds <= MAX_SECONDS):
            raise UsageError(f"seconds is {raw!r}: pass a number of seconds, as in Budget(seconds=5), or None")
        object.__setattr__(self, "seconds", None if seconds is None else float(seconds))
        for name, example in (("configurations", "1_000_000"), ("bytes", "2 * 1024**3")):
            amount: Any = getattr(self, name)
            is_count = _is_number(amount) and 1 <= amount < float("inf") and amount == int(amount)
            if amount is not None and not is_count:
                raise UsageError(f"{name} is {amount!r}: pass an integer, as in Budget({name}={example}), or None")
            object.__setattr__(self, name, None if amount is None else int(amount))

    def cancel(self) -> None:
        """Make unfinished checks that use this budget return `unknown`."""
        self.stop[0] = 1

    @property
    def cancelled(self) -> bool:
        """Whether `cancel` was called."""
        return bool(self.stop[0])


def budget_of(limit: Budget | Duration | None) -> Budget:
    """Convert a duration, or None for the defaults, to a budget. Raise UsageError for an invalid value."""
    if isinstance(limit, Budget):
        return limit
    if limit is None:
        return Budget()
    return Budget(seconds=seconds_of("the budget", limit))


MAX_SECONDS: Final = 1e9
"""Maximum time limit in seconds (about 30 years). A larger value was probably meant as nanoseconds."""


def _is_number(value: object) -> bool:
    return isinstance(value, Real) and not isinstance(value, bool)


class Stream(Protocol):
    """Checks a history incrementally while it is recorded.

    `given_up` lists the keys that it no longer tracks. Only the final check covers them.
    """

    @property
    def given_up(self) -> Sequence[Value]: ...

    def feed(self, event: Event) -> Violation | None:
        """Process the next event, and return a violation if this event is the first to reveal it."""


class Checker(Protocol):
    """Checks a complete history, independently of the system that produced it.

    An optional `signatures(history)` method declares the supported operations. All others are then rejected.
    """

    @property
    def name(self) -> str: ...

    def check(self, history: History, budget: Budget) -> Verdict: ...


@runtime_checkable
class StreamedChecker(Checker, Protocol):
    """A checker that can also check a history while it is recorded."""

    def stream(self) -> Stream: ...


@runtime_checkable
class StagedChecker(Checker, Protocol):
    """A checker that can report its verdict before it has found a counterexample."""

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """Yield the verdict as soon as it is known, and again as its explanation grows. `check` returns the last one.

        The validity never changes. Time that the caller spends between verdicts is not charged to the budget.
        """


def model_in(checker: object) -> Model | None:
    """Return the checker's model, if it has one."""
    model = getattr(checker, "model", None)
    return model if isinstance(model, Model) else None


def time_limited[C: Checker](check: Callable[[C, History, Budget], Verdict]) -> Callable[[C, History, Budget], Verdict]:
    """Decorate a `check` method, so that its loops obey the budget. A check that is cut short is never valid."""

    @wraps(check)
    def limited_check(checker: C, history: History, budget: Budget) -> Verdict:
        is_late = deadline_after(budget.seconds)
        with time_limit(lambda: budget.cancelled or is_late()) as limit, suppress(OutOfTimeError):
            verdict = check(checker, history, budget)
            if not limit.was_reached:
                return verdict
            if verdict.validity is Validity.INVALID:
                return replace(verdict, reason=f"{verdict.reason}; the time ran out, so there may be more")
        return Verdict(checker.name, Validity.UNKNOWN, f"the time limit was reached: increase {TIME_OPTION}")

    return limited_check


def stages(checker: Checker, history: History, budget: Budget) -> Iterator[Verdict]:
    """Yield the verdicts of a `StagedChecker`, or the single verdict of any other checker."""
    if isinstance(checker, StagedChecker):
        yield from checker.stages(history, budget)
    else:
        yield checker.check(history, budget)
