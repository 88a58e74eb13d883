"""A bounded depth-first search for an order of operations that respects process order and the model.

Such an order proves sequential consistency. For example, if P writes 1 and then 2, and Q reads 1, the search finds
`write 1, read 1, write 2`, even if the read was called after both writes had returned.

A *configuration* is the progress of each process and the state of each object. A legal read is applied immediately,
because it changes nothing and so cannot exclude any continuation. Registers (models with `access`) have two more rules:

- Never overwrite a value that is still needed and will not be written again.
- Apply a write immediately if neither the old nor the new value will be read. It can be moved to the front of any legal
  continuation.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Final

from msgspec import Struct

from splitbrain.histories.operation import Operation, Value
from splitbrain.support.time_limit import count_steps, in_time

from ..linearizability.engines.columns import NOWHERE, Table, TooManyStatesError
from ..models.model import ANY, Access, Model
from ..models.values import canonical
from .process_order import ProcessOrder

MAX_STORED_INTEGERS: Final = 20_000_000
"""The memory limit: the total number of integers in all stored configurations."""

MAX_STATES: Final = 1_000_000
"""The maximum number of distinct model states."""

MODEL_STEP_COST: Final = 10
"""The number of steps that a call of the model counts towards the time limit, because it may copy a large state."""


class InterleavingResult(Struct, frozen=True):
    """An `order` of operation indexes, or the `reason` why the search gave up. With neither, no order exists."""

    order: tuple[int, ...] | None = None
    reason: str = ""


def interleave(
    model: Model,
    operations: Sequence[Operation],
    links: Iterable[tuple[int, int]] = (),
    configurations: int | None = None,
) -> InterleavingResult:
    """Search for a sequential order. Failed operations are excluded, and indeterminate ones are optional.

    `links` are known precedences, as pairs of operation indexes.
    """
    search = _Search(model, [operation for operation in operations if operation.outcome != "fail"], links)
    limit = MAX_STORED_INTEGERS // (len(search.start) + 1)
    if configurations is not None:
        limit = min(limit, configurations)
    try:
        return search.run(limit)
    except TooManyStatesError:
        return InterleavingResult(reason=f"the model has more than {MAX_STATES} states")


type _Order = tuple[int, _Order] | None
"""A linked list of operation numbers, last one first."""


class _Search:
    """The search state. Operations are numbered by process, and then in call order.

    A configuration is a tuple of each process's next operation number, followed by each object's state number.
    Methods call it `now`. In the module's example, P has the operations 0 and 1 and Q has 2, so the search starts at
    (0, 2, initial state). An operation with an unknown outcome may count as a process of its own (process_order.py).
    """

    def __init__(self, model: Model, operations: Sequence[Operation], links: Iterable[tuple[int, int]]) -> None:
        process_order = ProcessOrder(operations)
        self.operations = [operations[position] for lane in process_order.lanes for position in lane]
        self.processes = len(process_order.lanes)
        # The process of each operation number. Numbers are grouped by lane, so sorting gives this list.
        self.process = sorted(process_order.lane_of)
        next_number = 0
        starts: list[int] = []
        self.ends: list[int] = []
        for lane in process_order.lanes:
            starts.append(next_number)
            next_number += len(lane)
            self.ends.append(next_number)
        self.goals = starts[:]  # Each process must get past its last successful operation.
        for number, operation in enumerate(self.operations):
            if operation.outcome == "ok":
                self.goals[self.process[number]] = number + 1

        objects: dict[Value, int] = {}
        self.object = [objects.setdefault(model.partition(each), len(objects)) for each in self.operations]
        # The table numbers states, and gives equivalent operations one code. An illegal step leads to NOWHERE.
        self.table = Table(model, MAX_STATES)
        self.code = [self.table.code(operation) for operation in in_time(self.operations)]
        self.priority = [(operation.call, -number) for number, operation in enumerate(self.operations)]
        self.pure = [model.is_read(operation) for operation in self.operations]
        self.start = (*starts, *[self.table.state((model.initial,))] * len(objects))

        number_of = {operation.index: number for number, operation in enumerate(self.operations)}
        self.predecessors: dict[int, list[int]] = {}
        # A fork orders an indeterminate operation, in its own lane, after the previous `ok` one of its process.
        forks = [(operations[before].index, operations[after].index) for before, after in process_order.forks]
        for before, after in in_time((*links, *forks)):
            if before in number_of and after in number_of:
                self.predecessors.setdefault(number_of[after], []).append(number_of[before])
        # A cache from (state, operation code) to the next state.
        self.steps: dict[tuple[int, int], int] = {}
        self.lookahead = None if model.access is None else _Lookahead(self, model.access)

    def run(self, limit: int) -> InterleavingResult:
        seen: set[tuple[int, ...]] = set()
        stack: list[Iterator[tuple[tuple[int, ...], _Order]]] = [iter([(self.start, None)])]
        while stack:
            if (chosen := next(stack[-1], None)) is None:
                stack.pop()
                continue
            count_steps(len(self.start))
            configuration, order = self.apply_forced(*chosen)
            if configuration in seen:
                continue
            # `map` stops at the end of `goals`, before the states of the objects.
            if all(map(int.__ge__, configuration, self.goals, strict=False)):
                return InterleavingResult(self.indexes(order))
            if len(seen) >= limit:
                return InterleavingResult(reason=f"no order was found within {limit:,} states")
            seen.add(configuration)
            stack.append(self.choices(configuration, order))
        return InterleavingResult()

    def apply_forced(self, configuration: tuple[int, ...], order: _Order) -> tuple[tuple[int, ...], _Order]:
        """Apply all operations that require no branching, and return the new configuration and order."""
        now = list(configuration)
        waiting = list(range(self.processes))
        while waiting:
            process = waiting.pop()
            number = now[process]
            if number < self.ends[process] and self.is_forced(now, number):
                now[self.processes + self.object[number]] = self.step(now, number)
                now[process] += 1
                order = number, order
                waiting = list(range(self.processes))
                count_steps(len(waiting))
        return tuple(now), order

    def is_forced(self, now: Sequence[int], number: int) -> bool:
        """Return whether the operation is a read or an unobserved write, and can be applied."""
        if not self.pure[number] and not (self.lookahead and self.lookahead.is_unobserved_write(now, number)):
            return False
        return self.enabled(now, number) and self.step(now, number) != NOWHERE

    def choices(self, now: Sequence[int], order: _Order) -> Iterator[tuple[tuple[int, ...], _Order]]:
        """Lazily yield the successor configurations with their orders, earliest call first."""
        next_operations = [head for head, end in zip(now, self.ends, strict=False) if head < end]
        for number in sorted(next_operations, key=self.priority.__getitem__):
            possible = self.enabled(now, number) and self.step(now, number) != NOWHERE
            if possible and not (self.lookahead and self.lookahead.destroys_needed_value(now, number)):
                yield self.after(now, number), (number, order)

    def enabled(self, now: Sequence[int], number: int) -> bool:
        """Return whether all known predecessors of the operation have been applied in the configuration `now`."""
        if number not in self.predecessors:
            return True
        return all(now[self.process[earlier]] > earlier for earlier in self.predecessors[number])

    def step(self, now: Sequence[int], number: int) -> int:
        """Return the state of the operation's object after it, or NOWHERE if it is illegal."""
        state, code = now[self.processes + self.object[number]], self.code[number]
        if (state, code) not in self.steps:
            count_steps(MODEL_STEP_COST)
            self.steps[state, code] = self.table.step(state, code)
        return self.steps[state, code]

    def after(self, configuration: Sequence[int], number: int) -> tuple[int, ...]:
        now = list(configuration)
        now[self.processes + self.object[number]] = self.step(now, number)
        now[self.process[number]] += 1
        return tuple(now)

    def indexes(self, order: _Order) -> tuple[int, ...]:
        reversed_indexes = []
        while order is not None:
            number, order = order
            reversed_indexes.append(self.operations[number].index)
        return tuple(reversed_indexes[::-1])


