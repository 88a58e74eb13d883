"""Builds a counterexample from the *dead end*, where the search got stuck. This needs no hints from the model.

A *proof* is a subset of the operations that implies the violation (find.py). Without a short one, the report shows the
operation that no order could include, and its *refusals*: the states in which it was tried. In each, the model rejects
its response, or accepting it `displaces` another operation. `left_by` is the operation that produced the state.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import UNNAMED, Model
from ...models.values import same
from ...verdict import Evidence, PossibleState, StuckPoint
from ..engines.engine import EngineResult
from ..partial_linearization.dead_end import DeadEnd, Refusal, return_of
from ..remaining_budget import Deadline
from .allowed_responses import allowed_responses
from .find import SMALL_OBJECT_OPERATIONS, evidence_for
from .naming import MAX_CLASSIFIED_OPERATIONS
lazy from ..partial_linearization.find import LargeStateError, Order, longest_order
lazy from ..partial_linearization.state_text import expected_text, state_text

MAX_UNNAMED_PROOF_OPERATIONS, MAX_NAMED_PROOF_OPERATIONS = 14, 40
"""A longer proof is explained by the dead end. The limit depends on whether its anomaly has a name."""

MAX_DISPLAYED_STATES: Final = 4
MAX_DISPLAYED_OPERATIONS: Final = 6
"""The number of states and of operations to show. An operation that a state refers to is always shown."""
MIN_OMITTED_OPERATIONS: Final = 3
"""Fewer operations are listed, because their count would take a line too."""
MAX_CONCURRENT_OPERATIONS: Final = 30


def counterexample(
    model: Model,
    operations: Sequence[Operation],
    result: EngineResult,
    culprit: Operation | None,
    clock: Deadline,
    overall: Deadline,
) -> Evidence | None:
    """Return a short proof that an object is not linearizable, or else the dead end of its search.

    `clock` limits the search for a proof, and `overall` the search for the dead end.
    """
    # Hints that differ from `Model`'s defaults let a proof omit updates. Without any, a proof is short only if the
    # search got stuck early: `result.partial` is the longest order that it found.
    has_hints = model.observes is not Model.observes or model.is_reset is not Model.is_reset or model.among
    may_be_short = has_hints or model.access or model.narrowed or len(result.partial) <= SMALL_OBJECT_OPERATIONS
    proof = evidence_for(model, operations, result, culprit, clock) if may_be_short else None
    if proof:
        limit = MAX_UNNAMED_PROOF_OPERATIONS if proof.anomaly == UNNAMED else MAX_NAMED_PROOF_OPERATIONS
        if len(proof.operations) <= limit:
            return proof
    elif culprit and result.conflict is not None and len(result.conflict.operations) <= MAX_UNNAMED_PROOF_OPERATIONS:
        # No proof was found, but the engine named a few operations that illustrate the violation.
        conflicting = tuple(sorted(result.conflict.operations, key=lambda operation: operation.index))
        last = max(conflicting, key=lambda operation: operation.return_ or 0)
        return Evidence(last.key, conflicting, result.conflict.anomaly, last.index, is_proof=False)
    evidence = _from_dead_end(model, operations, result, culprit, proof, overall)
    if evidence is None and culprit is not None:
        return _unconfirmed(model, operations, culprit)
    return evidence


def _unconfirmed(model: Model, operations: Sequence[Operation], culprit: Operation) -> Evidence:
    """Show where the search got stuck, without a further search.

    Confirming that this is the first invalid response takes a linearization of all earlier ones. With many timeouts,
    that can be far harder to find than the verdict.
    """
    concurrent = _concurrent(operations, culprit)
    nearby = sorted((culprit, *concurrent), key=lambda operation: operation.index)
    omitted = _omitted(model, concurrent, room=MAX_DISPLAYED_OPERATIONS - 1)
    stuck = StuckPoint(linearized=0, states=(), operations=tuple(nearby), is_confirmed=False, omitted=omitted)
    return Evidence(culprit.key, stuck.operations, UNNAMED, culprit.index, stuck=stuck, is_proof=False)


def _concurrent(operations: Sequence[Operation], culprit: Operation) -> list[Operation]:
    """Return the last operations whose clients were waiting while the culprit ran.

    This omits earlier timeouts, which may still take effect, because there can be hundreds.
    """

    def overlaps(operation: Operation) -> bool:
        if operation.return_ is not None:
            return not operation.precedes(culprit)
        return (operation.completed or operation.invoked) > culprit.invoked or operation.call > culprit.call

    begun = (each for each in operations if each.call < return_of(culprit) and each.outcome != "fail")
    overlapping = (each for each in begun if each.index != culprit.index and overlaps(each))
    return sorted(overlapping, key=return_of)[-MAX_CONCURRENT_OPERATIONS:]


def _omitted(model: Model, concurrent: Sequence[Operation], room: int) -> tuple[int, ...]:
    """Return the indexes of the concurrent operations for which there is no room. Updates are shown before reads."""
    rest = sorted(concurrent, key=lambda operation: bool(model.is_read(operation)))[max(room, 0) :]
    return tuple(sorted(operation.index for operation in rest)) if len(rest) >= MIN_OMITTED_OPERATIONS else ()


def _from_dead_end(
    model: Model,
    operations: Sequence[Operation],
    result: EngineResult,
    culprit: Operation | None,
    proof: Evidence | None,
    overall: Deadline,
) -> Evidence | None:
    """Add the dead end to a long `proof`, or use it instead. Return `proof` unchanged if that does not help."""
    if overall.spent():
        return proof
    suspect = next(operation for operation in operations if operation.index == proof.culprit) if proof else culprit
    try:
        order = longest_order(model, operations, overall, suspect, partial=result.partial)
    except LargeStateError:
        return proof
    except Exception:  # A user's model meets states here that the verdict did not need.
        if model.is_own:
            return proof
        raise
    if order is None or order.dead_end is None:
        return proof
    rejected = order.dead_end.operation
    stuck = _stuck_point(model, operations, order, order.dead_end)
    if (
        proof
        and (proof.anomaly != UNNAMED or len(proof.operations) <= MAX_NAMED_PROOF_OPERATIONS)
        and proof.culprit == rejected.index
    ):
        return replace(proof, stuck=stuck)
    if proof and proof.anomaly != UNNAMED:  # The dead end is at a different operation, so it cannot explain the proof.
        return proof
    begun = [each for each in operations if each.call < return_of(rejected) and each.outcome != "fail"]
    return Evidence(
        rejected.key,
        stuck.operations,
        model.anomaly(rejected, begun, operations)[0] if len(operations) <= MAX_CLASSIFIED_OPERATIONS else UNNAMED,
        rejected.index,
        states=tuple(state.state for state in stuck.states),
        answers=allowed_responses(model, operations, rejected, overall),
        stuck=stuck,
        is_proof=False,
    )


def _stuck_point(model: Model, operations: Sequence[Operation], order: Order, end: DeadEnd) -> StuckPoint:
    refusals = end.refusals[:MAX_DISPLAYED_STATES]
    involved = [
        end.operation,
        *(each for refusal in refusals for each in (refusal.left_by, refusal.displaces) if each is not None),
    ]
    selected = {operation.index: operation for operation in involved}
    for point in reversed(order.points):  # Fill up with the last operations that changed the state.
        if len(selected) < MAX_DISPLAYED_OPERATIONS and not same(point.before, point.after):
            selected.setdefault(point.operation.index, point.operation)
    concurrent = [operation for operation in _concurrent(operations, end.operation) if operation.index not in selected]
    omitted = _omitted(model, concurrent, room=MAX_DISPLAYED_OPERATIONS - len(selected))
    selected |= {operation.index: operation for operation in concurrent}
    return StuckPoint(
        linearized=len(order.operations),
        states=tuple(_possible_state(model, each, end.operation) for each in refusals),
        operations=tuple(selected[index] for index in sorted(selected)),
        order=[operation.index for operation in order.operations],
        omitted=omitted,
    )


def _possible_state(model: Model, refusal: Refusal, rejected: Operation) -> PossibleState:
    return PossibleState(
        state=state_text(model, refusal.state),
        produced_by=None if refusal.left_by is None else refusal.left_by.index,
        expected="" if refusal.displaces else expected_text(model, refusal.state, rejected),
        excludes=None if refusal.displaces is None else refusal.displaces.index,
    )
