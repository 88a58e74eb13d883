"""Names the anomaly that evidence shows, such as `stale read`, and adds operations that help people see it."""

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
from .allowed_responses import allowed_answers
from .confirm import LOOK, is_evidence, when
from .refused_writes import explaining_refusals
from .states_before import states_before

REFUSED: Final = "refused, yet visible"

CONTAINERS: Final = ("set", "queue", "bag", "stack", "priority-queue", "string")
INSERTS: Final = ("add", "enqueue", "push", "append", "put")

SHOWN: Final = 3
"""How many refused operations are shown at most."""

MANY: Final = 2_000
"""Operations of an object from which on a name depends on the values in the evidence only."""

SUSPECTS: Final = 20
"""How many of the last operations that were refused may be to blame."""

GLANCE: Final = replace(LOOK, configurations=2_000)
"""For finding out whether they are."""

ALIKE: Final = 10
"""Of operations that look the same, so many of the first and of the last are looked at to name an anomaly."""


def called(
    model: Model, operations: Sequence[Operation], evidence: Evidence, conflict: Conflict, clock: Deadline
) -> Evidence:
    """The evidence with the name that fits it best: the model's, or else that of the engine.

    What was refused is not to blame for what is missing, even if the numbers would add up, nor for what one process
    did by itself.
    """
    blame_refused = not conflict.anomaly.startswith(("lost", "acquired twice"))
    found = with_anomaly(model, operations, evidence, clock, blame_refused=blame_refused)
    unknown = unnamed(evidence.operations[0], (), ())[0]
    return replace(found, anomaly=conflict.anomaly) if found.anomaly == unknown else found


def with_anomaly(
    model: Model, operations: Sequence[Operation], evidence: Evidence, clock: Deadline, *, blame_refused: bool = True
) -> Evidence:
    """The evidence with the name of its anomaly and with the operations that explain it.

    An explaining operation constrains the others where the evidence stays evidence, and is only context elsewhere.
    """
    culprit = next(each for each in operations if each.index == evidence.culprit)
    concerned = operations if len(operations) <= MANY else _concerned(model, operations, evidence)
    name = unnamed if concerned is None else model.anomaly
    kept = tuple(weakened(each) if each.index in evidence.optional else each for each in evidence.operations)
    anomaly, explaining = name(culprit, kept, concerned or ())
    formerly = UNNAMED if kind_of(model) == "counter" and anomaly != UNNAMED else ""
    suspects = _explaining_failures(model, operations, evidence, clock) if blame_refused else ()
    if witnessed := _with_returned_input(model, operations, evidence, suspects):
        anomaly, explaining = REFUSED, witnessed
    elif suspects and anomaly != REFUSED:
        formerly = REFUSED
        explaining = (*explaining, *suspects) if anomaly == UNNAMED else explaining
    elif anomaly == UNNAMED and model.access is not None and blame_refused:
        suspects = explaining_refusals(model, operations, culprit, clock)
        formerly = REFUSED if len(suspects) == 1 else ""
        explaining = (*explaining, *suspects[-SHOWN:])
    found = replace(evidence, anomaly=anomaly, formerly=formerly)
    for operation in explaining:
        if all(operation.index != other.index for other in found.operations):
            more = tuple(sorted((*found.operations, operation), key=lambda each: each.index))
            firm = replace(found, operations=more)
            context = replace(firm, context=firm.context | {operation.index})
            found = firm if is_evidence(model, operations, firm, clock) else context
    states = tuple(sorted(map(model.describe_state, states_before(model, found, clock))))
    return replace(found, states=states, answers=allowed_answers(model, operations, culprit, clock))


def _with_returned_input(
    model: Model, operations: Sequence[Operation], evidence: Evidence, failures: Sequence[Operation]
) -> tuple[Operation, ...]:
    """Return the failures whose input was observed, although no other operation had supplied it.

    Only this proves that a failed write took effect. A sum, or the state of a user's model, does not show its sources.
    """
    if not failures or kind_of(model) not in CONTAINERS:
        return ()
    end = when(evidence)
    inserts = [each for each in operations if each.f in INSERTS and each.outcome != "fail" and each.call < end]
    supplied = {canonical(each.input) for each in inserts if not model.is_read(each)}

    def shows(operation: Operation, element: Value) -> bool:
        if isinstance(operation.output, bool) and operation.f in ("add", "contains", "remove"):
            return same(operation.input, element) and operation.output is (operation.f != "add")
        if kind_of(model) == "string":
            is_unique = not any(str(element) in str(each.input) for each in inserts)
            return is_unique and str(element) in str(operation.output or "")
        elements = operation.output if isinstance(operation.output, tuple) else ()
        return any(same(each, element) for each in (operation.output, *elements))

    unsupplied = (each for each in failures if each.f in INSERTS and canonical(each.input) not in supplied)
    return tuple(each for each in unsupplied if any(shows(other, each.input) for other in evidence.operations))


def _explaining_failures(
    model: Model, operations: Sequence[Operation], evidence: Evidence, clock: Deadline
) -> tuple[Operation, ...]:
    """Return failed operations with which the evidence would be linearizable. They are a hint, and prove nothing."""
    if model.access is not None or model.name == "objects":
        return ()  # Registers and object stores name this themselves.
    end = when(evidence)
    refused = [each for each in operations if each.call < end and _changed_nothing(model, each)]
    if not refused:
        return ()
    shown = {operation.index for operation in evidence.operations}
    forms = [weakened(each) for each in refused if each.index not in shown]
    if evidence.elements is not None and model.narrowed is not None:
        elements = {*map(canonical, evidence.elements)}
        forms = [form for form in forms if model.narrowed(form, elements) is not None]
    together = sorted((*evidence.constraints, *forms[-SUSPECTS:]), key=lambda each: each.index)
    result = choose.decide(model, together, clock.within(GLANCE))
    if result.validity is not Validity.VALID:
        return ()
    happened = {*result.order}
    return tuple(each for each in refused if each.index in happened and each.index not in shown)[:SHOWN]


def _changed_nothing(model: Model, operation: Operation) -> bool:
    """Whether the system said that an operation which may change something had not taken effect."""
    if operation.outcome == "fail":
        return not model.is_read(operation)
    if operation.f in ("pop", "dequeue", "add", "remove"):
        return False  # Finding a container empty, or an element present or absent, is no refusal.
    return model.is_read(operation) and operation.outcome == "ok" and not model.is_read(weakened(operation))


def _concerned(model: Model, operations: Sequence[Operation], evidence: Evidence) -> list[Operation] | None:
    """Enough of the operations on the values of the evidence to name it; None if it is not known which these are.

    Of those that look the same the first and the last ones, by the time when it went wrong.
    """
    if model.access is None:
        return None
    values: set[object] = set()
    for operation in evidence.operations:
        values |= {operation.output, operation.input, *(operation.input if isinstance(operation.input, tuple) else ())}
    values.discard(None)
    end = when(evidence)
    groups: dict[object, list[Operation]] = {}
    for operation in operations:
        if operation.call < end:
            given, output = operation.input, operation.output
            on = output in values or given in values or (type(given) is tuple and not values.isdisjoint(given))
            if on or (given is None and output is None):
                groups.setdefault((operation.f, given, output, operation.outcome), []).append(operation)
        elif operation.input in values or operation.output in values:
            groups.setdefault((operation.f, operation.input, operation.output, None), []).append(operation)
    some = {each.index: each for group in groups.values() for each in (*group[:ALIKE], *group[-ALIKE:])}
    return sorted(some.values(), key=lambda each: each.index)
