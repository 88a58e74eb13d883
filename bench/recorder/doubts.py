"""Finds reasons to distrust a verdict: a pass that tested nothing, or a violation that rests on an unstated fact.

A reason includes advice, and is "" if there is none. It never turns a violation into a pass.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from math import inf
from typing import Final

from splitbrain.checkers.models.counters import change
from splitbrain.checkers.models.values import format_model_value, on_key
from splitbrain.histories.formats.vocabulary import COMPARING, COUNTER_OPS, MUTATING_OPS, READ_ONLY_OPS
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from .arguments import history_key
from .call_log import Call, Return
from .snapshots import Snapshot
from .translation import RETURNING_VALUES, Translation

_SUMS: Final = COUNTER_OPS | {"add"}
_INITIAL_ADVICE: Final = (
    "pass initial=CONTENTS to Recorder, missing=VALUE for a placeholder, or initial=None for neither"
)


def unobserved_updates(history: History) -> str:
    """Test whether any response could have shown that a successful update was lost."""
    successful = [operation for operation in history if operation.outcome == "ok"]
    updates: dict[Value, Operation] = {}  # the first of each key to complete
    for operation in sorted(successful, key=lambda operation: operation.return_ or 0):
        if operation.f in MUTATING_OPS or operation.f in ("remove", "generate"):
            updates.setdefault(operation.key, operation)
        elif operation.f in ("dequeue", "pop", "drain") and operation.output is not None:
            return ""
    for operation in successful:
        if update := updates.get(operation.key):
            is_later_read = operation.f in RETURNING_VALUES and update.precedes(operation)
            if is_later_read or operation.output is not None or operation.f == "acquire":
                return ""
    return "no call observed an update: read the object at the end" if updates else "no update succeeded"


def has_conflicting_overlap(translation: Translation, history: History) -> bool:
    """Return whether an update overlapped another call on its key."""
    model = translation.specification.own_model
    operations = dict(zip(translation.arguments, history, strict=True))
    calls, updates = Counter[Value](), Counter[Value]()  # those in progress, by key
    for event in translation.events:
        call = event if isinstance(event, Call) else event.call
        key = model.partition(operations[call]) if model else operations[call].key
        is_update = translation.names[call.name] not in READ_ONLY_OPS
        if event is call and (updates[key] or (is_update and calls[key])):
            return True
        difference = 1 if event is call else -1
        calls[key] += difference
        updates[key] += difference * is_update
    return False


def guessed_amount(translation: Translation, culprit: Operation) -> str:
    """Test whether the culprit's counter was updated with an argument that may not be an amount."""
    for call, arguments in translation.arguments.items():
        if translation.has_sums and arguments.guessed_amount and history_key(arguments.key) == culprit.key:
            return (
                f"the argument {arguments.guessed_amount} of {call.name}() may not be the amount: name the parameter "
                "`amount` if it is, or state the operation with record()"
            )
    return ""


def unexpected_exceptions(translation: Translation) -> Iterator[tuple[str, str]]:
    """Yield a summary and a traceback for each exception without a meaning. A race often shows only as one."""
    groups = defaultdict[type[BaseException], list[Return]](list)
    for end in translation.log:
        if isinstance(end, Return) and end.error and translation.meaning_of(end.call, end.error)[0] is None:
            groups[end.error].append(end)
    total = sum(isinstance(event, Call) for event in translation.log)
    for error, (first, *others) in groups.items():
        name = error.__name__
        may_miss = f"missing={name} (no value), " if translation.can_miss(first.call) else ""
        summary = (
            f"{first.call.name}() raised {name} ({len(others) + 1:,} of {total:,} calls): fix the object, or pass "
            f"{may_miss}failed={name} (no effect) or unknown={name} (possible effect) to Recorder"
        )
        yield summary, first.traceback


def similar_keys(translation: Translation) -> str:
    """The keys 1, `"1"` and `b"1"` differ in a dictionary, but not in Redis."""
    keys: dict[str, Snapshot] = {}
    for key in filter(None, (arguments.key for arguments in translation.arguments.values())):
        other = keys.setdefault(str(key.value), key)
        if history_key(other) != history_key(key):
            return f"{other.source!r} and {key.source!r} may be the same key: use keys of one type"
    return ""


