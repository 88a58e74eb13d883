"""Names a counterexample's anomaly, such as `stale read`, and adds operations that help to explain it.

For example, a set's `read → [7]` is a counterexample by itself if no `add 7` can have taken effect. If the history has
an `add 7` that was reported as failed, this module shows it too, and names the anomaly FAILED_WRITE_VISIBLE.

`operations` are all operations of the object, and the *culprit* is the one with the impossible response. Only registers
have `model.access`. `weakened` gives an operation an unknown outcome, so that it may take effect or not.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from splitbrain.histories.operation import Operation, Value

from ...models.model import UNNAMED, Model, unnamed
from ...models.step_kinds import kind_of
from ...models.values import canonical, same
from ...verdict import Evidence, Validity, weakened
from ..engines import choose
from ..engines.engine import Conflict
from ..remaining_budget import Deadline
from .allowed_responses import allowed_responses, example_response
from .confirm import REFERENCE_BUDGET, is_counterexample, violation_position
from .failed_writes import explaining_failed_writes
from .states_before import states_before

FAILED_WRITE_VISIBLE: Final = "refused, yet visible"

CONTAINERS: Final = ("set", "queue", "bag", "stack", "priority-queue", "string")
INSERTS: Final = ("add", "enqueue", "push", "append", "put")

MAX_DISPLAYED_FAILURES: Final = 3
"""Maximum number of failed operations to show."""

MAX_CLASSIFIED_OPERATIONS: Final = 2_000
"""Above this number of operations, naming considers only operations on the counterexample's values."""

MAX_SUSPECTS: Final = 20
"""Number of most recent failed operations that are tried as an explanation."""

SUSPECT_BUDGET: Final = replace(REFERENCE_BUDGET, configurations=2_000)
"""The budget for checking whether they explain the violation."""

OPERATIONS_PER_GROUP_END: Final = 10
"""In a large object, naming uses this many operations from each end of a group of identical operations."""


def with_conflict_anomaly(
    model: Model, operations: Sequence[Operation], evidence: Evidence, conflict: Conflict, clock: Deadline
) -> Evidence:
    """Name the counterexample's anomaly with the model, falling back to the name of the engine's conflict.

    Failed operations are not offered as an explanation for lost data, even if the numbers would add up, or for a lock
    that one process acquired twice.
    """
    try_failures = not conflict.anomaly.startswith(("lost", "acquired twice"))
    named = with_anomaly(model, operations, evidence, clock, try_failed_writes=try_failures)
    generic_name = unnamed(evidence.operations[0], (), ())[0]
    return replace(named, anomaly=conflict.anomaly) if named.anomaly == generic_name else named


def with_anomaly(
    model: Model,
    operations: Sequence[Operation],
    evidence: Evidence,
    clock: Deadline,
    *,
    try_failed_writes: bool = True,
) -> Evidence:
    """Add the anomaly's name, explanatory operations, possible states and allowed responses to a counterexample."""
    # 1. Ask the model for a name, and for further operations that explain it.
    culprit = next(each for each in operations if each.index == evidence.culprit)
    related = (
        operations if len(operations) <= MAX_CLASSIFIED_OPERATIONS else _related_operations(model, operations, evidence)
    )
    classify = unnamed if related is None else model.anomaly
    forms = tuple(weakened(each) if each.index in evidence.optional else each for each in evidence.operations)
    anomaly, explaining = classify(culprit, forms, related or ())

    # 2. Look for failed writes that would explain the violation. They change the name only if their input was seen.
    suspects = _explaining_failures(model, operations, evidence, clock) if try_failed_writes else ()
    if visible_failures := _with_returned_input(model, operations, evidence, suspects):
        anomaly, explaining = FAILED_WRITE_VISIBLE, visible_failures
    elif anomaly == UNNAMED and suspects:  # They are unproven, so show them only if there is no better explanation.
        explaining = (*explaining, *suspects)
    elif anomaly == UNNAMED and model.access is not None and try_failed_writes:
        # `_explaining_failures` skips registers, which have their own search.
        suspects = explaining_failed_writes(model, operations, culprit, clock)
        explaining = (*explaining, *suspects[-MAX_DISPLAYED_FAILURES:])

    # 3. Attach the details for the report.
    is_unproven = bool(suspects) and anomaly != FAILED_WRITE_VISIBLE
    named = replace(evidence, anomaly=anomaly, suspects_failed_write=is_unproven)
    for operation in explaining:
        named = _with_operation(model, operations, named, operation, clock)
    states = tuple(sorted(map(model.describe_state, states_before(model, named, clock))))
    answers = allowed_responses(model, operations, culprit, clock)
    example = "" if answers else example_response(model, operations, culprit, clock)
    return replace(named, states=states, answers=answers, example_response=example)


