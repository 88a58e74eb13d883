"""Finds the responses that an operation could have returned, given all other responses up to its return.

For example, a read that follows `write 1` and overlaps `write 2` may return 1 or 2. A breadth-first search enumerates
the linearizations in which the culprit may return anything. Each search node consists of the linearized operations (a
bit mask), the model state with its number, and the culprit's response once it has been linearized.

The *culprit* is the operation at whose return the history stops being linearizable.
"""

from collections import deque
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from json import dumps
from typing import Final

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model, State
from ...models.values import canonical, same
from ...ties import first_processes
from ...verdict import Evidence
from ..prepare import relevant
from ..remaining_budget import STEPS_PER_CLOCK_READ, Deadline
from ..ties import overlap_ties

MAX_RESPONSES: Final = 8
"""Maximum number of responses to report."""

MAX_STEPS: Final = 20_000
"""Maximum number of steps of the search."""

GIVE_UP_FACTOR: Final = 4
"""The breadth-first search gives up early if its projected number of steps exceeds `MAX_STEPS` by this factor."""

MAX_OPERATIONS: Final = 2_000
"""Objects with more operations are not searched."""


def allowed_responses(
    model: Model,
    operations: Sequence[Operation],
    culprit: Operation,
    clock: Deadline,
    previous: Mapping[int, int] | None = None,
) -> tuple[str, ...]:
    """Return, as text, each response of the culprit that would make its object linearizable up to its return.

    This needs all operations of the object, because a counterexample omits writes that could explain other responses.
    The result is empty if the search was incomplete, or if it found the recorded response to be allowed.

    `previous` maps an operation's index to that of an overlapping operation that must precede it.
    """
    culprit_return = culprit.return_
    if culprit_return is None or len(operations) > MAX_OPERATIONS:
        return ()
    begun = sorted(
        (each for each in relevant(model, operations) if each.call < culprit_return), key=lambda each: each.call
    )
    # Bit i stands for `begun[i]`. Operations that had returned by then must be linearized; the others may be.
    required = sum(
        1 << i for i, each in enumerate(begun) if each.return_ is not None and each.return_ <= culprit_return
    )
    bits = {each.index: 1 << i for i, each in enumerate(begun)}
    predecessor_bit = {later: bits.get(earlier, 0) for later, earlier in (previous or {}).items()}

    responses: set[str] = set()
    seen: set[object] = set()
    successors: dict[object, list[tuple[int, State]]] = {}  # Caches the model's steps by (state id, i).
    state_ids: dict[Hashable, int] = {}

    def numbered(state: State) -> tuple[int, State]:
        return state_ids.setdefault(canonical(state), len(state_ids)), state

    # A node is (linearized operations, (state id, state), culprit's response). Each `break` gives up.
    queue: deque[tuple[int, tuple[int, State], str | None]] = deque([(0, numbered(model.initial), None)])
    for steps in range(MAX_STEPS):
        if not queue:
            return tuple(sorted(responses, key=lambda text: (len(text), text)))
        if (
            len(responses) > MAX_RESPONSES
            or steps + len(queue) > MAX_STEPS
            or (steps % STEPS_PER_CLOCK_READ == 0 and clock.spent())
        ):
            break
        done, (state_id, state), response = queue.popleft()
        depth = done.bit_count() + 1
        # At the rate so far, the whole search would take `steps / depth * len(begun)` steps.
        if steps * len(begun) > GIVE_UP_FACTOR * MAX_STEPS * depth:
            break
        if (configuration := (done, state_id, response)) in seen:
            continue
        seen.add(configuration)

        if not required & ~done:  # The linearization is complete.
            if response is None:  # The recorded response is allowed, or a response has no text.
                break
            responses.add(response)
            continue

        # Extend the order by one operation. The culprit may return anything, and the others only what was recorded.
        for i in _enabled_operations(begun, done):
            if predecessor_bit.get(begun[i].index, 0) & ~done:
                continue
            if begun[i].index == culprit.index:
                queue += [
                    (done | 1 << i, numbered(after), candidate)
                    for candidate, after in _responses(model, state, culprit)
                ]
            else:
                if (state_id, i) not in successors:
                    successors[state_id, i] = [*map(numbered, model.after(state, begun[i]))]
                queue += [(done | 1 << i, after, response) for after in successors[state_id, i]]
    return ()


def with_responses_at_ties(model: Model, history: History, evidence: Evidence, clock: Deadline) -> Evidence:
    """Recompute the allowed responses over every order of equal timestamps that preserves each client's order."""
    if not evidence.answers:
        return evidence
    key = next(model.partition(operation) for operation in history if operation.index == evidence.culprit)
    operations = [operation for operation in history if model.partition(operation) == key]
    loose, previous = overlap_ties(model, operations, first_processes(history))
    culprit = next(operation for operation in loose if operation.index == evidence.culprit)
    return replace(evidence, answers=allowed_responses(model, loose, culprit, clock, previous))


def _enabled_operations(operations: Sequence[Operation], done: int) -> Iterator[int]:
    """Yield the list indices of the operations that real time allows next. `done` is a bit mask of linearized ones."""
    remaining = ~done & ((1 << len(operations)) - 1)
    earliest_return = float("inf")
    while remaining:
        i = (remaining & -remaining).bit_length() - 1  # The lowest set bit: the earliest remaining call.
        operation = operations[i]
        if operation.call > earliest_return:
            return
        yield i
        remaining &= remaining - 1
        earliest_return = earliest_return if operation.return_ is None else min(earliest_return, operation.return_)


def _responses(model: Model, state: State, operation: Operation) -> Iterator[tuple[str | None, State]]:
    """Yield each possible (response, next state). The response is None if it is the recorded one or has no text."""
    transitions = model.step(state, operation)
    for output, next_state in transitions:
        may_omit_output = not model.is_read(operation) and any(
            other_output is not None and same(other_state, next_state) for other_output, other_state in transitions
        )
        if output is None and operation.output is not None and may_omit_output:
            continue  # The model allows a system to omit this output, but this system reports it.
        if output is ANY or model.agrees(operation.output, output):
            yield None, next_state
        elif model.agrees is same:
            yield dumps(output, ensure_ascii=False, default=repr), next_state
        else:
            # With a custom `agrees`, an output need not be a plain value. It can be shown only if it is the state.
            yield model.describe_state(state) if same(output, state) else None, next_state
