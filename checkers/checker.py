"""The interface of a checker, which judges a history within a budget, afterwards or while it is recorded."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from numbers import Real
from typing import TYPE_CHECKING, Any, Final, Protocol, runtime_checkable

from splitbrain.errors import UsageError
from splitbrain.histories.event import Event
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.support.units import Duration, seconds_of

from .models.model import Model
from .verdict import Verdict, Violation

SECONDS: Final = 60.0
CONFIGURATIONS: Final = 20_000_000
BYTES: Final = 2 * 1024**3
"""The default limits of a check."""


@dataclass(frozen=True)
class Budget:
    """Resource limits for a check, which returns `unknown` if it exceeds one. None means no limit.

    `seconds` limits wall-clock time for the whole history, `configurations` the search states held per key
    (`--max-states`), and `bytes` the memory of native searches. Call `cancel()` from another thread to stop all checks
    that use this budget.
    """

    seconds: float | None = SECONDS
    configurations: int | None = CONFIGURATIONS
    bytes: int | None = BYTES
    stop: bytearray = field(default_factory=lambda: bytearray(1), compare=False, repr=False)
    """A one-byte flag that searches poll: 1 stops them."""

    if TYPE_CHECKING:

        def __init__(
            self, seconds: Duration | None = ..., configurations: int | None = ..., bytes: int | None = ...,
            stop: bytearray = ...,
        ) -> None: ...  # fmt: skip

    def __post_init__(self) -> None:
        """Take numbers of any library, and "3s" for `seconds`. Raises UsageError for what is no such amount."""
        given: Any = self.seconds
        seconds = seconds_of("the budget", given)
        if seconds is not None and (not _is_number(seconds) or not 0 <= seconds <= FOREVER):
            raise UsageError(f"seconds is {given!r}: pass a number of seconds, as in Budget(seconds=5), or None")
        object.__setattr__(self, "seconds", None if seconds is None else float(seconds))
        for name, example in (("configurations", "1_000_000"), ("bytes", "2 * 1024**3")):
            amount: Any = getattr(self, name)
            if amount is not None and (not _is_number(amount) or amount < 1 or amount != int(amount)):
                raise UsageError(f"{name} is {amount!r}: pass an integer, as in Budget({name}={example}), or None")
            object.__setattr__(self, name, None if amount is None else int(amount))

    def cancel(self) -> None:
        """Make unfinished checks that use this budget return `unknown`."""
        self.stop[0] = 1

    @property
    def cancelled(self) -> bool:
        """Whether `cancel` was called."""
        return bool(self.stop[0])


def budget_of(given: Budget | Duration | None) -> Budget:
    """The budget for a check, of which a user may give only the seconds. Raises UsageError for anything else."""
    if isinstance(given, Budget):
        return given
    if given is None:
        return Budget()
    return Budget(seconds=seconds_of("the budget", given))


FOREVER: Final = 1e9
"""Seconds, 30 years: whoever gives more means nanoseconds."""


def _is_number(given: object) -> bool:
    return isinstance(given, Real) and not isinstance(given, bool)


class Stream(Protocol):
    """Looks at a history while it happens.

    `given_up` names what it cannot follow any more: only the check of the whole history will tell.
    """

    @property
    def given_up(self) -> Sequence[Value]: ...

    def feed(self, event: Event) -> Violation | None:
        """Take the next event. A violation if it is the first to show that something is wrong."""


class Checker(Protocol):
    """Checks a complete history, independently of the system that produced it.

    An optional `signatures(history)` method declares the supported operations. All others are then rejected.
    """

    @property
    def name(self) -> str: ...

    def check(self, history: History, budget: Budget) -> Verdict: ...


@runtime_checkable
class StreamedChecker(Checker, Protocol):
    """A checker that can also look at a history while it happens."""

    def stream(self) -> Stream: ...


@runtime_checkable
class StagedChecker(Checker, Protocol):
    """A checker that knows whether a history is right before it has found what shows it."""

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """The verdict as soon as it is decided, then again whenever more is known of why: the last is that of `check`.

        The validity is that of the first. The time that the caller takes between two of them does not count.
        """


def model_in(checker: object) -> Model | None:
    """The model by which a checker judges, if it has one."""
    model = getattr(checker, "model", None)
    return model if isinstance(model, Model) else None


def stages(checker: Checker, history: History, budget: Budget) -> Iterator[Verdict]:
    """Judge a history in stages, by any checker: one without stages gives its only verdict."""
    if isinstance(checker, StagedChecker):
        yield from checker.stages(history, budget)
    else:
        yield checker.check(history, budget)
