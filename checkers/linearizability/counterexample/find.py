"""Evidence: a few operations that show why a history is not linearizable.

For a small object the search examines every conflict, to find the smallest evidence. For a large object it begins
around the first operation whose answer no order explains (excerpt.py). The evidence is then reduced (reduce.py),
confirmed (confirm.py) and named (naming.py).
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence, Set
from dataclasses import replace
from itertools import chain
from typing import Final

from splitbrain.histories.operation import Operation, Value

from ...checker import Budget
from ...models.model import Model
from ...models.values import canonical
from ...verdict import Evidence, Validity
from ..engines import choose
from ..engines.engine import Conflict, EngineResult
from ..prepare import relevant
from ..remaining_budget import UNLIMITED, Deadline
from .confirm import REFERENCE, is_evidence, when
from .excerpt import Part, prefix, windows
from .naming import called, with_anomaly
from .reduce import Reduction, fails
from .soundness import omissions_are_sound
from .stale_read import first_stale_read
from .zone_conflicts import conflicts

LARGE: Final = 2_000
"""Operations of an object from which on not all of its conflicts are looked at."""

SMALL: Final = 150
"""Operations of an object up to which all that led to what went wrong is looked at first."""

FEW: Final = 60
"""A part with more operations is reduced only if it is a sound excerpt already."""

CANDIDATES: Final = 6
"""How many of the smallest conflicts are made as small as they can be, to choose among them."""

MOST_ELEMENTS: Final = 100
"""How many operations before a read are asked which elements it should have found."""

LARGEST: Final = 5_000
"""How many operations are still made fewer."""


def evidence_for(
    model: Model,
    operations: Sequence[Operation],
    result: EngineResult,
    culprit: Operation | None,
    clock: Deadline = UNLIMITED,
) -> Evidence | None:
    """Evidence for operations of one object that an engine found not to be linearizable; None if none was confirmed.

    `culprit` is the operation at whose return it went wrong, if that is known, or one a little later. When the time is
    up, evidence is not made smaller any more.
    """
    model = model.knowing(operations)
    present = relevant(model, operations)
    found = None
    if result.conflict is not None:
        found = from_named_conflict(model, operations, present, result.conflict, clock)
    elif len(present) <= LARGE:
        found = from_conflicts(model, operations, clock)
    if found is None and culprit is not None and model.narrowed is not None:
        found = from_elements(model, operations, present, culprit, clock)
    if found is None and culprit is not None and len(present) > SMALL:
        found = from_windows(model, operations, present, culprit, clock)
    if found is None and len(present) > LARGE and not clock.spent():
        found = from_stale_read(model, operations, clock) or from_conflicts(model, operations, clock)
    if found is None and len(present) <= LARGEST and not clock.spent():
        found = from_failing_prefix(model, operations, clock)
    return found


def from_conflicts(model: Model, operations: Sequence[Operation], clock: Deadline = UNLIMITED) -> Evidence | None:
    """Evidence from the periods in which values were held, in about linear time; None where they do not conflict.

    The smallest found, and the earliest of those. At most six operations if all are reads and writes.
    """
    present = relevant(model, operations)
    found = sorted(conflicts(model, present), key=lambda conflict: (len(conflict), conflict[-1].call))[:CANDIDATES]
    candidates: list[Evidence] = []
    for conflict in found:
        # What the conflict depends on is in it: the others are only asked about when it is checked.
        part = Part(conflict)
        evidence = _reduced(model, present, part, None, clock)
        if evidence is not None:
            candidates.append(evidence)
    candidates.sort(key=lambda evidence: (len(evidence.operations), when(evidence)))
    confirmed = (candidate for candidate in candidates if is_evidence(model, operations, candidate, clock))
    best = next(confirmed, None)
    return None if best is None else with_anomaly(model, operations, best, clock)


def from_stale_read(model: Model, operations: Sequence[Operation], clock: Deadline = UNLIMITED) -> Evidence | None:
    """Evidence from the first read of what had certainly been replaced, in about linear time."""
    present = relevant(model, operations)
    found = first_stale_read(model, present)
    if found is None:
        return None
    other, reader = found
    assert reader.return_ is not None, "who found something has returned"
    certain = model.blind(other) or other
    forms = tuple(sorted((certain, reader), key=lambda each: each.index))
    part = Part(forms, reader.return_ + 1, certain)
    evidence = _confirmed(model, operations, present, part, reader, clock)
    return None if evidence is None else with_anomaly(model, operations, evidence, clock)


def from_elements(
    model: Model, operations: Sequence[Operation], present: Sequence[Operation], culprit: Operation, clock: Deadline
) -> Evidence | None:
    """Evidence about one element, of those on which the culprit and somebody before it do not agree."""
    assert model.narrowed is not None
    before = prefix(model, present, culprit.call)
    found = _elements([culprit])
    others = _elements(before[-MOST_ELEMENTS:])
    for element in [value for key, value in (others | found).items() if (key in others) != (key in found)]:
        part = _narrowed(model, present, {each.index for each in present}, (element,))
        if fails(model, part.forms, clock):
            evidence = _confirmed(model, operations, present, part, None, clock)
            if evidence is not None:
                return with_anomaly(model, operations, evidence, clock)
    return None


def _elements(operations: Sequence[Operation]) -> dict[Hashable, Value]:
    """Those that the operations added or found, by their canonical form."""
    values = (each.output if isinstance(each.output, tuple) else (each.input,) for each in operations)
    return {canonical(value): value for some in values for value in some}


def from_where_it_stopped(
    model: Model, operations: Sequence[Operation], result: EngineResult, clock: Deadline
) -> Evidence | None:
    """Evidence from the last operations before the one at whose return a search had to give up."""
    reached = next((each for each in operations if each.index == result.reached), None)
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
    """Evidence from the last operations before the return of the culprit."""
    assert culprit.return_ is not None
    cut = culprit.return_ + 1
    whole = (Part(tuple(prefix(model, present, at)), at) for at in (cut,) if len(present) <= LARGEST)
    parts = chain(windows(model, present, culprit), whole)
    return _from_parts(model, operations, present, culprit, parts, clock)


def _from_parts(
    model: Model,
    operations: Sequence[Operation],
    present: Sequence[Operation],
    culprit: Operation,
    parts: Iterable[Part],
    clock: Deadline,
) -> Evidence | None:
    for part in parts:
        if len(part.forms) > FEW and model.access is None and not _is_sound(model, operations, part, culprit):
            continue  # as when a write that timed out long ago depends on the omitted operations
        if len(part.forms) <= LARGEST and fails(model, part.forms, clock):
            evidence = _confirmed(model, operations, present, part, culprit, clock)
            if evidence is not None:
                return with_anomaly(model, operations, evidence, clock)
    return None


def _is_sound(model: Model, operations: Sequence[Operation], part: Part, culprit: Operation) -> bool:
    whole = part.evidence(model, {form.index for form in part.forms}, operations, culprit)
    return omissions_are_sound(model, operations, whole)


def from_failing_prefix(model: Model, operations: Sequence[Operation], clock: Deadline = UNLIMITED) -> Evidence | None:
    """Evidence for operations that are not linearizable, from their shortest prefix that is not.

    Operations that are not needed are left out of it one bunch after another. None if that could not be confirmed.
    """
    present = relevant(model, operations)
    culprit = first_failure(model, present, clock, clock.left())
    if culprit is None or culprit.return_ is None:
        return None
    cut = culprit.return_ + 1
    part = Part(tuple(prefix(model, present, cut)), cut)
    found = _confirmed(model, operations, present, part, culprit, clock)
    return None if found is None else with_anomaly(model, operations, found, clock)


def from_named_conflict(
    model: Model,
    operations: Sequence[Operation],
    present: Sequence[Operation],
    conflict: Conflict,
    clock: Deadline = UNLIMITED,
) -> Evidence | None:
    """Evidence from what an engine says is wrong: what it shows, and all that this depends on."""
    culprit = max(
        (each for each in conflict.operations if each.return_ is not None),
        key=lambda each: each.return_ or 0,
        default=None,
    )
    for part in _around(model, present, conflict, culprit, clock):
        if len(part.forms) <= LARGEST and fails(model, part.forms, clock):
            found = _confirmed(model, operations, present, part, None, clock)
            if found is not None:
                return called(model, operations, found, conflict, clock)
    return None


def _around(
    model: Model, present: Sequence[Operation], conflict: Conflict, culprit: Operation | None, clock: Deadline
) -> Iterator[Part]:
    indexes = {operation.index for operation in conflict.operations}
    if model.narrowed is not None and conflict.elements:
        for elements in ((element,) for element in conflict.elements) if len(conflict.elements) > 1 else ():
            yield _narrowed(model, present, indexes, elements)
        yield _narrowed(model, present, indexes, conflict.elements)
        return
    few = _depended_on(model, present, conflict.operations, SMALL, clock)
    if len(few) <= SMALL:
        yield from _up_to(model, few, culprit)
    if culprit is not None:
        yield from windows(model, present, culprit)
    if len(few) > SMALL:
        yield from _up_to(model, _depended_on(model, present, conflict.operations, LARGEST, clock), culprit)


def _up_to(model: Model, operations: Sequence[Operation], culprit: Operation | None) -> Iterator[Part]:
    """The operations until the culprit returned, and then all: later ones may show another violation."""
    if culprit is not None and culprit.return_ is not None:
        yield Part(tuple(prefix(model, operations, culprit.return_ + 1)), culprit.return_ + 1)
    yield Part(tuple(operations))


def _narrowed(model: Model, present: Sequence[Operation], indexes: Set[int], elements: tuple[Value, ...]) -> Part:
    """The operations of these indexes and all that changed one of these elements, telling only of these."""
    assert model.narrowed is not None
    only = {*map(canonical, elements)}
    shown = (each for each in present if each.index in indexes or not model.is_read(each))
    forms = (model.narrowed(each, only) for each in shown)
    return Part(tuple(form for form in forms if form is not None), elements=elements)


def _depended_on(
    model: Model, present: Sequence[Operation], shown: Sequence[Operation], most: int, clock: Deadline
) -> list[Operation]:
    """The operations shown, the mutators that they observe, those that these observe, and so on.

    Only some of them if there are too many, or if the time is up.
    """
    kept = {operation.index: operation for operation in shown}
    others = [each for each in present if not model.is_read(each) and each.index not in kept]
    resets: list[Operation] = []
    work, observed = [*kept.values()], [*kept.values()]
    while work and others and len(kept) <= most and not clock.spent():
        resets += [each for each in observed if each.outcome == "ok" and model.is_reset(each)]
        observer = work.pop()
        hidden_until = max((each.call for each in resets if each.precedes(observer)), default=-1)
        visible = (each for each in others if each.return_ is None or each.return_ >= hidden_until)
        if observed := [each for each in visible if model.observes(observer, each)]:
            kept.update((each.index, each) for each in observed)
            others = [each for each in others if each.index not in kept]
            work += observed
    return sorted(kept.values(), key=lambda each: each.index)


def _confirmed(
    model: Model,
    operations: Sequence[Operation],
    present: Sequence[Operation],
    part: Part,
    culprit: Operation | None,
    clock: Deadline,
) -> Evidence | None:
    """Evidence from the part, as small as it gets; the larger one if that could not be confirmed, else None."""
    found = _reduced(model, present, part, culprit, clock)
    if found is None:
        return None
    whole = part.evidence(model, {form.index for form in part.forms}, present, _of(present, found.culprit))
    candidates = [found, whole] if part.cut is None else [replace(found, cut=None), found, whole]
    if part.certain is not None:
        candidates[:0] = [_without(replace(found, cut=None), part.certain), _without(found, part.certain)]
    return next((candidate for candidate in candidates if is_evidence(model, operations, candidate, clock)), None)


def _without(evidence: Evidence, operation: Operation) -> Evidence:
    return replace(
        evidence,
        operations=tuple(each for each in evidence.operations if each.index != operation.index),
        relaxed=tuple(each for each in evidence.relaxed if each.index != operation.index),
    )


def _reduced(
    model: Model, present: Sequence[Operation], part: Part, culprit: Operation | None, clock: Deadline
) -> Evidence | None:
    """Evidence from the part, not checked yet; None if it proves nothing."""
    reduction = Reduction(model, part.forms, clock)
    if culprit is None:
        if not reduction.start_from({form.index for form in part.forms}):
            return None
        kept = [reduction.operations[place] for place in sorted(reduction.kept)]
        culprit = first_failure(model, kept, clock, REFERENCE)
        assert culprit is not None, "operations that are not linearizable include one that returned"
    needed = (culprit,) if part.certain is None else (culprit, part.certain)
    reduction.drop(*needed)
    indexes = {reduction.operations[place].index for place in reduction.kept}
    return part.evidence(model, indexes, present, _of(present, culprit.index))


def first_failure(model: Model, operations: Sequence[Operation], clock: Deadline, budget: Budget) -> Operation | None:
    """The operation at whose return the operations are no longer linearizable; None if nothing had returned.

    By bisection: a prefix of what is linearizable is linearizable.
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


def _of(operations: Sequence[Operation], index: int) -> Operation:
    return next(operation for operation in operations if operation.index == index)
