"""Computes the states that an object can have had just before a violation."""

from collections import deque
from itertools import count
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import Model, State
from ...models.values import canonical
from ...verdict import Evidence
from ..remaining_budget import BETWEEN_LOOKS, Deadline

MOST: Final = 8
"""How many states are worth telling."""

WORK: Final = 50_000
"""How many operations may be looked at, in all the orders that are tried together."""


def states_before(model: Model, evidence: Evidence, clock: Deadline) -> tuple[State, ...]:
    """The states that the evidence allows just before its culprit returned, before it took effect, that is.

    Empty where there are too many, or no time to find them. They follow from the operations of the evidence alone:
    given all of the history there may be fewer.
    """
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    assert culprit.return_ is not None
    end = culprit.return_
    others = [each for each in evidence.constraints if each.call < end and each.index != culprit.index]
    required = sum(1 << place for place, each in enumerate(others) if each.return_ is not None and each.return_ < end)
    if required.bit_count() * len(others) > WORK:  # even one order is too long
        return ()
    before = [sum(1 << place for place, each in enumerate(others) if each.precedes(operation)) for operation in others]
    found: dict[object, State] = {}
    seen: set[object] = set()
    reached: set[int] = set()
    work: deque[tuple[int, State, Operation | None]] = deque([(0, model.initial, None)])
    for steps in count():
        if not work:
            break
        if len(found) > MOST or len(seen) * len(others) > WORK or (steps % BETWEEN_LOOKS == 0 and clock.spent()):
            return ()
        done, earlier, last = work.pop()
        for state in (earlier,) if last is None else model.after(earlier, last):
            if (done, form := canonical(state)) in seen:
                continue
            seen.add((done, form))
            if not required & ~done:
                found[form] = state
            for place, operation in enumerate(others):
                if not done >> place & 1 and not before[place] & ~done:
                    # Another order of the same operations often gives the same state. It waits, so that a search that
                    # is too large finds this out in few steps.
                    more = done | 1 << place
                    (work.appendleft if more in reached else work.append)((more, state, operation))
                    reached.add(more)
    return tuple(found.values()) if len(found) <= MOST and len(seen) * len(others) <= WORK else ()
