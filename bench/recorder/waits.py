"""Finds *stuck* calls: those that have not returned, although the model gives them no reason to wait.

A waiting call has had no effect yet. So a consumer is stuck if the completed calls have left an element in the queue.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from threading import Event
from typing import Final

from msgspec.structs import replace

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import judge
from splitbrain.checkers.models.model import ANY, Model, State, Step
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.formats.vocabulary import words
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .arguments import history_key
from .attributes import capacity_of
from .call_log import Call, CallLog, Return
from .specification import declares_error
from .translation import Translation

GRACE_SECONDS: Final = 1.0
"""The time that a call gets to return. After `jobs.join()`, for example, a worker is still inside `task_done()`."""

_INSERTS: Final = words("enqueue push")
_REMOVALS: Final = words("dequeue pop")
_MAY_WAIT: Final = _INSERTS | _REMOVALS | words("peek acquire join")
_MAX_STACKS: Final = 8


def settle(
    translate: Callable[[], Translation], log: CallLog, target: object, budget: Budget
) -> tuple[Translation, list[Call]]:
    """Give the calls that are open now some time to return. Return the last translation, and its stuck calls."""
    translation = translate()
    suspects = {call for call in _open_calls(translation) if not log.is_woken(call)}
    delay, is_late = GRACE_SECONDS / 256, False
    while (stuck := _unexplained(suspects, translation, target, budget)) and not is_late:
        _wait(delay)
        delay *= 2
        is_late = delay >= GRACE_SECONDS  # The waits so far add up to about this.
        translation = translate()
        suspects &= _open_calls(translation)
    stuck |= _abandoned(translation)
    return translation, sorted(stuck, key=lambda call: call.time)


def stuck_summary(calls: Sequence[Call]) -> str:
    counts = Counter(call.name for call in calls)
    names = ", ".join(f"{count:,} of {name}()" for name, count in counts.items())
    return (
        f"calls never returned, as in a deadlock ({names}): fix the object, wait for them, or call "
        "verify(allow_open=True)"
    )


def stuck_stacks(calls: Sequence[Call], log: CallLog) -> Iterator[str]:
    """Yield each distinct stack, below the first call that waits there."""
    groups = defaultdict[tuple[str, str], list[Call]](list)
    for call in calls:
        groups[call.name, log.stack(call)].append(call)
    for (name, stack), (call, *others) in [*groups.items()][:_MAX_STACKS]:
        arguments = [f"{each.value!r:.40}" for each in call.args]
        arguments += [f"{keyword}={each.value!r:.40}" for keyword, each in call.kwargs.items()]
        caller = call.caller.get_name() if isinstance(call.caller, asyncio.Task) else call.caller.name
        more = f", and {len(others):,} more" if others else ""
        yield f"Open call:  {name}({', '.join(arguments)}) in {caller}{more}"
        yield from stack.splitlines() or ["  It waits in native code, or returned a future that has no result yet."]
    if len(groups) > _MAX_STACKS:
        yield f"… and {len(groups) - _MAX_STACKS:,} more stacks"


def _wait(seconds: float) -> None:
    """Let the open calls run. Unlike `time.sleep`, this is hardly ever mocked, and gevent still makes it switch."""
    Event().wait(seconds)


def _open_calls(translation: Translation) -> set[Call]:
    started = {event for event in translation.log if isinstance(event, Call)}
    return started - {event.call for event in translation.log if isinstance(event, Return)}


def _abandoned(translation: Translation) -> set[Call]:
    """Return the calls that outlasted their event loop, if they never have a reason to wait.

    The others cannot be checked, because cancelled tasks change the state, for example by releasing their locks.
    """
    specification = translation.specification
    if specification.own_model or declares_error(specification.unknown, asyncio.CancelledError):
        return set()
    calls = (end.call for end in translation.log if isinstance(end, Return) and end.is_abandoned)
    return {call for call in calls if translation.names.get(call.name, call.name) not in _MAY_WAIT}


def _unexplained(calls: Set[Call], translation: Translation, target: object, budget: Budget) -> set[Call]:
    if not calls:
        return set()
    history = translation.history()
    operations = dict(zip(translation.arguments, history, strict=True))
    waiting = {call: operations[call] for call in calls if call in operations}
    explained = {call for call in calls - waiting.keys() if call.name == "join" and _has_unfinished_tasks(translation)}
    if model := translation.specification.own_model:
        if _model_blocks(model, history, {operation.index for operation in waiting.values()}, budget):
            explained.update(waiting)
    else:
        others = {call: each for call, each in operations.items() if call not in calls and each.outcome != "fail"}
        explained.update(_queue_waits(waiting, others, translation, target))
        explained.update(_lock_waits(waiting, others, translation))
    return {*calls} - explained


def _has_unfinished_tasks(translation: Translation) -> bool:
    methods = [end.call.name for end in translation.log if isinstance(end, Return) and not end.error]
    inserts = sum(translation.names.get(method) in {*_INSERTS, "put"} for method in methods)
    return _initial_size(translation, None) + inserts > methods.count("task_done")


def _initial_size(translation: Translation, key: Value) -> int:
    for each, contents in translation.specification.initial or ():
        if (each is None or history_key(each) == key) and isinstance(contents.value, tuple):
            return len(contents.value)
    return 0


def _queue_waits(
    waiting: Mapping[Call, Operation], others: Mapping[Call, Operation], translation: Translation, target: object
) -> Iterator[Call]:
    """Yield the consumers of queues that may be empty, and the producers of queues that may be full."""
    fewest, most = Counter[Value](), Counter[Value]()  # the bounds of each queue's growth
    for call, operation in others.items():
        key, end = operation.key, translation.returns.get(call)
        if operation.f in _INSERTS:
            most[key] += 1
            fewest[key] += operation.outcome == "ok"
        elif operation.f in _REMOVALS and operation.outcome == "info":
            fewest[key] -= not (end and end.error)  # A removal that raised has delivered nothing.
        elif operation.f in {*_REMOVALS, "drain"} and operation.output is not None:
            count = len(operation.output) if operation.f == "drain" and isinstance(operation.output, tuple) else 1
            fewest[key] -= count
            most[key] -= count

    capacity = capacity_of(target) if any(operation.f in _INSERTS for operation in waiting.values()) else 0
    for call, operation in waiting.items():
        initial = _initial_size(translation, operation.key)
        if operation.f in _INSERTS:
            is_blocked = 0 < capacity <= initial + most[operation.key]
        else:
            is_blocked = operation.f in {*_REMOVALS, "peek"} and initial + fewest[operation.key] <= 0
        if is_blocked and call.may_block:
            yield call


def _lock_waits(
    waiting: Mapping[Call, Operation], others: Mapping[Call, Operation], translation: Translation
) -> Iterator[Call]:
    """Yield the acquires of locks that may be held, unless their holders wait for each other."""
    specification = translation.specification
    held = defaultdict[Value, Counter[object]](Counter)  # by lock and caller
    for call, operation in others.items():
        if operation.f == "acquire":
            held[operation.key][call.caller] += 1
        elif operation.f == "release" and operation.outcome == "ok":
            held[operation.key][call.caller] -= 1

    remaining = dict(waiting)

    def can_be_released(lock: Value) -> bool:
        holders = (+held[lock]).keys()
        return "anybody" in specification.model_options or bool(holders - {call.caller for call in remaining})

    acquires = [call for call, operation in waiting.items() if operation.f == "acquire" and call.may_block]
    blocked = {call for call in acquires if held[waiting[call].key].total() >= specification.permits}
    while explained := [call for call in blocked & remaining.keys() if can_be_released(waiting[call].key)]:
        for call in explained:
            del remaining[call]
            yield call


def _model_blocks(model: Model, history: History, waiting: Set[int], budget: Budget) -> bool:
    """Return whether some linearization of the other operations ends in a state that allows no waiting operation.

    Each waiting operation moves to the end of the history, where it is legal only if the model has no step for it.
    """
    adapted = model.adapt(model, history)
    model, history = adapted.model, adapted.history

    def step(state: State, operation: Operation) -> tuple[Step, ...]:
        steps = tuple(model.step(state, operation))
        if operation.index not in waiting:
            return steps
        return () if steps else ((ANY, state),)

    operations = [operation for operation in history if operation.index not in waiting]
    position = max((operation.return_ or operation.call for operation in history), default=0)
    for operation in history:
        if operation.index in waiting:
            position += 2
            operations.append(replace(operation, outcome="ok", call=position - 1, return_=position))
    probing = Model(
        model.name,
        model.functions,
        model.initial,
        step,
        partition=model.partition,
        agrees=model.agrees,
        beside=lambda operation: (operation.index in waiting, model.beside(operation)),
    )
    return all(verdict.validity is Validity.VALID for verdict in judge(probing, History(tuple(operations)), budget))
