"""Applies a sequence of operations to a model, in time that does not depend on the size of the state.

A model's step returns a new state, so replaying 100,000 adds would copy a set 100,000 times. For the bundled models
whose states grow, a replay keeps the state in place. It passes the step only the part that an operation touches, and
stores the result. For example, `dequeue → 1` on the queue (1, 2, 3) is a step from (1,) to (), and `enqueue 4` one from
() to (4,). So the model's own step still decides which responses are allowed, and no engine is involved.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import replace
from heapq import heappop, heappush
from typing import Any, Final, Protocol

from splitbrain.histories.operation import Operation, Value

from ..models.drains import DrainOrderStep
from ..models.model import Model, State
from ..models.step_kinds import kind_of
from ..models.values import canonical, same
lazy from ..models.multi_register import steps
lazy from ..models.priority_queues import priority_of, takes_least
lazy from ..models.transactions import keys

_INSERTIONS: Final = ("enqueue", "push")


class Replay(Protocol):
    """The state of a model while a sequence of operations is applied."""

    def apply(self, operation: Operation) -> bool:
        """Apply the next operation, and return whether the model allows it. If not, the replay is over."""

    def states(self) -> tuple[State, ...]:
        """Return states that the model can be in. One of them allows the remaining operations if any state does."""

    def step_cost(self) -> int:
        """Estimate the number of elements that a step on the whole state copies. It is 0 if that is unknown."""


def replay_of(model: Model, operations: Sequence[Operation]) -> Replay:
    """Return a replay in the model's initial state. The caller applies `operations` to it, in their order."""
    if isinstance(model.step, DrainOrderStep):
        return _InDrainOrder(model, model.step, operations)
    match kind_of(model):
        case "set":
            return _Set(model)
        case "queue" | "stack":
            return _Sequence(model)
        case "string":
            return _String(model)
        case "bag" | "priority-queue" if model.agrees is same:
            return _Heap(model, operations)
        case "multi-register":
            return _Map(model, lambda operation: [key for _, key, _ in steps(operation)], canonical)
        case "transactions":
            return _Map(model, keys, lambda key: key)
    return WholeStates(model, (model.initial,))


class WholeStates:
    """Replays any model. A nondeterministic one can be in several states."""

    def __init__(self, model: Model, states: tuple[State, ...]) -> None:
        self._model = model
        self._states = states

    def apply(self, operation: Operation) -> bool:
        states = [following for state in self._states for following in self._model.after(state, operation)]
        self._states = tuple(states if len(states) < 2 else {canonical(state): state for state in states}.values())
        return bool(states)

    def states(self) -> tuple[State, ...]:
        return self._states

    def step_cost(self) -> int:
        return 0


class _Set:
    """A read touches all elements, but its response is as large. Other operations touch one."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._elements: set[Hashable] = set(_initial(model))

    def apply(self, operation: Operation) -> bool:
        if operation.f == "read":
            return operation.outcome != "ok" or bool(self._model.after(frozenset(self._elements), operation))
        touched = frozenset(self._elements & {canonical(operation.input)})
        after = _part_after(self._model, touched, operation)
        if after is None:
            return False
        self._elements -= touched
        self._elements |= after
        return True

    def states(self) -> tuple[State, ...]:
        return (frozenset(self._elements),)

    def step_cost(self) -> int:
        return len(self._elements)


class _Sequence:
    """A queue or a stack. An insertion touches no element, and other operations the one that is next to be removed."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._values = values = deque(_initial(model))
        is_queue = kind_of(model) == "queue"
        self._take = values.popleft if is_queue else values.pop
        self._put_back = values.extendleft if is_queue else values.extend

    def apply(self, operation: Operation) -> bool:
        is_insertion = operation.f in _INSERTIONS
        touched = (self._take(),) if self._values and not is_insertion else ()
        after = _part_after(self._model, touched, operation)
        if after is None:
            return False
        store = self._values.extend if is_insertion else self._put_back
        store(after)
        return True

    def states(self) -> tuple[State, ...]:
        return (tuple(self._values),)

    def step_cost(self) -> int:
        return len(self._values)


class _String:
    """Only an operation that returns the string touches it. A put replaces its parts, and an append adds one."""

    CHARACTERS_PER_ELEMENT: Final = 20

    def __init__(self, model: Model) -> None:
        self._model = model
        self._parts: list[str] = [_initial(model)]

    def apply(self, operation: Operation) -> bool:
        is_returned = operation.outcome == "ok" and (operation.f == "get" or operation.output is not None)
        touched = "".join(self._parts) if is_returned else ""
        after = _part_after(self._model, touched, operation)
        if after is None:
            return False
        if is_returned or operation.f == "put":
            self._parts.clear()
        self._parts.append(after)
        return True

    def states(self) -> tuple[State, ...]:
        return ("".join(self._parts),)

    def step_cost(self) -> int:
        return sum(map(len, self._parts)) // self.CHARACTERS_PER_ELEMENT


class _Map:
    """A state of (key, value) pairs, of which an operation touches those that `keys_of` names.

    `identity` returns the form in which the model compares keys.
    """

    def __init__(
        self, model: Model, keys_of: Callable[[Operation], Iterable[Value]], identity: Callable[[Value], Hashable]
    ) -> None:
        self._model = model
        self._keys_of = keys_of
        self._identity = identity
        self._pairs = {identity(pair[0]): pair for pair in _initial(model)}

    def apply(self, operation: Operation) -> bool:
        keys = map(self._identity, self._keys_of(operation))
        touched = tuple(self._pairs.pop(key) for key in keys if key in self._pairs)
        after = _part_after(self._model, touched, operation)
        if after is None:
            return False
        self._pairs.update((self._identity(pair[0]), pair) for pair in after)
        return True

    def states(self) -> tuple[State, ...]:
        return (tuple(sorted(self._pairs.values(), key=lambda pair: repr(pair[0]))),)

    def step_cost(self) -> int:
        return len(self._pairs)


