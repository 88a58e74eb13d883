"""A local search that builds one order and repairs it when stuck. The Python equivalent of `_native/repair.hpp`.

It suits registers with repeated values and high concurrency. There, backtracking revises the latest choice, although
the mistake may be a hundred choices back. For example, the only write of a value was used before the call of a read
that needs it.

This search *takes* (linearizes) an update only when a returning operation, the *target*, needs it. If no suitable
update is left, it finds the earlier choices that block the target, changes one, and resumes from there. Each operation
has a *plan*: it may *wait* until some position, or *hurry* and be taken early. Random changes to plans prevent cycles.

The search can find a linearization, but cannot prove that none exists.

An *event* is `n` for the call of operation n, or `~n` for its return, and a *position* is an index into the events.
Operation n expects the value `a[n]` and writes `b[n]`. *Pure* means read-only: a read, or a compare-and-set that
returned False (DIFFERS). `columns.step` returns the next value, or NOWHERE if the operation is illegal.
"""

from collections.abc import Iterator, Sequence
from random import Random

from msgspec import Struct

from ..columns import CAS, DIFFERS, NEVER, NOWHERE, WRITE, RegisterColumns
from ..meter import Meter


class Repair:
    """The state of a repair search. `configurations` counts the returns at which the target was not yet taken."""

    def __init__(self, columns: RegisterColumns, events: Sequence[int], meter: Meter) -> None:
        self.columns = columns
        self.events = events
        self.meter = meter
        self.configurations = 0
        self._plans = [_Plan() for _ in columns.kind]
        for position, event in enumerate(events):
            if event < 0:
                self._plans[~event].returns = position
            else:
                self._plans[event].called = position
        self._position = 0
        self._taken: list[_Step] = []
        self._taken_before = [0] * len(events)
        """The number of operations taken before each event."""
        self._open: dict[int, None] = {}
        self._helpers: list[int] = []
        """The latest target, and the updates that would lead to it if they were legal."""
        self._random = Random(1)

    @property
    def order(self) -> list[int]:
        """The operations taken so far."""
        return [step.operation for step in self._taken]

    def run(self, limit: float) -> bool:
        """Start or resume the search. Return True on success, or False after `limit` configurations in total."""
        while self._position < len(self.events):
            self.meter.tick()
            self._taken_before[self._position] = len(self._taken)
            event = self.events[self._position]
            if event >= 0:
                self._open[event] = None
                if self._can_take_eagerly(event):
                    self._take(event)
            else:
                if not self._is_taken(~event):
                    if self.configurations >= limit:
                        return False
                    self.configurations += 1
                    if not self._take_target(~event):
                        self._unblock(~event)
                        continue
                del self._open[~event]
            self._position += 1
        return True

    # --- the order so far ---

    @property
    def _value(self) -> int:
        return self._taken[-1].value if self._taken else self.columns.initial

    def _is_legal(self, operation: int) -> bool:
        return self.columns.step(self._value, operation) != NOWHERE

    def _is_taken(self, operation: int) -> bool:
        step = self._plans[operation].step
        return step < len(self._taken) and self._taken[step].operation == operation  # A rewind leaves `step` outdated.

    def _untaken(self) -> Iterator[int]:
        return (operation for operation in self._open if not self._is_taken(operation))

    def _can_take_eagerly(self, operation: int) -> bool:
        hurries = self.columns.kind[operation] == CAS and self._plans[operation].hurries
        return (hurries or self.columns.is_pure(operation)) and self._is_legal(operation)

    def _take(self, operation: int | None) -> None:
        """Take the operation, followed by the reads and hurrying compare-and-sets that it enables."""
        while operation is not None:
            self._add(operation)
            if self.columns.is_pure(operation):
                return
            for other in list(self._untaken()):
                if self.columns.is_pure(other) and self._is_legal(other):
                    self._add(other)
            operation = next(filter(self._can_take_eagerly, self._untaken()), None)

    def _add(self, operation: int) -> None:
        self._plans[operation].step = len(self._taken)
        self._taken.append(_Step(operation, self.columns.step(self._value, operation), self._position))

    def _take_target(self, target: int) -> bool:
        """Take the target, after any updates that it needs. Return whether that succeeded."""
        while not self._is_taken(target):
            next_operation: int | None = target
            # The value is about to change anyway, so hurrying writes go first.
            if self.columns.kind[target] == WRITE or not self._is_legal(target):
                hurried = (other for other in self._untaken() if other != target and self._is_hurried_write(other))
                next_operation = next(hurried, None)
                if next_operation is None:
                    next_operation = self._first_towards(target)
                if next_operation is None:
                    return False
            self._take(next_operation)
        return True

    def _is_hurried_write(self, operation: int) -> bool:
        return self.columns.kind[operation] == WRITE and self._plans[operation].hurries

    def _first_towards(self, target: int) -> int | None:
        """Return the first operation of the shortest legal sequence that ends with the target, or None."""
        self._helpers = helpers = [target]
        if self._is_legal(target):
            return target
        plans = self._plans
        available = [
            other
            for other in self._untaken()
            if other != target and not self.columns.is_pure(other) and plans[other].waits_until <= self._position
        ]
        available.sort(key=lambda other: plans[other].returns)
        for helper in helpers:  # Breadth-first, backwards from the target: the list grows during the loop.
            useful = [other for other in available if self._enables(other, helper)]
            for other in useful:
                if self._is_legal(other):
                    return other
            helpers += useful
            available = [other for other in available if other not in useful]
        return None

    def _enables(self, operation: int, following: int) -> bool:
        return self.columns.step(self.columns.b[operation], following) != NOWHERE

    # --- repairing a stuck order ---

    def _unblock(self, target: int) -> None:
        """Change the plan of an operation that blocks the target, and rewind to where the change takes effect."""
        target_call = self._plans[target].called
        # 1. Collect possible changes. Delays can apply to any operation that overlaps the target, open or returned.
        changes = list(filter(None, (self._propose_delay(other, target_call) for other in self._open)))
        for earlier in range(self._position - 1, target_call, -1):
            self.meter.tick()
            if self.events[earlier] < 0 and (change := self._propose_delay(~self.events[earlier], target_call)):
                changes.append(change)
        if self.columns.kind[target] != DIFFERS and (change := self._propose_earlier_value(target)):
            changes.append(change)

        # 2. Sometimes ignore them, because they may undo each other. The rate trades progress for escaping cycles.
        if not changes or self._random.randrange(5) == 0:
            self._plan_at_random()
            return

        # 3. Apply one of them.
        position, first_step, end_step = self._random.choice(changes)
        if first_step == end_step:  # The target itself must move earlier.
            self._plans[target].hurries = True
        for step in self._taken[first_step:end_step]:
            plan = self._plans[step.operation]
            if plan.returns > target_call:  # It is still open at the target's call, so it can wait until then.
                plan.waits_until = target_call
            else:
                plan.hurries = True
        self._rewind(position)

    def _propose_delay(self, operation: int, target_call: int) -> _Change | None:
        """Propose delaying the operation if it would help the target, but was taken before the target's call."""
        if self.columns.is_pure(operation) or not self._is_taken(operation):
            return None
        step = self._plans[operation].step
        if self._taken[step].position > target_call:
            return None
        if not any(helper != operation and self._enables(operation, helper) for helper in self._helpers):
            return None
        return self._taken[step].position, step, step + 1

    def _propose_earlier_value(self, target: int) -> _Change | None:
        """Propose a change if the register held the target's expected value earlier.

        If it did so after the target's call, the target, a compare-and-set, can hurry. Otherwise, the operations that
        overwrote the value can wait or move earlier.
        """
        taken = self._taken
        target_call = self._plans[target].called
        expected = self.columns.a[target]
        steps_at_call = self._taken_before[target_call]
        value_at_call = taken[steps_at_call - 1].value if steps_at_call else self.columns.initial
        if expected in (value_at_call, *(step.value for step in taken[steps_at_call:])):
            return None if self._plans[target].hurries else (target_call, 0, 0)
        # Find the last steps that held the value. Every update after them must be able to wait or hurry.
        held_until = steps_at_call
        open_since = 0  # The latest call among the writes that must hurry. They cannot move before it.
        while held_until and taken[held_until - 1].value != expected:
            held_until -= 1
            step = taken[held_until]
            plan = self._plans[step.operation]
            if self.columns.is_pure(step.operation) or plan.returns > target_call:
                continue
            open_since = max(open_since, plan.called)
            if self.columns.kind[step.operation] != WRITE or plan.hurries or step.position < open_since:
                return None

        # Rewind to the step that produced the value, so that the hurrying writes can go before it.
        held_from = held_until
        while held_from and taken[held_from - 1].value == expected:
            held_from -= 1
        if held_from == held_until or taken[held_from].position < open_since:
            return None
        return taken[held_from].position, held_until, steps_at_call

    def _plan_at_random(self) -> None:
        """Rewind by a random distance, and randomize the plans of the operations open there.

        The distance is 1 to 64 events, and usually short. Then 1 in 5 operations hurries, and 1 in 4 waits for under 50
        events. These are tuning choices: a larger change can undo an older mistake, but discards more correct work.
        """
        below = self._random.randrange
        self._rewind(max(0, self._position - 1 - below(1 << below(7))))
        for operation in self._open:
            plan = self._plans[operation]
            plan.hurries = below(5) == 0
            plan.waits_until = min(plan.returns, self._position + below(50)) if below(4) == 0 else 0

    def _rewind(self, position: int) -> None:
        while self._position > position:
            self.meter.tick()
            self._position -= 1
            event = self.events[self._position]
            if event < 0:
                self._open[~event] = None
            else:
                del self._open[event]
        del self._taken[self._taken_before[position] :]


class _Plan(Struct):
    """The scheduling state of one operation.

    Attributes:
        called: The position of its call.
        returns: The position of its return.
        waits_until: The earliest position at which it is taken to help a target.
        hurries: Whether it is taken at the first harmless opportunity.
        step: Its index in the order, if it is taken.
    """

    called: int = 0
    returns: int = NEVER
    waits_until: int = 0
    hurries: bool = False
    step: int = 0


class _Step(Struct, frozen=True):
    """A taken operation, the register's value after it, and the position at which it was taken."""

    operation: int
    value: int
    position: int


_Change = tuple[int, int, int]
"""(position, first, last): rewind to the position, and reschedule the steps `first:last`. If that range is empty, the
target hurries instead.
"""
