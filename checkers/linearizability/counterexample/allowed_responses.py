"""Finds the responses that an operation could have returned, given all other responses up to its return.

For example, a read that follows `write 1` and overlaps `write 2` may return 1 or 2. A breadth-first search enumerates
the linearizations in which the culprit may return anything. Each search node consists of the linearized operations (a
bit mask), the model state with its number, and the culprit's response once it has been linearized.

The *culprit* is the operation whose response is reported as wrong. It need not be the first such operation, because a
lost write is reported instead of an earlier stale read. In `put "a"`, `get → ""`, `append "b" → "b"`, no response of
the append would make the history linearizable. So the invalid result of the get is ignored, and "ab" is allowed.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import accumulate
from json import dumps
from typing import Final

from msgspec import structs

from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

from ...models.model import ANY, Model, State
from ...models.values import canonical, same
from ...verdict import Evidence
from ..partial_linearization.dead_end import return_of
from ..prepare import relevant, simplify
from ..remaining_budget import STEPS_PER_CLOCK_READ, Deadline
lazy from ...ties import first_processes
lazy from ..ties import overlap_ties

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

    Earlier results that are invalid themselves are ignored.
    This needs all operations of the object, because a counterexample omits writes that could explain other responses.
    The result is empty if the search was incomplete, or if it found the recorded response to be allowed.

    `previous` maps an operation's index to that of an overlapping operation that must precede it.
    """
    if len(operations) > MAX_OPERATIONS:
        return ()
    responses = _Search(model, _begun(model, operations, culprit), culprit, clock, previous or {}).responses()
    return responses if len(responses) <= MAX_RESPONSES else ()


def example_response(model: Model, operations: Sequence[Operation], culprit: Operation, clock: Deadline) -> str:
    """Return one allowed response of an update that has too many to list, or "" if none was found.

    Three appends that timed out already allow 16 results. Here, those that no other operation observes have no effect.
    """
    if len(operations) > MAX_OPERATIONS or model.access is not None or model.is_read(culprit):
        return ""
    begun = _begun(model, operations, culprit)
    others = simplify(model, [each for each in begun if each.index != culprit.index])
    needed = {culprit.index, *(each.index for each in others)}
    responses = _Search(model, [each for each in begun if each.index in needed], culprit, clock, {}).responses()
    return responses[0] if responses else ""


def with_responses_at_ties(model: Model, history: History, evidence: Evidence, clock: Deadline) -> Evidence:
    """Recompute the allowed responses over every order of equal timestamps that preserves each client's order."""
    if not evidence.answers:
        return evidence
    key = next(model.partition(operation) for operation in history if operation.index == evidence.culprit)
    operations = [operation for operation in history if model.partition(operation) == key]
    loose, previous = overlap_ties(model, operations, first_processes(history))
    culprit = next(operation for operation in loose if operation.index == evidence.culprit)
    return replace(evidence, answers=allowed_responses(model, loose, culprit, clock, previous))


def _begun(model: Model, operations: Sequence[Operation], culprit: Operation) -> list[Operation]:
    """Return the operations that can affect the culprit's response, in call order. There are none if it has none."""
    if culprit.return_ is None:
        return []
    begun = (each for each in relevant(model, operations) if each.call < culprit.return_)
    return sorted(begun, key=lambda each: each.call)


