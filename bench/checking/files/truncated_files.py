"""Reports a violation in a truncated file only if no lost operation can explain it.

If the lost record is a write, a correct read of its value looks like a violation. A level that respects real time holds
for every prefix of a history, so a violation counts if it is in the prefix before any lost operation can have begun.
"""

from collections.abc import Callable, Iterator
from itertools import chain

from msgspec.structs import replace

from splitbrain.checkers.consistency.levels import LINEARIZABLE
from splitbrain.checkers.transactions.levels import respects_time
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation
from splitbrain.histories.source import Truncation

from ..stages import Verdicts
from .checker_choice import CheckerChoice


def certain_verdicts(
    choice: CheckerChoice, truncation: Truncation, check: Callable[[CheckerChoice], Iterator[Verdicts]]
) -> Iterator[Verdicts]:
    """Yield the stages of `check`, but with an unknown verdict instead of a violation that a lost write may explain."""
    stages = check(choice)
    first = next(stages)
    violated = _violations(first)
    if not violated:
        yield from chain([first], stages)
        return

    if truncation.complete_before is not None:
        stages = check(replace(choice, history=_prefix(choice.history, truncation.complete_before)))
        of_prefix = next(stages)
        certain = _violations(of_prefix)
        if certain and all(each.checker == LINEARIZABLE or respects_time(each.checker) for each in certain):
            # Weaker guarantees that hold for the prefix may not hold for the file.
            yield from (replace(stage, graded=None) for stage in chain([of_prefix], stages))
            return

    reason = (
        f"{truncation.location} is truncated, and a lost write may explain the violation in the other records: "
        "complete that line, or delete it if no write is missing"
    )
    yield Verdicts((Verdict(violated[0].checker, Validity.UNKNOWN, reason),))


def _violations(stage: Verdicts) -> list[Verdict]:
    return [verdict for verdict in stage.verdicts if verdict.validity is Validity.INVALID]


def _prefix(history: History, time: int) -> History:
    """Return the history as it was just before this time."""

    def as_of_then(operation: Operation) -> Operation:
        if operation.completed is not None and operation.completed < time:
            return operation
        return replace(operation, outcome="info", output=None, return_=None, completed=None, error=None)

    return history.with_operations(as_of_then(operation) for operation in history if operation.invoked < time)
