"""Splits the `:value` of Jepsen's events into keys, inputs and outputs. Tests pack these in different ways:

                      invocation      completion     result
    one register      write 5         5              input 5, and no output: the completion only echoes it
                      cas [1 2]       [1 2]          input (1, 2), output true: an `ok` cas has swapped
    many keys         read [x nil]    [x 5]          key x, output 5 (`jepsen.independent`)
                      cas [x [1 2]]   [x [1 2]]      key x, input (1, 2); the *flat* form is [x 1 2]
    versions          write [nil 5]   [3 5]          input 5, output version 3 (the `versioned-register` model)
    transactions      f [[:r x nil]]  [[:r x 5]]     f is renamed to `txn`

The file does not name its convention, so each is detected from all values. With many keys, an operation without a key
applies to every key.

Columns hold indices into `columns.values`, where 0 is null. `combinations` yields the distinct rows of some columns,
and `recoded(columns, target, convert, *sources)` computes the column `target` from the `sources`, or from itself.
"""

from array import array
from collections.abc import Mapping, Sequence
from itertools import compress, count
from typing import Any, Final, TypeGuard

from msgspec.structs import replace

from splitbrain.errors import HistoryError

from ...column_functions import GREATER, LESS, compare_columns, distinct, filter_rows, rows_with, scatter, take_rows
from ...columns import OUTCOMES, Columns
from ...event import Event, Invocation, NemesisEvent
from ...history import History
from ...operation import Value
from ..parsers.forms import key_of
from ..rows.numbering import combinations, recoded
from ..vocabulary import COUNTER_OPS, READ_OPS, REFUSABLE, WRITE_OPS, operation
from .kafka_steps import are_kafka_steps

MAX_COPIED_OPERATIONS: Final = 1_000_000
"""The most operations that may be created by copying keyless operations to every key."""

_NULL_READS: Final = (("read", None), ("get", None))


def apply_conventions(
    raw_history: History, stated: Sequence[int], has_keys: bool, names: Mapping[str, str] = {}
) -> History:
    """Apply the conventions. Raises `HistoryError`.

    Args:
        raw_history: A history whose inputs and outputs are still raw `:value`s.
        stated: For each operation, whether its output came from a separate field and is used unchanged.
        has_keys: Whether keys came from a separate field. If so, values contain no keys or versions.
        names: The kind of each operation name.
    """
    if are_kafka_steps(raw_history.columns):
        return raw_history

    # Unwrap from the outside in: keys, then versions, then echoes.
    is_flat = not has_keys and _has_flat_cas(raw_history.columns)
    columns = _with_nested_cas(raw_history.columns) if is_flat else raw_history.columns
    are_keyed = is_flat or (not has_keys and _have_keys(columns))
    columns = _with_keys(columns) if are_keyed else columns
    columns, has_versions = (columns, False) if has_keys else _with_versions(columns)
    if not has_versions:
        columns = _with_responses(columns if has_keys else _with_transactions(columns), stated, names)
    history = raw_history.with_columns(columns)
    return _on_every_key(history) if are_keyed and not all(columns.key) else history


def with_own_keys(raw_history: History) -> History:
    """For a custom model, extract keys only if all inputs are `[key value]` and some name always has `[key nil]`."""
    inputs = [*combinations(raw_history.columns, "f", "input")]
    if not all(_is_keyed_pair(value) for _, value in inputs):
        return raw_history
    without_input = raw_history.columns.functions - {f for f, value in inputs if value[1] is not None}
    return raw_history.with_columns(_with_keys(raw_history.columns)) if without_input else raw_history


def _has_flat_cas(columns: Columns) -> bool:
    """Whether each compare-and-set has `[key old new]`, and all other operations `[key value]` or nothing."""
    comparing = {f for f in columns.functions if operation(f) == "cas"}
    return bool(comparing) and all(
        _is_keyed_triple(value) if f in comparing else value is None or _is_keyed_pair(value)
        for f, value in combinations(columns, "f", "input")
    )


def _with_nested_cas(columns: Columns) -> Columns:
    """Rewrite `[key old new]` as `[key [old new]]`."""

    def nested(f: str, value: Any) -> Value:
        return (value[0], value[1:]) if operation(f) == "cas" and _is_keyed_triple(value) else value

    return recoded(recoded(columns, "input", nested, "f", "input"), "output", nested, "f", "output")


