"""Finds a counterexample (`Evidence`): a few operations that prove that a history is not linearizable.

For example, 50,000 operations on a key may come down to `write 1, write 2, read → 1`. The read is the *culprit*: the
history stops being linearizable at its return.

`evidence_for` tries the `from_*` strategies in turn. Each takes these steps, and returns None if they fail:

1. Select a candidate, `Part(forms, cut, certain)` (excerpt.py). Its forms are operations, some with weaker constraints.
   It may end at the event position `cut`, and begin with `certain`, an operation that reveals the state.
2. Remove the operations that the violation does not need (reduce.py).
3. Verify that the rest is not linearizable, and is *sound*: the omissions did not cause the violation (confirm.py).
4. Name the anomaly (naming.py).

Throughout, `operations` are all operations of one object, and `present` omits failures and reads of unknown outcome.
Strategies depend on the model's hints. Only registers have `access`, and only collections have `narrowed`, which
restricts an operation to some elements. `model.knowing(operations)` sharpens the hints for this object.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence, Set
from dataclasses import replace
from functools import partial
from itertools import islice, takewhile
from typing import Final

from splitbrain.histories.operation import Operation, Value

from ...checker import Budget
from ...models.model import ANY, Model
from ...models.values import canonical
from ...verdict import Evidence, Validity
from ..engines import choose
from ..engines.engine import Conflict, EngineResult
from ..partial_linearization.dead_end import return_of
from ..prepare import relevant
from ..remaining_budget import UNLIMITED, Deadline
from .confirm import CONFIRMATION_BUDGET, is_counterexample, violation_position
from .excerpt import Part, prefix, windows
from .naming import with_anomaly, with_conflict_anomaly
from .reduce import Reduction, fails
from .soundness import omissions_are_sound
from .stale_read import first_stale_read
from .zone_conflicts import conflicts

LARGE_OBJECT_OPERATIONS: Final = 2_000
"""Above this number of operations, windows around the culprit are tried before zone conflicts."""

SMALL_OBJECT_OPERATIONS: Final = 150
"""Up to this number of operations, a whole prefix or dependency closure is preferred to windows."""

MAX_UNSOUND_PART_OPERATIONS: Final = 60
"""Except for registers, a part with more operations is reduced only if it is already a sound excerpt."""

MAX_CANDIDATES: Final = 6
"""Number of smallest conflicts that are reduced before the best one is chosen."""

MAX_COMPARED_OPERATIONS: Final = 100
"""Number of operations before the culprit whose elements are compared with the culprit's."""

MAX_PART_OPERATIONS: Final = 5_000
"""Maximum number of operations in a part that is reduced."""


def evidence_for(
    model: Model,
    operations: Sequence[Operation],
    result: EngineResult,
    culprit: Operation | None,
    clock: Deadline = UNLIMITED,
) -> Evidence | None:
    """Return a verified counterexample for an object that an engine found invalid, or None.

    `culprit` may be slightly later than the true culprit, or None if unknown. Reduction stops at the deadline.
    """
    model = model.knowing(operations)
    present = relevant(model, operations)
    evidence = None

    # Start from the operations that the engine blamed, or from register values that would have to be held at once.
    if result.conflict is not None:
        evidence = from_named_conflict(model, operations, present, result.conflict, clock)
    elif len(present) <= LARGE_OBJECT_OPERATIONS:
        evidence = from_conflicts(model, operations, clock)

    # Zone conflicts miss violations among repeated values, so a later one serves only if the first has no proof.
    later = None
    if evidence and culprit and violation_position(evidence) > return_of(culprit) and _repeats_values(model, present):
        later, evidence = evidence, None

    # Look near the culprit: at single elements of a collection, and then at the last operations before it.
    if evidence is None and culprit is not None and model.narrowed is not None:
        evidence = from_elements(model, operations, present, culprit, clock)
    if evidence is None and culprit is not None and len(present) > SMALL_OBJECT_OPERATIONS:
        evidence = from_windows(model, operations, present, culprit, clock)

    # Fall back to the whole object.
    if evidence is None and len(present) > LARGE_OBJECT_OPERATIONS and not clock.spent():
        evidence = from_stale_read(model, operations, clock) or from_conflicts(model, operations, clock)
    if evidence is None and len(present) <= MAX_PART_OPERATIONS and not clock.spent():
        evidence = from_failing_prefix(model, operations, clock)
    return evidence or later