type _Value = tuple[int, Hashable]
"""(object number, value)."""


class _Lookahead:
    """Maps each register value to the last operation of each process that reads or writes it."""

    def __init__(self, search: _Search, access: Callable[[Operation], Access]) -> None:
        self.search = search
        self.needed: dict[_Value, dict[int, int]] = {}
        """Reads by successful operations."""
        self.read: dict[_Value, dict[int, int]] = {}
        """Reads by operations with any outcome."""
        self.written: dict[_Value, dict[int, int]] = {}
        # By operation number: the value written (ANY if none), and whether it also reads, as a cas does.
        self.writes: list[Hashable] = []
        self.swaps: list[bool] = []
        self.differs: set[int] = set()
        """The objects that some operation requires to differ from a value."""
        assert search.table.model.access is not None
        for number, operation in enumerate(in_time(search.operations)):
            effect = access(operation)
            object_id, process = search.object[number], search.process[number]
            if effect.reads is not ANY:
                self.read.setdefault((object_id, effect.reads), {})[process] = number
                if operation.outcome == "ok":
                    self.needed.setdefault((object_id, effect.reads), {})[process] = number
            if effect.writes is not ANY:
                self.written.setdefault((object_id, effect.writes), {})[process] = number
            if effect.differs is not ANY:
                self.differs.add(object_id)
            self.writes.append(effect.writes)
            self.swaps.append(effect.reads is not ANY)

    def destroys_needed_value(self, now: Sequence[int], number: int) -> bool:
        """Return whether the operation overwrites a value that is still needed and will not be written again."""
        if self.writes[number] is ANY:
            return False
        value = self._current_value(now, number)
        if value == (self.search.object[number], self.writes[number]):
            return False
        is_needed = self._has_future_use(self.needed, value, now, number)
        return is_needed and not self._has_future_use(self.written, value, now, number)

    def is_unobserved_write(self, now: Sequence[int], number: int) -> bool:
        """Return whether this is a plain write, and neither the old nor the new value will be read."""
        object_id = self.search.object[number]
        if self.writes[number] is ANY or self.swaps[number] or object_id in self.differs:
            return False
        values = self._current_value(now, number), (object_id, self.writes[number])
        return not any(self._has_future_use(self.read, value, now, number) for value in values)

    def _current_value(self, now: Sequence[int], number: int) -> _Value:
        object_id = self.search.object[number]
        (state,) = self.search.table.states[now[self.search.processes + object_id]]
        return object_id, canonical(state)

    def _has_future_use(
        self, last_uses: dict[_Value, dict[int, int]], value: _Value, now: Sequence[int], excluded: int
    ) -> bool:
        # A use lies ahead if its process has not passed it. `excluded` is the operation being considered.
        return any(last >= now[process] and last != excluded for process, last in last_uses.get(value, {}).items())
