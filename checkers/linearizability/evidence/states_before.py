"""Computes the states that an object can have had just before a violation."""

from typing import Final

from ...models.model import Model, State
from ...models.values import canonical
from ...verdict import Evidence
from ..remaining_budget import Clock

MOST: Final = 8
"""How many states are worth telling."""

WORK: Final = 50_000
"""How many operations may be looked at, in all the orders that are tried together."""


def states_before(model: Model, evidence: Evidence, clock: Clock) -> tuple[State, ...]:
    """The states that the evidence allows just before its culprit returned, before it took effect, that is.

    Empty where there are too many, or no time to find them. They follow from the operations of the evidence alone:
    given all of the history there may be fewer.
    """
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    assert culprit.return_ is not None
    end = culprit.return_
    others = [each for each in evidence.constraints if each.call < end and each.index != culprit.index]
    required = sum(1 << place for place, each in enumerate(others) if each.return_ is not None and each.return_ < end)
    before = [sum(1 << place for place, each in enumerate(others) if each.precedes(operation)) for operation in others]
    found: dict[object, State] = {}
    seen: set[object] = set()
    work: list[tuple[int, State]] = [(0, model.initial)]
    while work:
        done, state = work.pop()
        form = canonical(state)
        if (done, form) in seen:
            continue
        seen.add((done, form))
        if len(found) > MOST or len(seen) * len(others) > WORK or clock.spent():
            return ()
        if not required & ~done:
            found[form] = state
        for place, operation in enumerate(others):
            if not done >> place & 1 and not before[place] & ~done:
                work += [(done | 1 << place, following) for following in model.after(state, operation)]
    return tuple(found.values()) if len(found) <= MOST else ()
