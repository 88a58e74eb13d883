"""Computes the states that an object can have had just before a violation.

For example, after concurrent writes of 1 and 2, the states are 1 and 2. The search tries all orders of the operations
of a counterexample except its *culprit*, the operation with the impossible response. Reports display the result.
"""

from collections import deque
from itertools import count
from typing import Final

from splitbrain.histories.operation import Operation

from ...models.model import Model, State
from ...models.values import canonical
from ...verdict import Evidence
from ..remaining_budget import STEPS_PER_CLOCK_READ, Deadline

MAX_STATES: Final = 8
"""Maximum number of states to report."""

MAX_WORK: Final = 50_000
"""Maximum number of operations to examine, summed over all configurations."""


def states_before(model: Model, evidence: Evidence, clock: Deadline) -> tuple[State, ...]:
    """Return the states that the counterexample's other operations allow just before the culprit returns.

    The result is empty if there are too many states, or if a limit is reached. It depends only on the counterexample;
    the whole history may allow fewer states.
    """
    culprit = next(each for each in evidence.operations if each.index == evidence.culprit)
    assert culprit.return_ is not None
    end = culprit.return_
    others = [each for each in evidence.constraints if each.call < end and each.index != culprit.index]
    # A bit mask of the operations that had returned by then. The others may have taken effect, but need not.
    required = sum(1 << i for i, each in enumerate(others) if each.return_ is not None and each.return_ < end)
    if required.bit_count() * len(others) > MAX_WORK:  # even one order is too long
        return ()
    predecessors = [sum(1 << i for i, each in enumerate(others) if each.precedes(operation)) for operation in others]
    possible: dict[object, State] = {}
    seen: set[object] = set()
    reached: set[int] = set()
    # Each entry: the linearized operations as a bit mask, the state before the last of them, and that operation.
    work: deque[tuple[int, State, Operation | None]] = deque([(0, model.initial, None)])
    for steps in count():
        if not work:
            break
        if (
            len(possible) > MAX_STATES
            or len(seen) * len(others) > MAX_WORK
            or (steps % STEPS_PER_CLOCK_READ == 0 and clock.spent())
        ):
            return ()
        done, earlier, last = work.pop()
        states = (earlier,) if last is None else model.after(earlier, last)
        for state in states:
            if (done, form := canonical(state)) in seen:
                continue
            seen.add((done, form))
            if not required & ~done:
                possible[form] = state
            for i, operation in enumerate(others):
                # Not linearized yet, but all of its predecessors are.
                if not done >> i & 1 and not predecessors[i] & ~done:
                    # A different order of the same operations often gives the same state. Defer it, so that a search
                    # that is too large reaches its limit sooner.
                    next_done = done | 1 << i
                    push = work.appendleft if next_done in reached else work.append
                    push((next_done, state, operation))
                    reached.add(next_done)
    return tuple(possible.values()) if len(possible) <= MAX_STATES and len(seen) * len(others) <= MAX_WORK else ()