def _have_keys(columns: Columns) -> bool:
    """Return whether values are `[key value]` pairs.

    Pairs alone are no proof, because they can be written as values, and a compare-and-set always has one. But an
    operation without an input, such as a read, has `[key nil]` only if keys are in use. Without such an operation, all
    inputs and outputs must look like keyed pairs.
    """
    all_keyed, has_keyed_read = True, False
    for f, value in combinations(columns, "f", "input"):
        if not _is_keyed_pair(value):
            all_keyed = False
        elif operation(f) == "cas" and not _has_two_items(value[1]):
            return False
        # `[nil nil]` is the input of a read on a versioned register.
        elif value[1] in (None, (None, None)) and operation(f) not in WRITE_OPS | {"acquire", "release"}:
            has_keyed_read = True
        elif type(value[0]) not in (int, str):
            all_keyed = False
    return has_keyed_read or (
        all_keyed and all(output is None or _is_keyed_pair(output) for (output,) in combinations(columns, "output"))
    )


def _with_keys(columns: Columns) -> Columns:
    """Move keys out of inputs and outputs. An operation without a key takes the key of its output."""

    def key(value: Value) -> Value:
        return key_of(value[0]) if _is_keyed_pair(value) else None

    keyed = recoded(columns, "key", key, "input")
    if not all(keyed.key):  # Some input has no key. Use its output's key, if that occurs in other inputs.
        keys = {value for (value,) in combinations(keyed, "key")}
        keyed = recoded(keyed, "key", lambda own, v: key(v) if own is None and key(v) in keys else own, "key", "output")

    # Strip the keys. An output is unwrapped only if it starts with the operation's own key.
    keyed = recoded(keyed, "output", lambda own, v: v[1] if _is_keyed_pair(v) and key(v) == own else v, "key", "output")
    return recoded(keyed, "input", lambda value: value[1] if _is_keyed_pair(value) else value)


def _with_versions(columns: Columns) -> tuple[Columns, bool]:
    """Strip the version from inputs of the form `[nil value]`. Return the columns, and whether outputs have versions.

    If they do, a read's output is `[version value]`, and an update's output is the version that it created.
    """
    if not columns.functions <= {"read", "write", "cas"} or not any(columns.input):
        return columns, False
    for f, value in combinations(columns, "f", "input"):
        # `[nil new]` alone is a cas from nil, not a versioned input.
        is_versioned = _has_two_items(value) and value[0] is None and (f != "cas" or _has_two_items(value[1]))
        if value is not None and not is_versioned:
            return columns, False
    outputs = [(f, value) for f, value in combinations(columns, "f", "output") if value is not None]
    if not all(_has_two_items(value) and isinstance(value[0], int | None) for _, value in outputs):
        return columns, False
    has_reads = any(f == "read" for f, _ in outputs)
    has_versions = has_reads and any(f != "read" and version is not None for f, (version, _) in outputs)

    def plain_output(f: str, output: Any) -> Any:
        if output is None or (has_versions and f == "read"):
            return output
        version, content = output
        return version if has_versions else content

    plain = recoded(columns, "output", plain_output, "f", "output")
    return recoded(plain, "input", lambda value: value and value[1]), has_versions


def _with_transactions(columns: Columns) -> Columns:
    """Rename an operation to `txn` if all its inputs are lists of transaction steps."""
    named = columns.functions - {"txn", "read", "write"}
    named -= {f for f, value in combinations(columns, "f", "input") if not _are_steps(value)} if named else set()
    return recoded(columns, "f", lambda f: "txn" if f in named else f) if named else columns


def _with_responses(columns: Columns, stated: Sequence[int], names: Mapping[str, str]) -> Columns:
    """Remove outputs that only echo the input, and convert transfer maps to triples."""
    kinds = {f: names.get(f) or operation(f) for f in columns.functions}
    echoing = {f for f, kind in kinds.items() if kind not in READ_OPS | {"txn", "exchange", "fetch-add", "echo"}}
    counter_updates = {f for f, kind in kinds.items() if kind in COUNTER_OPS | {"add"}}
    # `add 1 → 1` may be an echo or the new total. If any output differs from its input, all are real responses.
    unsure = counter_updates | {f for f in echoing if kinds[f] not in WRITE_OPS | REFUSABLE}
    if unsure:
        for f, argument, output in combinations(columns, "f", "input", "output"):
            if f in unsure and output not in (None, argument) and (f not in counter_updates or type(output) is int):
                echoing -= counter_updates if f in counter_updates else {f}

    result = _without_echoes(columns, stated, {f: kinds[f] == "cas" for f in echoing})
    return recoded(result, "input", _transfer) if "transfer" in kinds.values() else result


