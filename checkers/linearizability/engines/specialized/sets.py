"""Checks a grow-only set whose reads return all elements, in time linear in the total size of the reads.

Sorted by size, each read result must contain the previous one. The reads and the adds between them therefore form
layers in a forced order. The history is linearizable if and only if real time allows that order.

For example, the results [1] and [1, 2] force the layers `add 1`, reads of [1], `add 2`, reads of [1, 2]. A `Conflict`
names an anomaly and its operations. Its `elements` let the counterexample leave out the rest of a large set.
"""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence

from msgspec.structs import replace

from splitbrain.histories.operation import Operation, Value

from ....models.grow_only_sets import elements_of
from ....models.model import Model
from ....models.values import canonical
from ..engine import Conflict, InapplicableError, Solution, specialist
from .group_order import by_call, first_disorder
from .set_elements import conflict_about_element


@specialist
def decide(model: Model, operations: Sequence[Operation]) -> Solution:
    """Return a linearization or a conflict.

    Raise InapplicableError if the set has other operations, is not initially empty or gets an element twice, unless
    one element shows a violation.
    """
    try:
        solution = _decide(model, operations)
    except InapplicableError:
        if conflict := conflict_about_element(model, operations):
            return conflict
        raise
    return (
        replace(solution, elements=_affected_elements(solution, operations))
        if isinstance(solution, Conflict)
        else solution
    )


def _affected_elements(conflict: Conflict, operations: Sequence[Operation]) -> tuple[Value, ...]:
    """Return the elements that the conflict adds, and examples of unexpected or differing elements in its reads."""
    added = {canonical(operation.input) for operation in operations if operation.f == "add"}
    selected = {canonical(each.input): each.input for each in conflict.operations if each.f == "add"}
    reads = [operation.output for operation in conflict.operations if isinstance(operation.output, tuple)]
    for output in reads:
        counts = Counter(map(canonical, output))
        unexpected = (each for each in output if canonical(each) not in added or counts[canonical(each)] > 1)
        others = [{*map(canonical, other)} for other in reads if other is not output]
        different = (each for each in output if any(canonical(each) not in other for other in others))
        for element in (next(unexpected, None), next(different, None)):
            if element is not None:
                selected.setdefault(canonical(element), element)
    return tuple(selected.values())


def _decide(model: Model, operations: Sequence[Operation]) -> Solution:
    if "remove" in model.functions:
        raise InapplicableError("the set has removals, lookups or results of adds")
    if model.initial:
        raise InapplicableError("the set is not initially empty")
    adds: dict[Hashable, Operation] = {}
    reads: dict[frozenset[Hashable], list[Operation]] = {}
    for operation in operations:
        if operation.f == "add":
            element = canonical(operation.input)
            if element in adds:
                raise InapplicableError("an element is added twice")
            adds[element] = operation
    for operation in operations:
        if operation.f == "read" and operation.return_ is not None:
            output = operation.output
            if not isinstance(output, tuple):
                return Conflict("not a set", (operation,))
            elements = _elements(output)
            if len(elements) < len(output):
                return Conflict("element there twice", (operation,))
            reads.setdefault(elements, []).append(operation)
    return _order(adds, {elements: by_call(reads[elements]) for elements in sorted(reads, key=len)})


def _order(adds: Mapping[Hashable, Operation], reads: Mapping[frozenset[Hashable], Sequence[Operation]]) -> Solution:
    """Return a linearization or a conflict. `reads` groups the reads by result, smallest set first."""
    layers: list[Sequence[Operation]] = []
    unread, smaller = dict(adds), frozenset[Hashable]()
    for elements, readers in reads.items():
        if not smaller <= elements:
            return _disagreement(adds, reads, reads[smaller][0], readers[0])
        added: list[Operation] = []
        for element in elements - smaller:
            add = unread.pop(element, None)
            if add is None:
                return Conflict("element nobody added", (readers[0],))
            added.append(add)
        layers += (by_call(added), readers)
        smaller = elements
    # Completed adds that no read contains go last. Timed-out ones need not have taken effect.
    layers.append(by_call(add for add in unread.values() if add.return_ is not None))
    disorder = first_disorder(layers)
    if disorder is not None:
        return _disorder(adds, reads, *disorder)
    return tuple(operation for layer in layers for operation in layer)


def _elements(output: tuple[Value, ...]) -> frozenset[Hashable]:
    """Like `elements_of`, with a fast path for integers and strings, which are already canonical."""
    return frozenset(output) if {*map(type, output)} <= {int, str} else elements_of(output)


def _elements_read(read: Operation) -> frozenset[Hashable]:
    assert isinstance(read.output, tuple)
    return _elements(read.output)


def _disagreement(
    adds: Mapping[Hashable, Operation],
    reads: Mapping[frozenset[Hashable], Sequence[Operation]],
    one: Operation,
    other: Operation,
) -> Conflict:
    """Classify the conflict between two reads of which neither contains the other."""
    if other.precedes(one):
        one, other = other, one
    missing = _elements_read(one) - _elements_read(other)
    with_unknown_elements = [read for read in (one, other) if not _elements_read(read) <= adds.keys()]
    if with_unknown_elements:
        return Conflict("element nobody added", (with_unknown_elements[0],))
    added = min((adds[element] for element in missing), key=lambda add: add.call)
    if not one.precedes(other) and not added.precedes(other):
        return Conflict("reads disagree", (one, other))
    return Conflict(_missing_element_anomaly(reads, added, other), (added, one, other))


def _missing_element_anomaly(
    reads: Mapping[frozenset[Hashable], Sequence[Operation]], add: Operation, read: Operation
) -> str:
    """Name the anomaly of a read that lacks the added element, depending on whether a later read contains it."""
    element = canonical(add.input)
    seen = any(element in elements for elements, readers in reads.items() if readers[-1].call > read.call)
    return "stale read" if seen else "lost element"


def _disorder(
    adds: Mapping[Hashable, Operation],
    reads: Mapping[frozenset[Hashable], Sequence[Operation]],
    late: Operation,
    early: Operation,
) -> Conflict:
    """Classify the conflict in which `late` returned before the call of `early`, which must be linearized first."""
    if early.f == "read":
        if late.f == "add":
            return Conflict(_missing_element_anomaly(reads, late, early), (late, early))
        added = min(
            (adds[element] for element in _elements_read(late) - _elements_read(early)), key=lambda add: add.call
        )
        return Conflict(_missing_element_anomaly(reads, added, early), (added, late, early))
    if late.f == "read":
        return Conflict("read before its add", (late, early))
    # Both are adds. Some read contains the element of `early`, but lacks that of `late`.
    element = canonical(early.input)
    between = next(readers[0] for elements, readers in reads.items() if element in elements)
    return Conflict(_missing_element_anomaly(reads, late, between), (late, early, between))