class _Search:
    """Bit i of a mask stands for `operations[i]`. All attempts share the limit of `MAX_STEPS`."""

    def __init__(
        self,
        model: Model,
        operations: Sequence[Operation],
        culprit: Operation,
        clock: Deadline,
        previous: Mapping[int, int],
    ) -> None:
        self._model = model
        self._operations = operations
        self._culprit = culprit
        self._clock = clock
        bits = {each.index: 1 << i for i, each in enumerate(operations)}
        self._predecessors = {later: bits.get(earlier, 0) for later, earlier in previous.items()}
        # Operations that returned up to the culprit must be linearized; the others may be.
        returned = (each for each in operations if return_of(each) <= return_of(culprit))
        self._required = [bits[each.index] for each in sorted(returned, key=return_of)]
        self._ignored = 0  # The operations with invalid results.
        self._steps = 0
        self._state_ids: dict[Hashable, int] = {}

    def responses(self) -> tuple[str, ...]:
        """Return the allowed responses, the shortest first. If there are more than `MAX_RESPONSES`, return only some.

        Each attempt that finds no linearization reveals the next invalid result, which later attempts ignore.
        """
        while attempt := self._attempt():
            responses, reached = attempt
            if responses:
                return tuple(sorted(responses, key=lambda text: (len(text), text)))
            invalid = self._first_invalid(reached)
            if invalid & self._ignored or invalid == self._required[-1]:  # It is impossible with any result.
                break
            self._ignored |= invalid
        return ()

    def _attempt(self) -> tuple[set[str], set[int]] | None:
        """Return the culprit's responses, and the masks of all partial linearizations. Return None to give up."""
        model, operations = self._model, self._operations
        required = sum(self._required)
        responses: set[str] = set()
        seen: set[tuple[int, int, str | None]] = set()
        successors: dict[object, list[tuple[int, State]]] = {}  # Caches the model's steps by (state id, i).

        # A node is (linearized operations, (state id, state), culprit's response).
        queue: deque[tuple[int, tuple[int, State], str | None]] = deque([(0, self._numbered(model.initial), None)])
        max_steps = MAX_STEPS - self._steps
        for steps in range(max_steps):
            if not queue or len(responses) > MAX_RESPONSES:
                self._steps += steps
                return responses, {done for done, _, _ in seen}
            if steps + len(queue) > max_steps or (steps % STEPS_PER_CLOCK_READ == 0 and self._clock.spent()):
                break
            done, (state_id, state), response = queue.popleft()
            depth = done.bit_count() + 1
            # At the rate so far, the whole search would take `steps / depth * len(operations)` steps.
            if steps * len(operations) > GIVE_UP_FACTOR * MAX_STEPS * depth:
                break
            if (configuration := (done, state_id, response)) in seen:
                continue
            seen.add(configuration)

            if not required & ~done:  # The linearization is complete.
                if response is None:  # The recorded response is allowed, or a response has no text.
                    break
                responses.add(response)
                continue

            # Extend the order by one operation. The culprit may return anything.
            for i in _enabled_operations(operations, done):
                if self._predecessors.get(operations[i].index, 0) & ~done:
                    continue
                if operations[i].index == self._culprit.index:
                    queue += [
                        (done | 1 << i, self._numbered(after), candidate)
                        for candidate, after in _responses(model, state, self._culprit)
                    ]
                else:
                    if (state_id, i) not in successors:
                        successors[state_id, i] = [*map(self._numbered, self._after(state, i))]
                    queue += [(done | 1 << i, after, response) for after in successors[state_id, i]]
        return None

    def _first_invalid(self, reached: set[int]) -> int:
        """Return the bit of the first operation that cannot be linearized with all those that returned before it."""
        prefixes = list(accumulate(self._required))
        first = bisect_left(prefixes, True, key=lambda prefix: all(prefix & ~done for done in reached))
        return self._required[first]

    def _after(self, state: State, i: int) -> Sequence[State]:
        """Return the states after an operation. An update takes effect even if its result is ignored."""
        operation = self._operations[i]
        if self._ignored >> i & 1:
            if self._model.is_read(operation):
                return [state]
            operation = structs.replace(operation, outcome="info", output=None)
        return self._model.after(state, operation)

    def _numbered(self, state: State) -> tuple[int, State]:
        return self._state_ids.setdefault(canonical(state), len(self._state_ids)), state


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
        elif model.agrees is not same and same(output, state):
            yield model.describe_state(state), next_state
        elif _is_response(model, output):
            yield dumps(output, ensure_ascii=False, default=repr), next_state
        else:
            yield None, next_state


def _is_response(model: Model, output: Hashable) -> bool:
    """Return whether a system could return this output. With a custom `agrees`, it may only describe a response."""
    if model.agrees is same:
        return True
    if isinstance(output, int | float | str | tuple | None):
        with suppress(Exception):  # A user's `agrees` may expect a response of another type.
            return model.agrees(output, output)
    return False