def converted_values(history: History) -> str:
    """Test whether the object seems to return values in another form, such as JSON text."""
    written = {_written_value(operation) for operation in history}
    results = {operation.output for operation in history if operation.f in RETURNING_VALUES} - {None}
    combines_values = any(operation.f in _SUMS or operation.f == "append" for operation in history)
    if combines_values or history.initial is not None or not results or results & written:
        return ""
    example = format_model_value(min(results, key=repr))
    return f"no result equals a written value (for example {example:.60}): use record() to convert results"


def initial_contents(history: History, model_name: str) -> str:
    """Test whether a result suggests that the object held data before the first call."""
    by_key = defaultdict[Value, list[Operation]](list)
    for operation in history:
        if operation.outcome != "fail":
            by_key[operation.key].append(operation)
    for key, operations in by_key.items():
        is_set = model_name.startswith("set")
        is_counter = not is_set and any(operation.f in _SUMS for operation in operations)
        if _has_constant_offset(operations) if is_counter else _has_unwritten_value(operations, is_set):
            return f"the results{on_key(key)} suggest data that no recorded call wrote: {_INITIAL_ADVICE}"
    return ""


def _has_unwritten_value(operations: list[Operation], is_set: bool) -> bool:
    """Return whether a value was observed before its first write began, and before any overwrite ended."""
    first_writes = {
        _written_value(operation): operation
        for operation in reversed(operations)
        if operation.f in MUTATING_OPS and operation.output is not False
    }
    overwrites = (each for each in operations if each.f == "write" and each.outcome == "ok")
    overwritten_at = min((each.return_ or inf for each in overwrites), default=inf)
    if any(each.f in ("delete", "exchange") and each.input is None for each in operations):
        overwritten_at = inf  # A placeholder for a missing key, such as -1, can appear again.
    has_appends = any(operation.f == "append" for operation in operations)
    prefixes = tuple(value for value in first_writes if has_appends and isinstance(value, str))
    for operation in operations:
        if operation.outcome != "ok" or operation.call > overwritten_at:
            continue
        if (
            operation.f == "create"
            and operation.output is False
            and all(map(operation.precedes, first_writes.values()))
        ):
            return True
        for value in _observed_values(operation, is_set):
            if has_appends and (not value or str(value[0] if isinstance(value, tuple) else value).startswith(prefixes)):
                continue
            if value is not None and (value not in first_writes or operation.precedes(first_writes[value])):
                return True
    return False


def _written_value(operation: Operation) -> Value:
    value = operation.input
    return value[1] if operation.f in COMPARING and isinstance(value, tuple) else value


def _observed_values(operation: Operation, is_set: bool) -> tuple[Value, ...]:
    f, output = operation.f, operation.output
    if isinstance(output, tuple) and (is_set or f == "drain"):
        return output
    if (f, output) in (("contains", True), ("remove", True), ("add", False)):
        return (operation.input,)
    if f == "cas" and output and isinstance(operation.input, tuple):
        return operation.input[:1]
    return (output,) if f in RETURNING_VALUES else ()


def _has_constant_offset(operations: list[Operation]) -> bool:
    """Return whether all of a counter's results fit an initial value other than 0.

    Lost increments look like a negative initial value, so that counts only if a result is negative too.
    """
    bounds = [*_sum_bounds(operations)]
    lowest = max((total - high for total, _, high in bounds), default=0)
    highest = min((total - low for total, low, _ in bounds), default=0)
    return lowest <= highest and (lowest > 0 or (highest < 0 and bounds[0][0] < 0))


def _sum_bounds(operations: list[Operation]) -> Iterator[tuple[int, int, int]]:
    """Yield each returned sum with its lowest and highest possible value from 0, until the counter is overwritten."""
    events = {each.call: each for each in operations}
    events |= {each.return_: each for each in operations if each.outcome == "ok" and each.return_}
    started, completed = Counter[str](), Counter[str]()  # the totals of updates "up" and "down"
    completed_before = {}
    for position, operation in sorted(events.items()):
        if operation.f != "read" and operation.f not in _SUMS:
            return
        amount = 0 if operation.f == "read" else change(operation)
        direction = "up" if amount > 0 else "down"
        if position == operation.call:
            started[direction] += amount
            certain = completed_before[operation.index] = completed.copy()
            certain[direction] += amount
            continue
        completed[direction] += amount
        if type(operation.output) is int:
            certain = completed_before[operation.index]
            total = operation.output + (amount if operation.f == "fetch-add" else 0)
            yield total, certain["up"] + started["down"], started["up"] + certain["down"]
