"""Anomaly messages for sets, queues, stacks, counters and locks.

Each function yields only messages that it has verified against the key's history (see `messages.py`).

`case.operations` is the counterexample, and `case.culprit` its operation with the wrong response. `case.scope` has all
operations on the key, so claims such as "only once" are checked there.
"""

from collections.abc import Iterator

from splitbrain.histories.operation import Operation, Value

from ..formatting.text import format_value
from .context import AnomalyContext


def element_missing(case: AnomalyContext) -> Iterator[str]:
    """Describe a set read that misses an element whose add completed before the read began."""
    adds = [op for op in case.operations if op.f == "add" and op.outcome == "ok"]
    if not all(op.f in ("add", "read") for op in case.scope):  # Any other operation might remove elements.
        return
    for reader in _successful(case, "read"):
        elements = {*map(_typed, reader.output)} if isinstance(reader.output, tuple) else None
        for add in adds:
            if elements is not None and _typed(add.input) not in elements and add.precedes(reader):
                yield (
                    f"process {reader.process} read{case.key_text()} without "
                    f"{format_value(add.input, 40)}{case.time_text(reader)} "
                    f"(already added by process {add.process}{case.time_text(add)})"
                )


def element_from_nowhere(case: AnomalyContext) -> Iterator[str]:
    """Describe a read or a dequeue that returned an element that was never added or enqueued."""
    for reader in _successful(case, "read", "dequeue"):
        returned: tuple[Value, ...]
        if reader.f == "dequeue":
            returned = (reader.output,)
            insert, verb, preposition = "enqueue", "dequeued", " from "
        elif isinstance(reader.output, tuple):
            returned = reader.output
            insert, verb, preposition = "add", "found", " in "
        else:
            continue

        inserted = {_typed(op.input) for op in case.scope if op.f == insert}
        unexpected = next((value for value in returned if value is not None and _typed(value) not in inserted), None)
        if unexpected is not None:
            where = case.key_text(preposition) + case.time_text(reader)
            yield (
                f"process {reader.process} {verb} {format_value(unexpected, 40)}{where}, "
                f"which no operation in this history {insert}s"
            )


def taken_twice(case: AnomalyContext) -> Iterator[str]:
    """Describe two dequeues of a value that was enqueued once."""
    dequeues = list(_successful(case, "dequeue"))
    for index, one in enumerate(dequeues):
        for other in dequeues[index + 1 :]:
            enqueue_count = _count_calls(case, "enqueue", one.output)
            if one.output is not None and _typed(one.output) == _typed(other.output) and enqueue_count == 1:
                yield (
                    f"process {one.process} and process {other.process} both dequeued {format_value(one.output, 40)}"
                    f"{case.key_text(' from ')} ({case.time_text(one)[1:]}, {case.time_text(other)[1:]}), "
                    "but it was enqueued only once"
                )


def popped_twice(case: AnomalyContext) -> Iterator[str]:
    """Describe two pops of a value that was pushed once. One of them is the culprit."""
    if (second := case.culprit) is None or second.f != "pop":
        return
    pushes = _count_calls(case, "push", second.output)
    for first in _successful(case, "pop"):
        if first is not second and _returned(first, second.output) and pushes == 1:
            yield (
                f"process {second.process} popped "
                f"{format_value(second.output, 40)}{case.key_text(' from ')}{case.time_text(second)} "
                f"(pushed once, also popped by process {first.process}{case.time_text(first)})"
            )


def overtaken(case: AnomalyContext) -> Iterator[str]:
    """Describe a dequeue that skipped an earlier value that was still in the queue."""
    if any(op.f == "dequeue" and op.outcome == "info" for op in case.scope):
        return  # An indeterminate dequeue may have removed the earlier value.

    enqueues = [op for op in case.operations if op.f == "enqueue" and op.outcome == "ok"]
    for first in enqueues:
        dequeues_of_first = [op for op in case.scope if op.f == "dequeue" and _returned(op, first.input)]
        fate = "dequeued later" if dequeues_of_first else "never dequeued"
        for second in filter(first.precedes, enqueues):
            for taker in _successful(case, "dequeue"):
                overtakes = _returned(taker, second.input) and all(map(taker.precedes, dequeues_of_first))
                if overtakes and _count_calls(case, "enqueue", second.input) == 1:
                    where = case.key_text(" from ") + case.time_text(taker)
                    yield (
                        f"process {taker.process} dequeued {format_value(second.input, 40)}{where} "
                        f"(skipped {format_value(first.input, 40)}: enqueued earlier, {fate})"
                    )


def went_back(case: AnomalyContext) -> Iterator[str]:
    """Describe a counter read that is lower than an earlier read, although no operation decrements the counter."""
    if not all(_increases(op) for op in case.scope if op.f != "read"):
        return
    reads = [op for op in _successful(case, "read") if type(op.output) is int]
    for later in reads:
        for earlier in reads:
            if earlier.precedes(later) and _number(later) < _number(earlier):
                key = case.key_text(" ", " =")
                yield (
                    f"process {later.process} read{key} {later.output}{case.time_text(later)}, "
                    f"expected at least {earlier.output} (read by process {earlier.process}{case.time_text(earlier)})"
                )


def held_by_two(case: AnomalyContext) -> Iterator[str]:
    """Describe a lock acquisition while another process held the lock."""
    acquired = list(_successful(case, "acquire"))
    for second in acquired:
        for first in acquired:
            if first.process == second.process or not first.precedes(second):
                continue
            releases = [op for op in case.scope if op.f == "release" and op.process == first.process]
            if not any(first.call < op.call < (second.return_ or 0) for op in releases):
                yield (
                    f"process {second.process} acquired the lock{case.time_text(second)} "
                    f"(still held: acquired by process {first.process}{case.time_text(first)})"
                )


def _successful(case: AnomalyContext, *functions: str) -> Iterator[Operation]:
    """Yield the counterexample's successful calls of `functions`, the culprit first."""
    successful = [op for op in case.operations if op.f in functions and op.outcome == "ok"]
    yield from sorted(successful, key=lambda op: op is not case.culprit)


def _count_calls(case: AnomalyContext, function: str, value: Value) -> int:
    return sum(op.f == function and _typed(op.input) == _typed(value) for op in case.scope)


def _returned(operation: Operation, value: Value) -> bool:
    return operation.outcome == "ok" and _typed(operation.output) == _typed(value)


def _typed(value: Value) -> tuple[type, Value]:
    """Pair a value with its type, because Python considers 1, 1.0 and True equal."""
    return type(value), value


def _increases(operation: Operation) -> bool:
    amount = 1 if operation.input is None and operation.f == "inc" else operation.input
    return operation.f in ("inc", "add") and type(amount) is int and amount >= 0


def _number(operation: Operation) -> int:
    assert isinstance(operation.output, int)
    return operation.output
