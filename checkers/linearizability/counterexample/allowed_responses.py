"""Finds the answers that an operation could have given, given all other answers up to its return."""

from collections import deque
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from json import dumps
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model, State
from ...models.values import canonical, same
from ...verdict import Evidence
from ..prepare import relevant
from ..remaining_budget import BETWEEN_LOOKS, Deadline
from ..ties import loosened

MOST: Final = 8
"""Maximum number of answers that are reported."""

WORK: Final = 20_000
"""Maximum number of steps of the search."""

HOPELESS: Final = 4
"""The search goes breadth first, and ends early if at its pace it would need this many times as many steps."""

LONGEST: Final = 2_000
"""Maximum number of operations of an object whose answers are searched."""


def allowed_answers(
    model: Model,
    operations: Sequence[Operation],
    culprit: Operation,
    clock: Deadline,
    previous: Mapping[int, int] | None = None,
) -> tuple[str, ...]:
    """Every answer of the culprit with which the operations of its object can be ordered up to its return, in words.

    The evidence alone cannot decide this, because it omits writes that another answer might have come from. The result
    is empty unless the search was complete and the recorded answer is not among those found. `previous` has,
    by index, the operation that must come before another although the two overlap.
    """
    end = culprit.return_
    if end is None or len(operations) > LONGEST:
        return ()
    before = sorted((each for each in relevant(model, operations) if each.call < end), key=lambda each: each.call)
    required = sum(1 << place for place, each in enumerate(before) if each.return_ is not None and each.return_ <= end)
    bits = {each.index: 1 << place for place, each in enumerate(before)}
    awaited = {later: bits.get(earlier, 0) for later, earlier in (previous or {}).items()}
    found: set[str] = set()
    seen: set[object] = set()
    following: dict[object, list[tuple[int, State]]] = {}  # Many orders reach one state.
    numbers: dict[Hashable, int] = {}

    def numbered(state: State) -> tuple[int, State]:
        return numbers.setdefault(canonical(state), len(numbers)), state

    work: deque[tuple[int, tuple[int, State], str | None]] = deque([(0, numbered(model.initial), None)])
    for steps in range(WORK):
        if not work:
            return tuple(sorted(found, key=lambda text: (len(text), text)))
        if len(found) > MOST or steps + len(work) > WORK or (steps % BETWEEN_LOOKS == 0 and clock.spent()):
            break
        done, (form, state), answer = work.popleft()
        if steps * len(before) > HOPELESS * WORK * (done.bit_count() + 1):
            break
        if (configuration := (done, form, answer)) in seen:
            continue
        seen.add(configuration)
        if not required & ~done:
            if answer is None:
                break
            found.add(answer)
            continue
        for place in _next(before, done):
            if awaited.get(before[place].index, 0) & ~done:
                continue
            if before[place].index == culprit.index:
                work += [(done | 1 << place, numbered(after), said) for said, after in _answers(model, state, culprit)]
            else:
                if (form, place) not in following:
                    following[form, place] = [*map(numbered, model.after(state, before[place]))]
                work += [(done | 1 << place, after, answer) for after in following[form, place]]
    return ()


def with_answers_at_ties(
    model: Model, operations: Sequence[Operation], evidence: Evidence, clock: Deadline
) -> Evidence:
    """The evidence with the answers that any order of equal time stamps allows, if each client keeps its own order."""
    if not evidence.answers:
        return evidence
    key = next(model.partition(each) for each in operations if each.index == evidence.culprit)
    loose, previous = loosened(model, [each for each in operations if model.partition(each) == key])
    culprit = next(each for each in loose if each.index == evidence.culprit)
    return replace(evidence, answers=allowed_answers(model, loose, culprit, clock, previous))


def _next(operations: Sequence[Operation], done: int) -> Iterator[int]:
    """The places of the operations that real time allows to come next."""
    left, deadline = ~done & ((1 << len(operations)) - 1), float("inf")
    while left:
        place = (left & -left).bit_length() - 1
        operation = operations[place]
        if operation.call > deadline:
            return
        yield place
        left &= left - 1
        deadline = deadline if operation.return_ is None else min(deadline, operation.return_)


def _answers(model: Model, state: State, operation: Operation) -> Iterator[tuple[str | None, State]]:
    """The answers in this state, each with the next state. None is the recorded answer, or one without words."""
    steps = model.step(state, operation)
    for output, following in steps:
        is_optional = not model.is_read(operation) and any(it is not None and at == following for it, at in steps)
        if output is None and operation.output is not None and is_optional:
            continue  # The model lets a system leave this answer out, but this system gives one.
        if output is ANY or model.agrees(operation.output, output):
            yield None, following
        elif model.agrees is same:
            yield dumps(output, ensure_ascii=False, default=repr), following
        else:
            yield model.describe_state(state) if output == state else None, following