def _with_operation(
    model: Model, operations: Sequence[Operation], evidence: Evidence, added: Operation, clock: Deadline
) -> Evidence:
    """Add an explanatory operation: to the proof if that still verifies, and otherwise as context."""
    if any(added.index == other.index for other in evidence.operations):
        return evidence
    combined = sorted((*evidence.operations, added), key=lambda operation: operation.index)
    extended = replace(evidence, operations=tuple(combined))
    if is_counterexample(model, operations, extended, clock):
        return extended
    return replace(extended, context=extended.context | {added.index})


def _with_returned_input(
    model: Model, operations: Sequence[Operation], evidence: Evidence, failures: Sequence[Operation]
) -> tuple[Operation, ...]:
    """Return the failures whose input was observed, although no other operation had supplied it.

    Only this proves that a failed write took effect. A sum, or the state of a user's model, does not show its sources.
    """
    if not failures or kind_of(model) not in CONTAINERS:
        return ()
    end = violation_position(evidence)
    inserts = [each for each in operations if each.f in INSERTS and each.outcome != "fail" and each.call < end]
    supplied = {canonical(insert.input) for insert in inserts if not model.is_read(insert)}

    def shows(operation: Operation, element: Value) -> bool:
        if isinstance(operation.output, bool) and operation.f in ("add", "contains", "remove"):
            # The element was present if `add` returned False, or if `contains` or `remove` returned True.
            return same(operation.input, element) and operation.output is (operation.f != "add")
        if kind_of(model) == "string":
            is_unique = not any(str(element) in str(insert.input) for insert in inserts)
            return is_unique and str(element) in str(operation.output or "")
        elements = operation.output if isinstance(operation.output, tuple) else ()
        return any(same(each, element) for each in (operation.output, *elements))

    unsupplied = (failure for failure in failures if failure.f in INSERTS and canonical(failure.input) not in supplied)
    return tuple(each for each in unsupplied if any(shows(other, each.input) for other in evidence.operations))


def _explaining_failures(
    model: Model, operations: Sequence[Operation], evidence: Evidence, clock: Deadline
) -> tuple[Operation, ...]:
    """Return failed operations that would make the counterexample linearizable. They are a hint, not a proof."""
    if model.access is not None or model.name == "objects":
        return ()  # Registers and object stores name this themselves.
    end = violation_position(evidence)
    refused = [each for each in operations if each.call < end and _changed_nothing(model, each)]
    if not refused:
        return ()
    included = {operation.index for operation in evidence.operations}
    optional_failures = [weakened(each) for each in refused if each.index not in included]
    if evidence.elements is not None and model.narrowed is not None:
        elements = {*map(canonical, evidence.elements)}
        optional_failures = [form for form in optional_failures if model.narrowed(form, elements) is not None]

    # Check again, with the latest failures allowed to take effect. A valid order shows which of them it used.
    together = sorted((*evidence.constraints, *optional_failures[-MAX_SUSPECTS:]), key=lambda each: each.index)
    result = choose.decide(model, together, clock.within(SUSPECT_BUDGET))
    if result.validity is not Validity.VALID:
        return ()
    happened = {*result.order}
    explaining = tuple(each for each in refused if each.index in happened and each.index not in included)
    return explaining[:MAX_DISPLAYED_FAILURES]


def _changed_nothing(model: Model, operation: Operation) -> bool:
    """Return whether the operation is a mutator that the system reported as having no effect."""
    if operation.outcome == "fail":
        return not model.is_read(operation)
    if operation.f in ("pop", "dequeue", "add", "remove"):
        return False  # Finding a container empty, or an element present or absent, is not a rejection.
    # The operation is read-only just because of its response, such as a transfer that was declined.
    return model.is_read(operation) and operation.outcome == "ok" and not model.is_read(weakened(operation))


def _related_operations(model: Model, operations: Sequence[Operation], evidence: Evidence) -> list[Operation] | None:
    """Select enough operations on the counterexample's values to name it. Return None if the model has no `access`.

    Group identical operations, separately before and after the violation, and keep both ends of each group.
    """
    if model.access is None:
        return None
    values: set[object] = set()
    for operation in evidence.operations:
        values |= {operation.output, operation.input, *(operation.input if isinstance(operation.input, tuple) else ())}
    values.discard(None)
    end = violation_position(evidence)
    groups: dict[object, list[Operation]] = {}
    for operation in operations:
        if operation.call < end:
            input_, output = operation.input, operation.output
            matches = output in values or input_ in values or (type(input_) is tuple and not values.isdisjoint(input_))
            if matches or (input_ is None and output is None):
                groups.setdefault((operation.f, input_, output, operation.outcome), []).append(operation)
        elif operation.input in values or operation.output in values:
            groups.setdefault((operation.f, operation.input, operation.output, None), []).append(operation)
    selected = {
        each.index: each
        for group in groups.values()
        for each in (*group[:OPERATIONS_PER_GROUP_END], *group[-OPERATIONS_PER_GROUP_END:])
    }
    return sorted(selected.values(), key=lambda each: each.index)