def _without_echoes(columns: Columns, stated: Sequence[int], is_cas: Mapping[str, bool]) -> Columns:
    """Replace each ok output that is null or repeats the input: with true for a cas, and otherwise with null.

    Only the operation names that are keys of `is_cas` are affected. Rows marked in `stated` keep their outputs.
    """
    output = columns.output[:]
    values = [*columns.values, True] if any(is_cas.values()) else columns.values
    for f in distinct(columns.f):
        if values[f] not in is_cas:
            continue
        rows = filter_rows(rows_with(columns.f, {f}), columns.outcome, {OUTCOMES.index("ok")})
        # Overwrite all outputs with true (the last value) or null, then restore those that were not echoes.
        scatter(output, rows, len(values) - 1 if is_cas[str(values[f])] else 0)
        differing = filter_rows(rows, compare_columns(columns.input, columns.output), {LESS, GREATER})
        # Different indices may have equal values.
        for row in compress(differing, take_rows(columns.output, differing)):
            if values[columns.output[row]] not in (None, values[columns.input[row]]):
                output[row] = columns.output[row]
    stated_rows = rows_with(array("B", stated), {True})
    scatter(output, stated_rows, take_rows(columns.output, stated_rows))
    return replace(columns, output=output, values=values)


def _transfer(value: Any) -> Any:
    """Source, target and amount, if the value is a map of these."""
    # A map is stored as (name, value) pairs, sorted by name.
    names = [_has_two_items(entry) and entry[0] for entry in value] if isinstance(value, tuple) else []
    return (value[1][1], value[2][1], value[0][1]) if names == ["amount", "from", "to"] else value


def _on_every_key(history: History) -> History:
    """Replace each keyless operation with a copy for every key, except for failures and reads of null."""
    keys = [key for key in history.by_key() if key is not None]
    keyless = [op for op in history.by_key()[None] if op.outcome != "fail" and (op.f, op.output) not in _NULL_READS]
    if len(keys) * len(keyless) > MAX_COPIED_OPERATIONS:
        why = f"{len(keyless)} operations have no key, and each would apply to all {len(keys)} keys"
        raise HistoryError(f"{why}: remove them, or record their keys")
    numbers = count(len(history))
    processes = count(1 + max(history.columns.process))
    # The copies are concurrent, so each needs its own process.
    copies = {op.index: [(next(numbers), next(processes), key) for key in keys] for op in keyless}

    events: list[Event] = []
    for event in history.events():
        if isinstance(event, NemesisEvent) or event.operation not in copies:
            events.append(event)
            continue
        for number, process, key in copies[event.operation]:
            copy = replace(event, operation=number, process=process)
            events.append(replace(copy, key=key) if isinstance(copy, Invocation) else copy)

    why = f"operations without a key apply to every key: {len(keyless)}, each copied {len(keys)} times"
    return History.from_events(events, (*history.warnings, why)) if keyless else history


def _is_keyed_pair(value: Value) -> TypeGuard[tuple[Value, Value]]:
    """Return whether the value can be `[key value]`."""
    return isinstance(value, tuple) and len(value) == 2 and value[0] is not None


def _is_keyed_triple(value: Value) -> bool:
    return isinstance(value, tuple) and len(value) == 3 and type(value[0]) in (int, str)


def _has_two_items(value: Value) -> TypeGuard[tuple[Value, Value]]:
    return isinstance(value, tuple) and len(value) == 2


def _are_steps(value: Value) -> bool:
    """Whether the value is a list of steps of a transaction, such as `[r key nil]`."""
    steps = value if isinstance(value, tuple) else ()
    return bool(steps) and all(type(s) is tuple and len(s) == 3 and s[0] in ("r", "w", "append") for s in steps)
