"""Checks a history while it is recorded, and finds the event at which it stops being linearizable.

The checker keeps every *configuration* that explains the responses so far. For example, after two overlapping writes of
1 and 2 have returned, there is one for each value. `read → 1` leaves only the first, and a later `read → 2` leaves
none, which is a violation. A configuration has a model state and three groups of operations:

- *done*: open operations that have changed the state, each with its allowed responses.
- *idle*: the other open operations, each with the responses that it could have given so far without changing the state.
- *lost*: operations that ended with an unknown outcome and have not taken effect yet, grouped by kind.

The checker branches only when an operation returns, and then tries sequences of operations that explain the response.
This is just-in-time linearization (_native/window.hpp), without knowing the responses of open operations.

One shortcut avoids trying all orders of *blind* operations, such as writes, which ignore the previous state. When
`write 1` returns above, the order 2, 1 is not tried, because only operations that are open now could notice the 2. When
`write 2` or such a reader returns, `_inserted` puts `write 2` before `write 1` after the fact. With only reads and
writes, there are therefore about as many configurations as open writes.

Memory use depends on the open operations, their allowed responses and the lost operations, not on completed ones.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Mapping
from math import inf
from typing import Final, NamedTuple

from splitbrain.errors import HistoryError
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.operation import Operation, Outcome, Value
from splitbrain.histories.value import to_value

from ..models.model import ANY, Model, State
from ..models.values import canonical, format_model_value, hashable
from ..verdict import Violation

MAX_CONFIGURATIONS: Final = 2_000
"""Maximum number of configurations per key. Beyond it, the key is left to the final check."""
MAX_CREDIT_OPERATIONS: Final = 100
"""Each operation earns its key one step per allowed configuration, and the key can save this many operations' credit.

A step tries an operation or compares two configurations. A key that runs out of credit is abandoned too. Otherwise,
with many unknown outcomes, the check would take longer than the run.
"""
BOUNDED_CONFIGURATIONS, BOUNDED_CREDIT_OPERATIONS = 100, 10
"""The limits of a check that only saves time. Those above let appends with unknown outcomes cost more than the run."""

type Responses = frozenset[Hashable]
"""Outputs that the model allows."""


class Streaming:
    """An incremental linearizability checker.

    It reports the exact event at which a key stops being linearizable, and then ignores that key. A key with too many
    configurations is added to `given_up`, and its later violations go undetected.
    """

    def __init__(self, model: Model, configurations: int = MAX_CONFIGURATIONS) -> None:
        self.given_up: list[Value] = []
        self._credit_operations = MAX_CREDIT_OPERATIONS
        self._model = model
        self._limit = configurations
        self._objects: dict[Value, _Object | None] = {}  # None once the key is invalid or given up.
        self._key: dict[int, Value] = {}  # The key of each open operation.
        self._events = 0

    @property
    def configurations(self) -> int:
        """The number of configurations in memory, over all keys."""
        return sum(len(one.configurations) for one in self._objects.values() if one is not None)

    def bound_work(self) -> None:
        """Give up on a key as soon as it becomes expensive. Call this before the first event."""
        self._limit = BOUNDED_CONFIGURATIONS
        self._credit_operations = BOUNDED_CREDIT_OPERATIONS

    def feed(self, event: Event) -> Violation | None:
        """Process the next event, and return a violation if it makes its key non-linearizable.

        Raise HistoryError for an operation that the model does not support.
        """
        self._events += 1
        if isinstance(event, Invocation):
            self._invoke(event)
        elif isinstance(event, Completion):
            key = self._key.pop(event.operation)
            tracker = self._objects[key]
            try:
                if tracker is not None and not tracker.complete(
                    event.operation, event.outcome, to_value(event.output), self._events
                ):
                    self._objects[key] = None
                    on = "" if key is None else f" on key {format_model_value(key)}"
                    return Violation("not linearizable" + on, event.operation, event.time)
            except _LimitExceededError:
                self._objects[key] = None
                self.given_up.append(key)
        return None

    def _invoke(self, event: Invocation) -> None:
        operation = Operation(
            index=event.operation,
            process=event.process,
            f=event.f,
            key=to_value(event.key),
            input=to_value(event.input),
            call=self._events,
            invoked=event.time,
        )
        if event.f not in self._model.functions:
            supported = ", ".join(sorted(self._model.functions))
            raise HistoryError(
                f"operation {event.operation} is a {event.f}: the model {self._model.name} supports {supported}"
            )
        key = self._model.partition(operation)
        self._key[event.operation] = key
        if key not in self._objects:
            self._objects[key] = _Object(self._model, self._limit, self._credit_operations)
        tracker = self._objects[key]
        if tracker is not None:
            tracker.invoke(operation)


def _is_blind(model: Model, operation: Operation) -> bool:
    """Return whether an open operation replaces the whole state, and its response cannot reveal the previous one.

    A put of some keys leaves the others. A set's `add` may return either null or whether the element was new.
    """
    is_overwrite = model.blind(operation) == operation and model.is_reset(operation)
    return is_overwrite and len(model.step(model.initial, operation)) == 1


class _LimitExceededError(Exception):
    """A key exceeded its configuration limit or its work credit."""


class _Credit:
    """The remaining work for one key. It counts steps instead of time, so that runs are deterministic."""

    def __init__(self, earning: int, operations: int) -> None:
        self._earning = earning
        self._left = self._capacity = operations * earning

    def earn(self) -> None:
        self._left = min(self._capacity, self._left + self._earning)

    def spend(self, steps: int) -> None:
        self._left -= steps
        if self._left < 0:
            raise _LimitExceededError


class _Idle(NamedTuple):
    """An idle operation's allowed responses, and the last event since its call that applied a blind one (or 0)."""

    responses: Responses
    blind_at: int = 0