class _Heap:
    """A priority queue, or an unordered queue, in which all values have the same priority.

    A removal of unknown outcome may take any value of the best priority. Instead of trying each, the replay looks ahead
    and takes the one whose last use is earliest. After `enqueue 1`, `enqueue 2` and `dequeue → ?`, it takes 2 if
    `dequeue → 1` follows. If even that value is still needed, so are all others, and no choice helps.

    An *element* is one insertion of a value, and is identified by its position. Initial values come first.
    """

    COPIES_PER_ELEMENT: Final = 100
    """The step returns one state per removable value. Copying a reference is this much cheaper than other work."""

    def __init__(self, model: Model, operations: Sequence[Operation]) -> None:
        self._model = model
        self._is_bag = kind_of(model) == "bag"
        initial = _initial(model)
        inserted = [*initial, *(operation.input for operation in operations if operation.f in _INSERTIONS)]
        self._priority_of: Callable[[Value], tuple[bool, Any]] = (lambda _: (False, 0)) if self._is_bag else priority_of
        priorities = sorted({*map(self._priority_of, inserted)}, reverse=not takes_least(model))
        self._ranks = {priority: rank for rank, priority in enumerate(priorities)}
        self._used_elements, self._last_uses = _uses(initial, operations)
        self._values: dict[int, Value] = {}  # The elements that are present.
        self._heap: list[tuple[int, int, int]] = []  # (rank, last use, element), also of some removed elements.
        self._position = 0
        for value in initial:
            self._insert(value)
            self._position += 1

    def apply(self, operation: Operation) -> bool:
        element = None if operation.f in _INSERTIONS else self._next_element()
        touched = () if element is None else (self._values[element],)
        after = _part_after(self._model, touched, operation)
        if after is None:
            return False
        if operation.f in _INSERTIONS:
            self._insert(operation.input)
        elif element is not None and not after:
            del self._values[element]
        self._position += 1
        return True

    def states(self) -> tuple[State, ...]:
        def model_order(value: Value) -> Any:
            return repr(canonical(value)) if self._is_bag else (self._priority_of(value), repr(value))

        return (tuple(sorted(self._values.values(), key=model_order)),)

    def step_cost(self) -> int:
        ranks = [*map(self._rank, self._values.values())]
        removable = ranks.count(min(ranks, default=0))
        return len(ranks) + len(ranks) * removable // self.COPIES_PER_ELEMENT

    def _insert(self, value: Value) -> None:
        self._values[self._position] = value
        heappush(self._heap, (self._rank(value), self._last_uses.get(self._position, -1), self._position))

    def _next_element(self) -> int | None:
        """Return an element of the best priority, if there is any. Prefer the one that the operation returned."""
        while self._heap and self._heap[0][-1] not in self._values:
            heappop(self._heap)
        if not self._heap:
            return None
        best_rank, _, first = self._heap[0]
        used = self._used_elements.get(self._position, first)
        return used if used in self._values and self._rank(self._values[used]) == best_rank else first

    def _rank(self, value: Value) -> int:
        return self._ranks[self._priority_of(value)]


def _uses(initial: Sequence[Value], operations: Sequence[Operation]) -> tuple[dict[int, int], dict[int, int]]:
    """Return the element that each position returns, and the last position that returns each element.

    Of equal values, a response means the newest. That leaves the older ones to removals of unknown outcome.
    """
    elements_by_value: dict[Hashable, list[int]] = defaultdict(list)
    for element, value in enumerate(initial):
        elements_by_value[canonical(value)].append(element)
    used_elements = {}
    for position, operation in enumerate(operations, len(initial)):
        if operation.f in _INSERTIONS:
            elements_by_value[canonical(operation.input)].append(position)
        elif operation.outcome == "ok" and (equal := elements_by_value.get(canonical(operation.output))):
            used_elements[position] = equal[-1] if operation.f == "peek" else equal.pop()
    return used_elements, {element: position for position, element in used_elements.items()}


class _InDrainOrder:
    """A queue whose state also has the last turn of each drain (models/drains.py)."""

    def __init__(self, model: Model, step: DrainOrderStep, operations: Sequence[Operation]) -> None:
        values, last_turns = _initial(model)
        self._queue = replay_of(replace(model, step=step.plain, initial=values), operations)
        self._turns = step.turns
        self._last_turns: dict[int, int] = dict(last_turns)

    def apply(self, operation: Operation) -> bool:
        if turn := self._turns.get(operation.index):
            if self._last_turns.get(turn.drain, 0) >= turn.rank:
                return False
            self._last_turns[turn.drain] = turn.rank
        return self._queue.apply(operation)

    def states(self) -> tuple[State, ...]:
        last_turns = tuple(sorted(self._last_turns.items()))
        return tuple((values, last_turns) for values in self._queue.states())

    def step_cost(self) -> int:
        return self._queue.step_cost() + len(self._last_turns)


def _initial(model: Model) -> Any:
    return model.initial


def _part_after(model: Model, touched: State, operation: Operation) -> Any:
    """Return the touched part after the operation, or None if the model rejects it. There is at most one result."""
    after = model.after(touched, operation)
    return after[0] if after else None
