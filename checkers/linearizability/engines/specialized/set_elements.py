"""Refutes a set by one of its elements, if the set has removals or repeated adds.

A search must try every order before it can reject a large read. But a typical violation concerns one element: it was
added long ago, and the read lacks it. A sweep finds such *suspects*. It decides nothing itself: the operations narrowed
to the suspect are searched, and if they are not linearizable, neither is the whole set (counterexample/soundness.py).
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from itertools import islice
from typing import Final

from splitbrain.histories.operation import Operation, Value

from ....models.grow_only_sets import elements_of
from ....models.model import UNNAMED, Model
from ....models.values import canonical
from ..columns import TooManyStatesError
from ..engine import Conflict
from ..meter import Limits
from ..zones_and_search import search_table

MIN_READ_ELEMENTS: Final = 30
"""With smaller reads, the search of the whole set is fast enough."""

MAX_SUSPECTS: Final = 5
MAX_CONFIGURATIONS_PER_OPERATION: Final = 1000


def conflict_about_element(model: Model, operations: Sequence[Operation]) -> Conflict | None:
    """Return a conflict that proves the set not linearizable. None proves nothing."""
    reads = [each for each in operations if each.f == "read" and isinstance(each.output, tuple)]
    if model.narrowed is None or all(len(_response(read)) < MIN_READ_ELEMENTS for read in reads):
        return None
    for element, read, update in islice(_suspects(operations), MAX_SUSPECTS):
        forms = (model.narrowed(each, {canonical(element)}) for each in operations if each is read or each.f != "read")
        narrowed = [form for form in forms if form is not None]
        try:
            limits = Limits(configurations=MAX_CONFIGURATIONS_PER_OPERATION * len(narrowed))
            is_refuted = search_table(model, narrowed, limits).valid is False
        except TooManyStatesError:
            continue
        if is_refuted:
            involved = (read,) if update is None else (update, read)
            return Conflict(UNNAMED, involved, (element,))
    return None


def _suspects(operations: Sequence[Operation]) -> Iterator[tuple[Value, Operation, Operation | None]]:
    """Yield (element, read, the element's last update) where the read contradicts that update, and none overlaps it.

    An element is suspected at most once between its updates, and not after concurrent ones, whose order is unknown.
    """
    events = [(each.call, False, each) for each in operations if each.f in ("add", "remove")]
    events += [(each.return_, True, each) for each in operations if each.return_ is not None and each.f != "contains"]
    expected: set[Hashable] = set()
    last_updates: dict[Hashable, Operation] = {}
    open_updates: Counter[Hashable] = Counter()
    skipped: set[Hashable] = set()
    for _, is_return, operation in sorted(events, key=lambda event: event[:2]):
        if operation.f != "read":
            form = canonical(operation.input)
            if is_return:
                open_updates[form] -= 1
                last_updates[form] = operation
                (expected.add if operation.f == "add" else expected.discard)(form)
            else:
                (skipped.add if open_updates[form] else skipped.discard)(form)
                open_updates[form] += 1
            continue
        differing = expected ^ elements_of(_response(operation))
        settled = [form for form in differing - skipped if not open_updates[form]]
        updates = [last_updates[form] for form in settled if form in last_updates]
        for update in sorted(updates, key=lambda update: update.index):
            if update.precedes(operation):
                skipped.add(canonical(update.input))
                yield update.input, operation, update
        if never_added := {*settled} - {canonical(update.input) for update in updates}:
            yield next(each for each in _response(operation) if canonical(each) in never_added), operation, None


def _response(read: Operation) -> tuple[Value, ...]:
    return read.output if isinstance(read.output, tuple) else ()