class _Configuration(NamedTuple):
    """A search state; see the module docstring. `lost` maps each kind of operation to its sorted call positions."""

    state: State
    done: Mapping[int, Responses]
    idle: Mapping[int, _Idle]
    lost: Mapping[Hashable, tuple[int, ...]]
    just_blind: bool = False
    """Whether the last applied operation was blind, in which case the next one must not be."""

    def key(self) -> Hashable:
        return canonical(self.state), frozenset(self.done.items()), self.just_blind

    def without(self, index: int) -> _Configuration:
        """Return the configuration without an operation that has ended."""
        done = {other: outputs for other, outputs in self.done.items() if other != index}
        idle = {other: entry for other, entry in self.idle.items() if other != index}
        return self._replace(done=done, idle=idle, just_blind=False)

    def with_one_less(self, kind: Hashable, before: float = inf) -> _Configuration:
        """Use up the latest lost operation of this kind called before `before`. Earlier ones are more flexible."""
        calls = self.lost[kind]
        i = bisect_left(calls, before) - 1
        remaining = {**self.lost, kind: calls[:i] + calls[i + 1 :]}
        return self._replace(lost={kind: calls for kind, calls in remaining.items() if calls})

    def dominates(self, other: _Configuration) -> bool:
        """Return whether this configuration allows every continuation of `other`, which must have the same key."""
        for kind, calls in other.lost.items():
            own = self.lost.get(kind, ())
            if len(own) < len(calls) or any(mine > call for mine, call in zip(own, calls, strict=False)):
                return False
        return all(
            self.idle[index].responses >= entry.responses and self.idle[index].blind_at >= entry.blind_at
            for index, entry in other.idle.items()
        )


