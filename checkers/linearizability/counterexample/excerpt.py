"""Extracts the part of a long history around a violation, as a candidate counterexample.

A part contains *forms*: operations that may have been weakened by the steps in soundness.py. It begins at a *point of
certainty*, an operation whose response reveals the state. Treating that operation as a blind write of the state allows
all earlier operations to be omitted.

For example, after 50,000 operations, `read → 3, write 4, read → 3` gives the part `write 3, write 4, read → 3`. Its
last read is the *culprit*, at whose return the history stops being linearizable. A *blind write* sets the state without
reading it, and `weakened` makes an operation *pending*: it may take effect at any later time, or never.
"""

from collections.abc import Callable, Iterator, Sequence, Set
from math import inf
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value

from ...models.model import ANY, Model
from ...models.values import canonical
from ...verdict import Evidence, weakened

WINDOW_SIZES: Final = (8, 32, 128, 512, 2048)
"""The window sizes, in operations, that are tried before the whole history."""

LOOK_BACK_OPERATIONS: Final = 200
"""Number of operations before a window that are searched for a point of certainty."""


class Part(Struct, frozen=True):
    """An excerpt of one object's operations.

    Attributes:
        forms: The possibly weakened operations, in call order.
        cut: If set, only events before this position count.
        certain: The point of certainty, if any.
        elements: If set, all operations are narrowed to these elements.
    """

    forms: tuple[Operation, ...]
    cut: int | None = None
    certain: Operation | None = None
    elements: tuple[Value, ...] | None = None

    def evidence(
        self, model: Model, indexes: Set[int], operations: Sequence[Operation], culprit: Operation
    ) -> Evidence:
        """Build an unnamed counterexample from the forms with these indexes, and their recorded operations."""
        forms = {form.index: form for form in self.forms if form.index in indexes}
        recorded = tuple(operation for operation in operations if operation.index in forms)
        elements = (
            {*map(canonical, self.elements)} if self.elements is not None and model.narrowed is not None else None
        )
        optional: set[int] = set()  # Completed operations whose form is pending.
        relaxed: list[Operation] = []  # Forms that are blind or narrowed.
        for operation in recorded:
            form = forms[operation.index]
            if operation.return_ is not None and form.return_ is None:
                optional.add(operation.index)
            if form in (operation, weakened(operation)):
                continue
            relaxed_form = (
                model.blind(operation) if elements is None else model.narrowed and model.narrowed(operation, elements)
            )
            assert relaxed_form is not None, "a form is one of the weaker ones that the model gives"
            relaxed.append(relaxed_form)
        return Evidence(
            culprit.key,
            recorded,
            "",
            culprit.index,
            frozenset(optional),
            cut=self.cut,
            relaxed=tuple(relaxed),
            elements=self.elements,
        )


def prefix(model: Model, operations: Sequence[Operation], cut: int) -> list[Operation]:
    """Return the operations called before position `cut`.

    Mutators open there become pending; open reads are dropped.
    """
    return [
        operation if operation.return_ is not None and operation.return_ < cut else weakened(operation)
        for operation in operations
        if operation.call < cut
        and ((operation.return_ is not None and operation.return_ < cut) or not model.is_read(operation))
    ]


def windows(model: Model, operations: Sequence[Operation], culprit: Operation) -> Iterator[Part]:
    """Yield growing parts that begin at a point of certainty and end with the culprit's return."""
    assert culprit.return_ is not None
    cut = culprit.return_ + 1
    before = prefix(model, operations, cut)
    first_reads: Callable[[Sequence[Operation]], list[Operation]] | None = None
    for size in WINDOW_SIZES:
        certain = _point_of_certainty(model, before, size)
        if certain is None:
            break
        forms = _forms_since(model, before, certain)
        yield Part(tuple(forms), cut, certain)
        # Registers: retry with the first read of each written value, which shows by when its write took effect.
        if size > WINDOW_SIZES[0] and model.access is not None:
            first_reads = first_reads or _first_read_lookup(model, before)
            extended = {form.index: form for form in (*forms, *first_reads(forms))}
            if len(extended) > len(forms):
                yield Part(tuple(sorted(extended.values(), key=lambda operation: operation.index)), cut, certain)


def _point_of_certainty(model: Model, operations: Sequence[Operation], size: int) -> Operation | None:
    """Return, as a blind write, the last point of certainty that returned before the last `size` operations began."""
    if size >= len(operations):
        return None
    start = operations[-size].call
    window_start = len(operations) - size
    for operation in reversed(operations[max(0, window_start - LOOK_BACK_OPERATIONS) : window_start]):
        if operation.return_ is not None and operation.return_ < start and operation.outcome == "ok":
            blind = model.blind(operation)
            if blind is not None and model.is_reset(blind):
                return blind
    return None


def _forms_since(model: Model, operations: Sequence[Operation], certain: Operation) -> list[Operation]:
    """Return the operations that the point of certainty does not hide.

    Of the operations that overlap it, drop the reads, and make the mutators blind where possible.
    """
    assert certain.return_ is not None
    known, hidden_before = certain.return_, certain.call
    forms: list[Operation] = []
    for operation in operations:
        if operation.return_ is not None and operation.return_ < hidden_before:
            continue
        if operation.index == certain.index:
            forms.append(certain)
        elif operation.call > known:
            forms.append(operation)
        elif not model.is_read(operation):
            forms.append(model.blind(operation) or operation)
    return forms


def _first_read_lookup(
    model: Model, operations: Sequence[Operation]
) -> Callable[[Sequence[Operation]], list[Operation]]:
    """Return a function that maps operations to the first read to return each value that only they wrote."""
    assert model.access is not None
    first_read: dict[object, Operation] = {}
    write_counts: dict[object, int] = {canonical(model.initial): 1}  # The initial value counts as a write.
    for operation in operations:
        access = model.access(operation)
        if access.writes is not ANY:
            write_counts[access.writes] = write_counts.get(access.writes, 0) + 1
        elif access.reads is not ANY and operation.return_ is not None:
            known = first_read.get(access.reads)
            if known is None or operation.return_ < (inf if known.return_ is None else known.return_):
                first_read[access.reads] = operation

    def first_reads(forms: Sequence[Operation]) -> list[Operation]:
        assert model.access is not None
        written = {model.access(form).writes for form in forms} - {ANY}
        return [first_read[value] for value in written if write_counts.get(value) == 1 and value in first_read]

    return first_reads
