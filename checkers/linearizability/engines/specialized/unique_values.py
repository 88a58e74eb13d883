"""Engines for stacks, priority queues and queues with unique values: they group operations for monitors.py.

A monitor must know the value of each pop. If pops timed out, a search decides which values they took.

An `Element` has one value's push, peeks and pop. A `Part` has some elements, and the `empties`: operations that found
the container empty. A *monitor* takes a part, and returns a linearization or a non-linearizable `Part` of it.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from splitbrain.histories.operation import Operation

from ....models.priority_queues import priority_of, takes_least
from ....models.values import canonical
from ....verdict import Validity
from ..engine import Conflict, EngineResult, InapplicableError, Problem, result_of_order
from ..meter import LimitReachedError, Limits, Meter, StopReason
from . import monitors
from .group_order import by_call
from .monitors import Element, Monitor, Part

MAX_MINIMIZED_VALUES: Final = 30
"""A violation with at most this many values is minimized, which takes quadratic time."""

BYTES_PER_DEADLINE: Final = 200

_PUSHES, _POPS = ("push", "enqueue"), ("pop", "dequeue")
_QUEUE_ANOMALIES: Final = {"element nobody pushed": "element nobody enqueued", "popped twice": "dequeued twice"}


def stacks(problem: Problem, limits: Limits) -> EngineResult:
    """The engine for stacks."""
    return _decide(monitors.stack, problem, limits)


def priority_queues(problem: Problem, limits: Limits) -> EngineResult:
    """The engine for priority queues."""
    monitor = partial(monitors.priority_queue, priority_of, least_first=takes_least(problem.model))
    return _decide(monitor, problem, limits)


def peeked_queues(problem: Problem, limits: Limits) -> EngineResult:
    """The engine for queues with peeks. queues.py decides the others, and needs no search for their timeouts."""
    if not any(operation.f == "peek" for operation in problem.operations):
        raise InapplicableError("the history has no peeks")
    result = _decide(monitors.queue, problem, limits)
    if (conflict := result.conflict) is None:
        return result
    return replace(result, conflict=replace(conflict, anomaly=_QUEUE_ANOMALIES.get(conflict.anomaly, conflict.anomaly)))


def _decide(monitor: Monitor, problem: Problem, limits: Limits) -> EngineResult:
    if problem.model.initial != ():
        raise InapplicableError("it is not initially empty")
    whole = _by_value(problem.operations)
    if isinstance(whole, Conflict):
        return EngineResult(Validity.INVALID, work=len(problem.operations), conflict=whole)
    timeouts = by_call(each for each in problem.operations if each.f in _POPS and each.return_ is None)
    return _Search(monitor, whole, timeouts).run(limits)


def _by_value(operations: Sequence[Operation]) -> Part | Conflict:
    """Group operations by value, or return a conflict. A timed-out push counts only if its value was seen."""
    pushes = [each for each in operations if each.f in _PUSHES]
    elements = {canonical(push.input): Element(push) for push in pushes}
    if None in elements or len(elements) < len(pushes):
        raise InapplicableError("nil is pushed" if None in elements else "a value is pushed twice")
    empties = []
    peeks: dict[Hashable, list[Operation]] = {}
    pops_and_peeks = by_call(each for each in operations if each.f not in _PUSHES and each.return_ is not None)
    for operation in pops_and_peeks:
        value = canonical(operation.output)
        element = elements.get(value)
        if value is None:
            empties.append(operation)
        elif element is None:
            return Conflict("element nobody pushed", (operation,))
        elif operation.precedes(element.push):
            anomaly = "dequeued before it was enqueued" if operation.f == "dequeue" else "seen before it was pushed"
            return Conflict(anomaly, (operation, element.push))
        elif operation.f == "peek":
            if element.pop is not None and element.pop.precedes(operation):
                return Conflict("stale peek", (element.push, element.pop, operation))
            peeks.setdefault(value, []).append(operation)
            element.peeks = peeks[value]
        elif element.pop is not None:
            return Conflict("popped twice", (element.push, element.pop, operation))
        else:
            element.pop = operation
    return Part([each for each in elements.values() if each.pop or each.peeks or each.push.outcome == "ok"], empties)


type _Deadlines = Mapping[int, int]
"""`{7: 2}`: the value that operation 7 pushed may be taken by one of the timed-out pops 0, 1 and 2, in call order."""


class _Search:
    """Assigns timed-out pops to values that no client received. Without such pops, it runs the monitor once.

    For example, the stack history `push 1, push 2, pop (timed out), pop → 1` fails at first, because 2 is still on top.
    The search gives 2 the *deadline* 0, which means that timed-out pop number 0 takes it, and the monitor then passes.

    A timed-out pop may take effect at any time after its call, so an earlier one can do everything that a later one
    can. The search therefore begins without deadlines, and each violation lowers the deadline of one of its values.
    """

    def __init__(self, monitor: Monitor, whole: Part, timeouts: Sequence[Operation]) -> None:
        self._monitor = monitor
        self._whole = whole
        self._timeouts = timeouts
        self._work = 0

    def run(self, limits: Limits) -> EngineResult:
        # Depth-first search. An entry has deadlines, and the violation that they should resolve (at first, none).
        stack: list[tuple[_Deadlines, Part]] = [({}, Part(()))]
        seen: set[Hashable] = set()
        meter = Meter(limits)
        meter.track_memory(lambda: len(seen) * len(self._timeouts) * BYTES_PER_DEADLINE)
        while stack:
            deadlines, violation = stack.pop()
            if not self._fails(violation, deadlines):  # Recheck the whole history only once this violation is resolved.
                result = self._check(self._whole, deadlines)
                if not isinstance(result, Part):
                    return result_of_order(self._with_distinct_pops(result), self._work)
                violation = self._minimized(result, deadlines)
                if self._fails(violation, self._earliest(violation)):  # No assignment can resolve it.
                    return EngineResult(Validity.INVALID, work=self._work, conflict=_conflict(violation))
            for tighter in self._tightened(violation, deadlines):
                if (key := frozenset(tighter.items())) not in seen:
                    seen.add(key)
                    stack.append((tighter, violation))
            meter.check_limits()
            if limits.configurations is not None and self._work > limits.configurations:
                raise LimitReachedError(StopReason.CONFIGURATIONS)
        return EngineResult(Validity.INVALID, work=self._work)

    def _check(self, part: Part, deadlines: _Deadlines) -> list[Operation] | Part:
        """Run the monitor, with each deadline's pop as its value's pop. A `Part` as the result is a violation."""
        self._work += len(part.elements) + len(part.empties)
        pops = {push: self._timeouts[deadline] for push, deadline in deadlines.items()}
        elements = [
            replace(item, pop=pops[item.push.index]) if item.push.index in pops else item for item in part.elements
        ]
        return self._monitor(Part(elements, part.empties))

    def _fails(self, part: Part, deadlines: _Deadlines) -> bool:
        return isinstance(self._check(part, deadlines), Part)

    def _minimized(self, violation: Part, deadlines: _Deadlines) -> Part:
        """Return the values that the violation needs, without their assigned pops."""
        elements = [replace(item, pop=None) if item.push.index in deadlines else item for item in violation.elements]
        if len(elements) <= MAX_MINIMIZED_VALUES:
            for element in elements:
                others = [other for other in elements if other is not element]
                if self._fails(Part(others, violation.empties), deadlines):
                    elements = others
        return Part(elements, violation.empties)

    def _earliest(self, part: Part) -> _Deadlines:
        """Return the most permissive deadlines, in which the first timed-out pop takes every unreceived value."""
        return {element.push.index: 0 for element in part.elements if element.pop is None and self._timeouts}

    def _tightened(self, violation: Part, deadlines: _Deadlines) -> Iterator[_Deadlines]:
        """For each value, yield its next deadline that could resolve the violation if all other values left early."""
        best_case = self._earliest(violation)

        def fails_with(push: int, deadline: int) -> bool:
            return self._fails(violation, {**best_case, push: deadline})

        for push in best_case:
            earlier_pops = range(deadlines.get(push, len(self._timeouts)))
            # The latest pop that resolves the violation. If there is none, this is -1, which the next test rejects.
            tighter = {**deadlines, push: bisect_left(earlier_pops, True, key=partial(fails_with, push)) - 1}
            # Each value needs its own pop: the deadlines [0, 1] can be met, but [0, 0] cannot.
            if all(deadline >= rank for rank, deadline in enumerate(sorted(tighter.values()))):
                yield tighter

    def _with_distinct_pops(self, order: Sequence[Operation]) -> list[Operation]:
        """Values with equal deadlines share a pop in the monitor's order. Hand out the pops in call order instead."""
        unused = iter(self._timeouts)
        return [next(unused) if each.return_ is None and each.f in _POPS else each for each in order]


def _conflict(violation: Part) -> Conflict:
    return Conflict("found empty, yet was not" if violation.empties else "out of order", violation.operations)
