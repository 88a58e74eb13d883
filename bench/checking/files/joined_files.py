"""Checks several files as one history, and asks the user if joining them changes the verdict.

For example, `client-1.log` writes x = 1, and `client-2.log` later reads x = null. Each file is valid alone, but
together they show a stale read. "Asking" means an unknown result that lists `--join` and `--no-join`.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.history import History
from splitbrain.histories.multi_file import joined, likely_parts
from splitbrain.support.time_limit import OutOfTimeError, deadline_after, time_limit

from .ambiguous_input import Alternative
from .check_history import CheckOptions, CheckResult, check_history, unknown_result

_AMBIGUITY = "It depends on whether these files are one history (different clients, common keys):"


def name_of(paths: Sequence[str]) -> str:
    """The name of the joined history."""
    return " + ".join(paths) if len(paths) <= 2 else f"{paths[0]} + {len(paths) - 1} more files"


def groups_among(paths: Sequence[str], options: CheckOptions, budget: Budget) -> list[list[str]]:
    """The groups of files that look like parts of one history. Each file may take the time of its own check."""
    try:
        # None means no limit.
        with time_limit(deadline_after(budget.seconds and budget.seconds * len(paths))):
            return [*likely_parts(paths, options.format, options.read_options)]
    except OutOfTimeError, MemoryError:  # Then the check of some file ends in the same way, and does not pass.
        return []


def check_joined(paths: Sequence[str], options: CheckOptions, budget: Budget) -> Iterator[CheckResult]:
    """Join the files into one history, and yield the results of `check_history`."""
    try:
        with time_limit(deadline_after(budget.seconds)):
            history = joined(name_of(paths), paths, options.format, options.read_options)
    except OutOfTimeError:
        reason = "timed out while reading the files: increase --time"
        yield unknown_result(History(), options, budget, name_of(paths), reason)
    else:
        yield from check_history(history, options, budget, name_of(paths))


def compare_joined_and_separate(paths: Sequence[str], options: CheckOptions, budget: Budget) -> CheckResult | None:
    """An unknown result with both verdicts, unless the files have the same verdict together and apart."""
    together = _grade(check_joined(paths, options, budget))
    grades = [_grade(check_history(path, options, budget)) for path in paths]
    # The worst verdict: invalid, then any inconclusive one, then valid.
    apart = min(grades, key=lambda grade: (grade != "invalid", grade == "valid"))
    if together == apart:
        return None
    choices = Alternative("one history", together, "--join"), Alternative("separate histories", apart, "--no-join")
    return replace(unknown_result(History(), options, budget, name_of(paths), _AMBIGUITY), alternatives=choices)


def _grade(results: Iterator[CheckResult]) -> str:
    try:
        return next(results).grade
    except HistoryError, UsageError:  # The command that is printed for this choice shows the error.
        return "unknown"