def _repeats_values(model: Model, operations: Sequence[Operation]) -> bool:
    """Return whether the object is a register to which some value was written twice."""
    if model.access is None:
        return False
    written = [access.writes for access in map(model.access, operations) if access.writes is not ANY]
    return len(set(written)) < len(written)


def from_conflicts(model: Model, operations: Sequence[Operation], clock: Deadline = UNLIMITED) -> Evidence | None:
    """Find a counterexample among the zone conflicts (zone_conflicts.py), in about linear time.

    Prefer the smallest, and then the earliest. With only reads and writes, it has at most six operations.
    """
    present = relevant(model, operations)
    by_size = sorted(conflicts(model, present), key=lambda conflict: (len(conflict), conflict[-1].call))
    smallest = by_size[:MAX_CANDIDATES]
    candidates: list[Evidence] = []
    for conflict in smallest:
        # A conflict includes its dependencies, so the other operations matter only for verification.
        part = Part(conflict)
        evidence = _reduced(model, present, part, None, clock)
        if evidence is not None:
            candidates.append(evidence)
    candidates.sort(key=lambda evidence: (len(evidence.operations), violation_position(evidence)))
    confirmed = (candidate for candidate in candidates if is_counterexample(model, operations, candidate, clock))
    best = next(confirmed, None)
    return None if best is None else with_anomaly(model, operations, best, clock)


def from_stale_read(model: Model, operations: Sequence[Operation], clock: Deadline = UNLIMITED) -> Evidence | None:
    """Build a counterexample from the first read of a value that was certainly overwritten, in about linear time."""
    present = relevant(model, operations)
    pair = first_stale_read(model, present)
    if pair is None:
        return None
    other, reader = pair  # `other` wrote or saw a different value before the stale read began.
    assert reader.return_ is not None, "who found something has returned"
    certain = model.blind(other) or other
    forms = tuple(sorted((certain, reader), key=lambda operation: operation.index))
    part = Part(forms, reader.return_ + 1, certain)
    evidence = _confirmed(model, operations, present, part, reader, clock)
    return None if evidence is None else with_anomaly(model, operations, evidence, clock)


def from_elements(
    model: Model, operations: Sequence[Operation], present: Sequence[Operation], culprit: Operation, clock: Deadline
) -> Evidence | None:
    """Find a counterexample about a single element on which the culprit and the operations before it disagree."""
    assert model.narrowed is not None
    before = prefix(model, present, culprit.call)
    culprit_elements = _elements([culprit])
    recent_elements = _elements(before[-MAX_COMPARED_OPERATIONS:])
    disputed = [
        value
        for key, value in (recent_elements | culprit_elements).items()
        if (key in recent_elements) != (key in culprit_elements)
    ]
    for element in disputed:
        if clock.spent():
            break
        part = _narrowed(model, present, {operation.index for operation in present}, (element,))
        if fails(model, part.forms, clock):
            evidence = _confirmed(model, operations, present, part, None, clock)
            if evidence is not None:
                return with_anomaly(model, operations, evidence, clock)
    return None


def _elements(operations: Sequence[Operation]) -> dict[Hashable, Value]:
    """Return the elements that the operations returned or took as input, keyed by canonical form."""
    values = (each.output if isinstance(each.output, tuple) else (each.input,) for each in operations)
    return {canonical(value): value for some in values for value in some}


def from_stopped_search(
    model: Model, operations: Sequence[Operation], result: EngineResult, clock: Deadline
) -> Evidence | None:
    """Find a counterexample in the windows before the operation at which a search gave up."""
    reached = next((operation for operation in operations if operation.index == result.reached), None)
    if reached is None or reached.return_ is None:
        return None
    model = model.knowing(operations)
    present = relevant(model, operations)
    return _from_parts(model, operations, present, reached, windows(model, present, reached), clock)


def from_windows(
    model: Model,
    operations: Sequence[Operation],
    present: Sequence[Operation],
    culprit: Operation,
    clock: Deadline = UNLIMITED,
) -> Evidence | None:
    """Find a counterexample in growing windows before the culprit's return, and finally in the whole prefix."""
    assert culprit.return_ is not None
    cut = culprit.return_ + 1

    def parts() -> Iterator[Part]:
        yield from windows(model, present, culprit)
        if len(present) <= MAX_PART_OPERATIONS:
            yield Part(tuple(prefix(model, present, cut)), cut)

    return _from_parts(model, operations, present, culprit, parts(), clock)


