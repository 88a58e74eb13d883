"""Catches a checker's exceptions. They say nothing about the system, so the run is saved, and blocks a pass."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from splitbrain.checkers.checker import Budget, Checker, model_in, stages
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.signatures import Signatures, signatures_of
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import OperationError, SplitbrainError, UsageError
from splitbrain.histories.history import History
from splitbrain.support.tracebacks import line_of

from ..runtimes.crashes.traceback_lines import traceback_lines
from .grades import CheckerError


@dataclass(frozen=True)
class GuardedChecker:
    """Wraps a checker that may run user code, and turns its exceptions into the reason of a verdict."""

    checker: Checker

    @property
    def name(self) -> str:
        return self.checker.name

    @property
    def model(self) -> Model | None:
        return model_in(self.checker)

    def signatures(self, history: History) -> Signatures | None:
        """Raises UsageError if the checker cannot say which operations it knows."""
        try:
            return signatures_of(self.checker, history)
        except SplitbrainError:
            raise
        except (Exception, SystemExit) as error:
            raise UsageError(_describe_error(self.name, error)) from error

    def check(self, history: History, budget: Budget) -> Verdict:
        *_, verdict = self.stages(history, budget)  # Each stage refines the previous verdict.
        return verdict

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """Yield the checker's verdicts. After an error, the last one is unknown, unless it has found a violation."""
        last: Verdict | None = None
        try:
            for verdict in stages(self.checker, history, budget):
                if not isinstance(verdict, Verdict):
                    reason = f"the checker {self.name} returned {verdict!r:.80}, not a splitbrain.Verdict"
                    yield _after_error(last, CheckerError(self.name, Validity.UNKNOWN, reason))
                    return
                last = verdict
                yield verdict
            if last is None:
                yield CheckerError(self.name, Validity.UNKNOWN, f"the checker {self.name} returned no verdict")
        except (Exception, SystemExit) as error:
            if last is None and isinstance(error, OperationError):
                raise  # It describes the history, and `validate_and_check` turns it into a verdict.
            yield _after_error(last, error_verdict(self.name, error))


def error_verdict(checker_name: str, error: BaseException) -> CheckerError:
    """Return the unknown verdict of a checker that raised an exception or called `sys.exit`."""
    details: dict[str, object] = {"traceback": traceback_lines(error)}
    return CheckerError(checker_name, Validity.UNKNOWN, _describe_error(checker_name, error), details=details)


def _after_error(last: Verdict | None, error: CheckerError) -> Verdict:
    if last is None or last.validity is not Validity.INVALID:
        return error
    return replace(last, reason=f"{last.reason}; {error.reason}")


def _describe_error(checker_name: str, error: BaseException) -> str:
    return f"the checker {checker_name} raised {type(error).__name__}: {error} ({line_of(error)})"
