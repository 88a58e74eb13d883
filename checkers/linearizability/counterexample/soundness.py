"""Checks that a counterexample proves a violation in the whole history.

An arbitrary non-linearizable selection proves nothing: a lone `read → 5` is not linearizable, even if it comes from a
valid history. A counterexample may differ from its object's operations only by steps that preserve linearizability:

1. *Cut* the history before some event. Operations that are open there become pending. Proof: take a linearization up
   to its last operation that returned before the event. All operations in this prefix were called before the event,
   so it linearizes the cut history.
2. *Omit failures and reads.* They change no state, so removing them from a linearization leaves a linearization.
3. *Make a mutator optional* by treating its outcome as unknown. The same linearization still applies.
4. *Omit a mutator* that each remaining operation either does not observe, or sees only through a reset. That reset must
   remain, succeed, begin after the mutator returned, and return before the observer began. Proof: remove these
   mutators from a linearization, along with pending operations that changed nothing. By the contract of
   `Model.observes`, every remaining operation is still legal.
5. *Make an operation blind*: replace it with a write of the state that it certainly left, such as a read of 3 with a
   write of 3. In a linearization, the replacement leaves the same state.
6. *Narrow to some elements* of an object whose elements are independent, such as a set. Remove the other elements from
   all operations, including read results. With the states narrowed too, the same linearization still applies.

This module shares no code with the counterexample search, so that each checks the other.

A *mutator* may change the state, and a *reset* sets it regardless of the previous state. An operation *observes* a
mutator if its result could differ without it. A *pending* operation has no `return_`, and need not take effect.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from math import inf

from splitbrain.histories.operation import Operation

from ...models.model import Model
from ...models.values import canonical
from ...verdict import Evidence, weakened


def omissions_are_sound(model: Model, operations: Sequence[Operation], evidence: Evidence) -> bool:
    """Return whether the counterexample derives from its object's `operations` by the steps above only."""
    model = model.knowing(operations)
    indexes = {operation.index for operation in evidence.operations}
    originals = {operation.index: operation for operation in operations if operation.index in indexes}
    if any(originals.get(operation.index) != operation for operation in evidence.operations):
        return False
    cut = evidence.cut
    forms = evidence.constraints  # The counterexample's operations, as changed by these steps.
    for operation in forms:
        original = originals[operation.index]
        open_at_cut = original.return_ is None or (cut is not None and original.return_ >= cut)
        if original.outcome == "fail" or (cut is not None and original.call >= cut):
            return False
        if operation.return_ is None and model.is_read(original):  # Step 3 applies only to mutators.
            return False
        if open_at_cut and operation.return_ is not None:  # Step 1 requires it to be pending.
            return False
    if not _is_relaxed_soundly(model, originals, evidence):
        return False
    if evidence.elements is not None and model.narrowed is not None:  # Step 6 omits operations on other elements.
        elements = {*map(canonical, evidence.elements)}
        operations = [each for each in operations if model.is_read(each) or model.narrowed(each, elements)]
    return _is_nothing_missed(model, operations, originals, forms, cut)


def _is_relaxed_soundly(model: Model, originals: Mapping[int, Operation], evidence: Evidence) -> bool:
    """Check steps 5 and 6: either each replaced operation is blind, or all operations are narrowed to the elements."""
    if evidence.elements is None:
        return all(each.index in originals and each == model.blind(originals[each.index]) for each in evidence.relaxed)
    if model.narrowed is None:
        return False
    elements = {*map(canonical, evidence.elements)}
    for operation in evidence.constraints:
        narrowed = model.narrowed(originals[operation.index], elements)
        if narrowed is None or operation not in (narrowed, weakened(narrowed)):
            return False
    return True


def _is_nothing_missed(
    model: Model,
    operations: Iterable[Operation],
    originals: Mapping[int, Operation],
    forms: Sequence[Operation],
    cut: int | None,
) -> bool:
    """Check step 4: no remaining operation observes an omitted mutator, unless a reset lies between them."""
    resets = [
        original
        for operation in forms
        if (original := originals[operation.index]).outcome == "ok"
        and (model.is_reset(operation) or model.is_reset(original))
    ]
    observers = [operation for operation in forms if model.blind(operation) != operation]  # Blind ones observe nothing.
    # A mutator that returned before this position is hidden from the observer by a reset.
    hidden_until = {
        observer.index: max((reset.call for reset in resets if reset.precedes(observer)), default=-1)
        for observer in observers
    }
    hidden_from_all = min(hidden_until.values(), default=inf)
    present = {operation.index for operation in forms}
    observers_by_mark: dict[Hashable, list[Operation]] = {}
    for observer in sorted(observers, key=lambda each: hidden_until[each.index]):
        for mark in model.marks(observer).needs:
            observers_by_mark.setdefault(mark, []).append(observer)
    for operation in operations:
        end = operation.return_
        if (end is not None and end < hidden_from_all) or operation.index in present:
            continue
        invisible = operation.outcome == "fail" or (cut is not None and operation.call >= cut)
        if invisible or model.is_read(operation):
            continue
        for mark in model.marks(operation).leaves:
            for observer in observers_by_mark.get(mark, ()):
                if end is not None and end < hidden_until[observer.index]:
                    break  # It is hidden from the later observers too.
                if model.observes(observer, operation):
                    return False
    return True