def _from_parts(
    model: Model,
    operations: Sequence[Operation],
    present: Sequence[Operation],
    culprit: Operation,
    parts: Iterable[Part],
    clock: Deadline,
) -> Evidence | None:
    """Return the counterexample from the first part that yields one."""
    for part in parts:
        must_be_sound = len(part.forms) > MAX_UNSOUND_PART_OPERATIONS and model.access is None
        if must_be_sound and not _is_sound(model, operations, part, culprit):
            continue  # For example, a write that timed out long ago depends on omitted operations.
        if len(part.forms) <= MAX_PART_OPERATIONS and fails(model, part.forms, clock):
            evidence = _confirmed(model, operations, present, part, culprit, clock)
            if evidence is not None:
                return with_anomaly(model, operations, evidence, clock)
    return None


def _is_sound(model: Model, operations: Sequence[Operation], part: Part, culprit: Operation) -> bool:
    whole = part.evidence(model, {form.index for form in part.forms}, operations, culprit)
    return omissions_are_sound(model, operations, whole)


def from_failing_prefix(model: Model, operations: Sequence[Operation], clock: Deadline = UNLIMITED) -> Evidence | None:
    """Find a counterexample by reducing the shortest non-linearizable prefix of an invalid object."""
    present = relevant(model, operations)
    culprit = first_failure(model, present, clock, clock.left())
    if culprit is None or culprit.return_ is None:
        return None
    cut = culprit.return_ + 1
    part = Part(tuple(prefix(model, present, cut)), cut)
    evidence = _confirmed(model, operations, present, part, culprit, clock)
    return None if evidence is None else with_anomaly(model, operations, evidence, clock)


def from_named_conflict(
    model: Model,
    operations: Sequence[Operation],
    present: Sequence[Operation],
    conflict: Conflict,
    clock: Deadline = UNLIMITED,
) -> Evidence | None:
    """Build a counterexample from a conflict that an engine reported, and from the operations that it depends on."""
    culprit = max(
        (operation for operation in conflict.operations if operation.return_ is not None),
        key=lambda operation: operation.return_ or 0,
        default=None,
    )
    for part in _parts_around(model, present, conflict, culprit, clock):
        if len(part.forms) <= MAX_PART_OPERATIONS and fails(model, part.forms, clock):
            evidence = _confirmed(model, operations, present, part, None, clock)
            if evidence is not None:
                return with_conflict_anomaly(model, operations, evidence, conflict, clock)
    return None


def _parts_around(
    model: Model, present: Sequence[Operation], conflict: Conflict, culprit: Operation | None, clock: Deadline
) -> Iterator[Part]:
    """Yield candidates for the conflict, beginning with those that are likely to be small."""
    indexes = {operation.index for operation in conflict.operations}
    if model.narrowed is not None and conflict.elements:
        if len(conflict.elements) > 1:
            for element in conflict.elements:
                yield _narrowed(model, present, indexes, (element,))
        yield _narrowed(model, present, indexes, conflict.elements)
        return
    closure = _dependency_closure(model, present, conflict.operations, SMALL_OBJECT_OPERATIONS, clock)
    if len(closure) <= SMALL_OBJECT_OPERATIONS:
        yield from _prefix_then_whole(model, closure, culprit)
    if culprit is not None:
        yield from windows(model, present, culprit)
    if len(closure) > SMALL_OBJECT_OPERATIONS:
        yield from _prefix_then_whole(
            model, _dependency_closure(model, present, conflict.operations, MAX_PART_OPERATIONS, clock), culprit
        )


def _prefix_then_whole(model: Model, operations: Sequence[Operation], culprit: Operation | None) -> Iterator[Part]:
    """Yield the prefix up to the culprit's return before the full list, which may contain a different violation."""
    if culprit is not None and culprit.return_ is not None:
        yield Part(tuple(prefix(model, operations, culprit.return_ + 1)), culprit.return_ + 1)
    yield Part(tuple(operations))


def _narrowed(model: Model, present: Sequence[Operation], indexes: Set[int], elements: tuple[Value, ...]) -> Part:
    """Return the operations in `indexes` and all mutators, narrowed to `elements`."""
    assert model.narrowed is not None
    only = {*map(canonical, elements)}
    selected = (operation for operation in present if operation.index in indexes or not model.is_read(operation))
    forms = (model.narrowed(each, only) for each in selected)
    return Part(tuple(form for form in forms if form is not None), elements=elements)


