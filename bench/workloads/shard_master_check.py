"""Checks that the shard master's operations are linearizable.

The full search is slow for a long run: each `join` or `leave` has many allowed results, and an operation that timed out
may take effect at any later time. So a narrower search comes first, with two guesses that fit the bundled master. Every
linearization that it finds is one of the full model too. If it finds none, the full search decides.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from msgspec import structs

from splitbrain.checkers.checker import Budget, stages
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.model import ANY, Step
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from .shard_master_model import INITIAL, MODEL, Assignment, balanced_assignments, step

_TIMED_OUT: Final = "timed out"
"""The output of an operation that either took effect before its assumed return, or never."""


def check_master(history: History, budget: Budget) -> Iterator[Verdict]:
    """The verdict on the master's operations in the history, and then the same with a counterexample."""
    operations = history.with_operations(op for op in history if op.f in MODEL.functions)
    # The first stage has only the verdict, without the cost of a counterexample.
    narrow = next(stages(linearizable(_NARROW), _with_deadlines(operations), budget))
    if narrow.validity is Validity.VALID:
        yield narrow
    else:
        yield from stages(linearizable(MODEL), operations, budget)


def _with_deadlines(history: History) -> History:
    """The first guess: a change that timed out has no effect after its client's next successful operation."""
    next_success: dict[object, Operation] = {}
    operations = []
    for op in reversed(history.operations):
        if op.outcome == "ok":
            next_success[op.node] = op
        elif op.outcome == "info" and op.f != "query" and (later := next_success.get(op.node)):
            op = structs.replace(op, outcome="ok", output=_TIMED_OUT, return_=later.return_, completed=later.completed)
        operations.append(op)
    return history.with_operations(reversed(operations))


def _narrow_step(state: Assignment, operation: Operation) -> tuple[Step, ...]:
    """The second guess: among equally good assignments, the master chooses as the bundled one does."""
    steps = step(state, operation)  # the allowed (output, next state) pairs
    if len(steps) > 1:
        steps = (min(steps, key=lambda transition: _tie_break(state, transition[1])),)
    if operation.output == _TIMED_OUT:
        return ((ANY, state), *((ANY, after) for _, after in steps))  # It had no effect, or its usual one.
    return steps


def _tie_break(before: Assignment, after: Assignment) -> tuple[list[bool], tuple[str, ...]]:
    """Prefer to leave low shards in place, and then to give low shards to the first groups by name.

    This only ranks assignments that the model allows, so a wrong guess costs time and cannot change a verdict.
    """
    has_moved = [old != new for old, new in zip(before.owners, after.owners, strict=True)]
    return has_moved, after.owners


_NARROW: Final = replace(
    MODEL,
    initial=INITIAL._replace(owners=min(balanced_assignments(INITIAL.members))),
    step=_narrow_step,
    # `_narrow_step` reads this besides `f` and `input`, so the checker must not treat such operations as equal.
    beside=lambda operation: operation.output == _TIMED_OUT,
)