class _Object:
    """The configurations of one object. The parameters `index` and `output` describe the operation that is ending."""

    def __init__(self, model: Model, limit: int, credit_operations: int) -> None:
        self.model = model
        self.limit = limit
        self.open: dict[int, Operation] = {}
        self.kinds: dict[Hashable, Operation] = {}
        """A representative operation for each kind in `lost`."""
        self.blind: dict[int, bool] = {}
        self.configurations = [_Configuration(model.initial, {}, {}, {})]
        self.credit = _Credit(limit, credit_operations)
        self.now = 0  # The number of the current completion among all events, counted from 1.

    def invoke(self, operation: Operation) -> None:
        self.open[operation.index] = operation
        self.blind[operation.index] = _is_blind(self.model, operation)
        self.configurations = [
            config._replace(
                idle={**config.idle, operation.index: _Idle(self.read_only_responses(config.state, operation))}
            )
            for config in self.configurations
        ]

    def complete(self, index: int, outcome: Outcome, output: Value, now: int) -> bool:
        """Process a completion, and return whether the object is still linearizable."""
        self.now = now
        self.credit.earn()
        if outcome == "ok":
            self.configurations = self._returned(index, output)
        elif outcome == "fail":  # It had no effect, so the configurations that applied it were wrong.
            self.configurations = [config.without(index) for config in self.configurations if index not in config.done]
        else:
            self._lose(self.open[index])

        # Forget the operations that are neither open nor represent a lost kind.
        del self.open[index]
        used = {self.kinds[kind].index for config in self.configurations for kind in config.lost}
        self.kinds = {kind: operation for kind, operation in self.kinds.items() if operation.index in used}
        self.blind = {other: self.blind[other] for other in (*self.open, *used)}
        return bool(self.configurations)

    def _lose(self, operation: Operation) -> None:
        """Record an unknown outcome: the operation may now take effect at any time, or never."""
        # Operations of one kind are interchangeable. `beside` is any other input of the step, such as a lock's process.
        kind = operation.f, canonical(operation.input), self.model.beside(operation)
        frontier = _Frontier(self.credit)
        for config in self.configurations:
            after = config.without(operation.index)
            if operation.index not in config.done and not self.model.is_read(operation):
                self.kinds.setdefault(kind, operation)
                calls = tuple(sorted((*config.lost.get(kind, ()), operation.call)))
                after = after._replace(lost={**config.lost, kind: calls})
            frontier.add(after)
        self.configurations = frontier.all()

    def _returned(self, index: int, output: Value) -> list[_Configuration]:
        """Return the configurations in which the operation has taken effect with this output."""
        results, seen = _Frontier(self.credit), _Frontier(self.credit)
        # 1. Try to explain the output by inserting a blind operation in the past.
        work: list[tuple[_Configuration, bool]] = []
        for current in self.configurations:
            inserted = [*self._inserted(current, index, output)] if index in current.idle else []
            for after in inserted:
                results.add(after)
            work.append((current, self.blind[index] and bool(inserted)))

        # 2. Search depth-first, applying one more operation at a time. `explained` means that an ancestor is already a
        # result. Then only applying the returning operation itself adds another.
        while work:
            current, explained = work.pop()
            if not seen.add(current):
                continue
            if len(seen) + len(results) > self.limit:
                raise _LimitExceededError
            if index in current.done:
                if self._agrees(output, current.done[index]):
                    results.add(current.without(index))
                continue
            if not explained and self._agrees(output, current.idle[index].responses):
                explained = True
                results.add(current.without(index))
            if not (explained and self.model.is_read(self.open[index])):
                work += [(after, explained) for after in self._successors(current, index, output)]
        return results.all()

    def _successors(self, config: _Configuration, index: int, output: Value) -> Iterator[_Configuration]:
        """Yield the successors that apply one more idle or lost operation."""
        for other in config.idle:
            operation = self.open[other]
            for outputs, next_state in self._steps(config, operation):
                if other == index:
                    is_useful = self._agrees(output, outputs)
                else:
                    is_useful = self._is_worth_applying(config, other, next_state, index, output)
                if is_useful:
                    done = {**config.done, other: outputs}
                    idle = {one: entry for one, entry in config.idle.items() if one != other}
                    yield self._moved(config._replace(done=done, idle=idle), operation, next_state)
        for kind in config.lost:
            operation = self.kinds[kind]
            for _, next_state in self._steps(config, operation):
                if self._is_worth_applying(config, operation.index, next_state, index, output):
                    yield self._moved(config.with_one_less(kind), operation, next_state)

    def _is_worth_applying(
        self, config: _Configuration, applied: int, following: State, index: int, output: Value
    ) -> bool:
        """Return whether an operation is worth applying: it is not blind, or another operation can use its state."""
        if not self.blind[applied] or self._agrees(output, self.read_only_responses(following, self.open[index])):
            return True
        after = config._replace(state=following, just_blind=True)
        others = [self.open[other] for other in config.idle if not self.blind[other]]
        others += [operation for kind in config.lost if not self.blind[(operation := self.kinds[kind]).index]]
        return any(self._steps(after, other) for other in others)

    def _steps(self, config: _Configuration, operation: Operation) -> list[tuple[Responses, State]]:
        """Return (allowed responses, next state) pairs. Unless the operation is blind, include only changed states."""
        self.credit.spend(1)
        blind = self.blind[operation.index]
        if self.model.is_read(operation) or (blind and config.just_blind):
            return []
        by_state: dict[Hashable, tuple[set[Hashable], State]] = {}
        for output, following in self.model.step(config.state, operation):
            by_state.setdefault(canonical(following), (set(), following))[0].add(hashable(output))
        if not blind:
            by_state.pop(canonical(config.state), None)
        return [(frozenset(outputs), following) for outputs, following in by_state.values()]

    def _moved(self, config: _Configuration, operation: Operation, following: State) -> _Configuration:
        """Move to the next state, and add the responses that it allows to each idle operation."""
        blind = self.blind[operation.index]
        idle = {
            index: _Idle(
                entry.responses | self.read_only_responses(following, self.open[index]),
                self.now if blind else entry.blind_at,
            )
            for index, entry in config.idle.items()
        }
        return config._replace(state=following, idle=idle, just_blind=blind)

    def _inserted(self, config: _Configuration, index: int, output: Value) -> Iterator[_Configuration]:
        """Yield configurations that explain the output by inserting a blind operation just before an applied one.

        The inserted operation is the returning one if that is blind, and otherwise one whose state it observed.
        """
        before = config.idle[index].blind_at
        if not before:
            return
        config = config._replace(just_blind=False)

        # Insert an open operation.
        candidates = (index,) if self.blind[index] else config.idle
        for other in candidates:
            operation = self.open[other]
            if self.blind[other] and operation.call < before:
                for outputs, state in self._steps(config, operation):
                    allowed = outputs if other == index else self.read_only_responses(state, self.open[index])
                    if self._agrees(output, allowed):
                        after = self._with_observed_state(config, state, before).without(other)
                        if other != index:
                            after = after._replace(done={**after.done, other: outputs}).without(index)
                        yield after
        if self.blind[index]:
            return

        # Insert a lost operation.
        for kind, calls in config.lost.items():
            operation = self.kinds[kind]
            if self.blind[operation.index] and calls[0] < before:
                for _, state in self._steps(config, operation):
                    if self._agrees(output, self.read_only_responses(state, self.open[index])):
                        yield self._with_observed_state(config.with_one_less(kind, before), state, before).without(
                            index
                        )

    def _with_observed_state(self, config: _Configuration, state: State, at: int) -> _Configuration:
        """Let the idle operations called before event `at` observe a state that was inserted just before that event."""
        idle = {
            index: entry._replace(responses=entry.responses | self.read_only_responses(state, self.open[index]))
            if self.open[index].call < at
            else entry
            for index, entry in config.idle.items()
        }
        return config._replace(idle=idle)

    def read_only_responses(self, state: State, operation: Operation) -> Responses:
        """Return the responses that the operation can have without changing the state."""
        same = canonical(state)
        steps = self.model.step(state, operation)
        return frozenset(hashable(output) for output, following in steps if canonical(following) == same)

    def _agrees(self, output: Value, responses: Responses) -> bool:
        return any(expected is ANY or self.model.agrees(output, expected) for expected in responses)


class _Frontier:
    """A set of configurations in which none dominates another."""

    def __init__(self, credit: _Credit) -> None:
        self._credit = credit
        self._by_key: dict[Hashable, list[_Configuration]] = {}
        self._size = 0

    def __len__(self) -> int:
        return self._size

    def add(self, config: _Configuration) -> bool:
        """Add a configuration and return True, unless it is dominated. Remove any that it dominates."""
        others = self._by_key.setdefault(config.key(), [])
        self._credit.spend(1 + len(others))
        if any(other.dominates(config) for other in others):
            return False
        survivors = [other for other in others if not config.dominates(other)]
        self._size += 1 + len(survivors) - len(others)
        others[:] = (*survivors, config)
        return True

    def all(self) -> list[_Configuration]:
        return [each for others in self._by_key.values() for each in others]