def _dependency_closure(
    model: Model, present: Sequence[Operation], roots: Sequence[Operation], limit: int, clock: Deadline
) -> list[Operation]:
    """Return `roots` and, transitively, the mutators that they observe.

    Stop early once the result exceeds `limit` operations, or at the deadline.
    """
    closure = {operation.index: operation for operation in roots}
    unused_mutators = [each for each in present if not model.is_read(each) and each.index not in closure]
    resets: list[Operation] = []
    work, observed = [*closure.values()], [*closure.values()]
    while work and unused_mutators and len(closure) <= limit and not clock.spent():
        resets += [each for each in observed if each.outcome == "ok" and model.is_reset(each)]
        observer = work.pop()
        # A reset, such as a write, hides the mutators that returned before its call.
        hidden_until = max((reset.call for reset in resets if reset.precedes(observer)), default=-1)
        visible = (each for each in unused_mutators if each.return_ is None or each.return_ >= hidden_until)
        # Each test may search a response that is as long as the history, so the limits apply here too.
        in_time = takewhile(lambda _: not clock.spent(), visible)
        if observed := [*islice(filter(partial(model.observes, observer), in_time), limit)]:
            closure.update((each.index, each) for each in observed)
            unused_mutators = [each for each in unused_mutators if each.index not in closure]
            work += observed
    return sorted(closure.values(), key=lambda each: each.index)


def _confirmed(
    model: Model,
    operations: Sequence[Operation],
    present: Sequence[Operation],
    part: Part,
    culprit: Operation | None,
    clock: Deadline,
) -> Evidence | None:
    """Return the reduced part as a verified counterexample. Fall back to the unreduced part, and then to None."""
    reduced = _reduced(model, present, part, culprit, clock)
    if reduced is None:
        return None
    unreduced = part.evidence(
        model, {form.index for form in part.forms}, present, _operation_with_index(present, reduced.culprit)
    )
    # Simplest first: after the reduction, the cut and the point of certainty may no longer be needed.
    candidates = [reduced, unreduced] if part.cut is None else [replace(reduced, cut=None), reduced, unreduced]
    if part.certain is not None:
        candidates[:0] = [_without(replace(reduced, cut=None), part.certain), _without(reduced, part.certain)]
    return next((candidate for candidate in candidates if is_counterexample(model, operations, candidate, clock)), None)


def _without(evidence: Evidence, operation: Operation) -> Evidence:
    return replace(
        evidence,
        operations=tuple(each for each in evidence.operations if each.index != operation.index),
        relaxed=tuple(each for each in evidence.relaxed if each.index != operation.index),
    )


def _reduced(
    model: Model, present: Sequence[Operation], part: Part, culprit: Operation | None, clock: Deadline
) -> Evidence | None:
    """Reduce the part to an unverified counterexample. Return None if it proves no violation."""
    reduction = Reduction(model, part.forms, clock)
    if culprit is None:
        if not reduction.start_from({form.index for form in part.forms}):
            return None
        remaining = [reduction.operations[i] for i in sorted(reduction.remaining)]
        culprit = first_failure(model, remaining, clock, CONFIRMATION_BUDGET)
        assert culprit is not None, "operations that are not linearizable include one that returned"
    needed = (culprit,) if part.certain is None else (culprit, part.certain)
    reduction.minimize(*needed)
    indexes = {reduction.operations[i].index for i in reduction.remaining}
    return part.evidence(model, indexes, present, _operation_with_index(present, culprit.index))


def first_failure(model: Model, operations: Sequence[Operation], clock: Deadline, budget: Budget) -> Operation | None:
    """Return the culprit of non-linearizable operations, or None if none of them returned.

    Bisection works because every prefix of a linearizable history is linearizable.
    """
    returned = sorted((each for each in operations if each.return_ is not None), key=lambda each: each.return_ or 0)
    low, high = 0, len(returned) - 1
    while low < high:
        middle = (low + high) // 2
        before = prefix(model, operations, (returned[middle].return_ or 0) + 1)
        if choose.decide(model, before, clock.within(budget)).validity is Validity.INVALID:
            high = middle
        else:
            low = middle + 1
    return returned[high] if returned else None


def _operation_with_index(operations: Sequence[Operation], index: int) -> Operation:
    return next(operation for operation in operations if operation.index == index)
