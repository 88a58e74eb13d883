"""Catches a checker's exceptions. They say nothing about the system, so the run is saved, and blocks a pass."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from splitbrain.checkers.checker import Budget, Checker, model_in, stages
from splitbrain.checkers.models.model import Model
from splitbrain.checkers.signatures import Signatures, signatures_of
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.errors import SplitbrainError, UsageError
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
        except Exception as error:
            raise UsageError(self._describe_error(error)) from error

    def check(self, history: History, budget: Budget) -> Verdict:
        *_, verdict = self.stages(history, budget)  # Each stage refines the previous verdict.
        return verdict

    def stages(self, history: History, budget: Budget) -> Iterator[Verdict]:
        """Yield the checker's verdicts, or an unknown verdict if it raises before the first one."""
        last: Verdict | None = None
        try:
            for verdict in stages(self.checker, history, budget):
                if not isinstance(verdict, Verdict):
                    reason = f"the checker {self.name} returned {verdict!r:.80}, not a splitbrain.Verdict"
                    yield CheckerError(self.name, Validity.UNKNOWN, reason)
                    return
                last = verdict
                yield verdict
            if last is None:
                yield CheckerError(self.name, Validity.UNKNOWN, f"the checker {self.name} returned no verdict")
        except SplitbrainError:
            raise
        except (Exception, SystemExit) as error:
            reason = self._describe_error(error)
            if last is None:
                yield CheckerError(self.name, Validity.UNKNOWN, reason, details={"traceback": traceback_lines(error)})
            else:
                yield replace(last, reason=f"{last.reason}; {reason}")

    def _describe_error(self, error: BaseException) -> str:
        return f"the checker {self.name} raised {type(error).__name__}: {error} ({line_of(error)})"
