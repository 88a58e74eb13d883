"""The conventions by which Jepsen's tests write the values of their operations.

* `[key value]`, where a test has many keys (`jepsen.independent`). An operation without a key belongs to every key.
  A compare-and-set then has `[key [old new]]`, or `[key old new]`.
* `[version value]`, of a register whose database counts versions: see the model `versioned-register`.
* `[[:r key nil] [:w key value]]`, whatever the operation is called: the steps of a transaction.
* The value of an `ok` is the answer, or the input again where there is none. A compare-and-set that is `ok` has set.
"""

from array import array
from collections.abc import Mapping, Sequence
from itertools import compress, count
from typing import Any, Final, TypeGuard

from msgspec.structs import replace

from splitbrain.errors import HistoryError

from ...column_functions import GREATER, LESS, among, compared, distinct, rows_with, scatter, take_rows
from ...columns import OUTCOMES, Columns
from ...event import Event, Invocation, NemesisEvent
from ...history import History
from ...operation import Value
from ..parsers.forms import key_of
from ..rows.numbering import combinations, recoded
from ..vocabulary import COUNTER_OPS, READ_OPS, REFUSABLE, WRITE_OPS, operation
from .kafka_steps import are_kafka_steps

MOST: Final = 1_000_000
"""How many operations may be made of those without a key."""

_SILENT: Final = (("read", None), ("get", None))


def understood(said: History, stated: Sequence[int], has_keys: bool, names: Mapping[str, str] = {}) -> History:
    """The history that is meant by one whose inputs and outputs are still Jepsen's raw `:value`s.

    `stated` is true of each operation whose output was in a field of its own, and is taken as it is. `has_keys` says
    that keys were in a field of their own: then no value holds a key or a version. `names` has the usual names of
    operations. Raises `HistoryError`.
    """
    if are_kafka_steps(said.columns):
        return said
    is_flat = not has_keys and _has_flat_cas(said.columns)
    columns = _with_nested_cas(said.columns) if is_flat else said.columns
    are_keyed = is_flat or (not has_keys and _have_keys(columns))
    columns = _with_keys(columns) if are_keyed else columns
    columns, has_versions = (columns, False) if has_keys else _with_versions(columns)
    if not has_versions:
        columns = _with_answers(columns if has_keys else _with_transactions(columns), stated, names)
    history = said.with_columns(columns)
    return _on_every_key(history) if are_keyed and not all(columns.key) else history


def with_own_keys(said: History) -> History:
    """For a user's model, all values stay, unless each is `[key value]` and some operation has `[key nil]` only."""
    inputs = [*combinations(said.columns, "f", "input")]
    if not all(_is_pair(value) for _, value in inputs):
        return said
    without_input = said.columns.functions - {f for f, value in inputs if value[1] is not None}
    return said.with_columns(_with_keys(said.columns)) if without_input else said


def _has_flat_cas(said: Columns) -> bool:
    """Whether each compare-and-set has `[key old new]`, and all other operations `[key value]` or nothing."""
    comparing = {f for f in said.functions if operation(f) == "cas"}
    return bool(comparing) and all(
        _is_keyed_triple(value) if f in comparing else value is None or _is_pair(value)
        for f, value in combinations(said, "f", "input")
    )


def _with_nested_cas(said: Columns) -> Columns:
    """With `[key [old new]]` in place of `[key old new]`."""

    def nested(f: str, value: Any) -> Value:
        return (value[0], value[1:]) if operation(f) == "cas" and _is_keyed_triple(value) else value

    return recoded(recoded(said, "input", nested, "f", "input"), "output", nested, "f", "output")


def _have_keys(said: Columns) -> bool:
    """Whether values are pairs of key and value.

    Anybody may write pairs, and a compare-and-set has one anyway. Only where keys are in use do operations that take
    no input, such as reads, have one: `[key nil]`. Where there are none of these, all must look like keys and values.
    """
    simple, shown = True, False
    for f, value in combinations(said, "f", "input"):
        if not _is_pair(value):
            simple = False
        elif operation(f) == "cas" and not _is_couple(value[1]):
            return False
        elif value[1] in (None, (None, None)) and operation(f) not in WRITE_OPS | {"acquire", "release"}:
            shown = True
        elif type(value[0]) not in (int, str):
            simple = False
    return shown or (simple and all(answer is None or _is_pair(answer) for (answer,) in combinations(said, "output")))


def _with_keys(said: Columns) -> Columns:
    """With the keys taken out of inputs and answers. An operation without a key takes that of its answer."""

    def key(value: Value) -> Value:
        return key_of(value[0]) if _is_pair(value) else None

    keyed = recoded(said, "key", key, "input")
    if not all(keyed.key):
        keys = {each for (each,) in combinations(keyed, "key")}
        keyed = recoded(keyed, "key", lambda own, v: key(v) if own is None and key(v) in keys else own, "key", "output")
    keyed = recoded(keyed, "output", lambda own, v: v[1] if _is_pair(v) and key(v) == own else v, "key", "output")
    return recoded(keyed, "input", lambda value: value[1] if _is_pair(value) else value)


def _with_versions(said: Columns) -> tuple[Columns, bool]:
    """With values alone as inputs, if each comes with a version, which a client knows only once it is answered.

    True where answers tell versions: then a read has answered version and value, and others the version they made.
    """
    if not said.functions <= {"read", "write", "cas"} or not any(said.input):
        return said, False
    for f, value in combinations(said, "f", "input"):
        is_versioned = _is_couple(value) and value[0] is None and (f != "cas" or _is_couple(value[1]))  # or from nil
        if value is not None and not is_versioned:
            return said, False
    answers = [(f, value) for f, value in combinations(said, "f", "output") if value is not None]
    if not all(_is_couple(value) and isinstance(value[0], int | None) for _, value in answers):
        return said, False
    told = any(f == "read" for f, _ in answers) and any(f != "read" and value[0] is not None for f, value in answers)
    plain = recoded(said, "output", lambda f, v: v if told and f == "read" else v and v[not told], "f", "output")
    return recoded(plain, "input", lambda value: value and value[1]), told


def _with_transactions(said: Columns) -> Columns:
    """With the usual name for operations that are asked for nothing but steps of transactions."""
    named = said.functions - {"txn", "read", "write"}
    named -= {f for f, value in combinations(said, "f", "input") if not _are_steps(value)} if named else set()
    return recoded(said, "f", lambda f: "txn" if f in named else f) if named else said


def _with_answers(said: Columns, stated: Sequence[int], names: Mapping[str, str]) -> Columns:
    """With outputs that are answers, in place of inputs that were written again; and with transfers as triples."""
    kinds = {f: names.get(f) or operation(f) for f in said.functions}
    repeating = {f for f, kind in kinds.items() if kind not in READ_OPS | {"txn", "exchange", "fetch-add", "echo"}}
    sums = {f for f, kind in kinds.items() if kind in COUNTER_OPS | {"add"}}
    unsure = sums | {f for f in repeating if kinds[f] not in WRITE_OPS | REFUSABLE}
    if unsure:
        for f, given, answer in combinations(said, "f", "input", "output"):
            if f in unsure and answer not in (None, given) and (f not in sums or type(answer) is int):
                repeating -= sums if f in sums else {f}

    found = _without_echoes(said, stated, {f: kinds[f] == "cas" for f in repeating})
    return recoded(found, "input", _transfer) if "transfer" in kinds.values() else found


def _without_echoes(said: Columns, stated: Sequence[int], is_cas: Mapping[str, bool]) -> Columns:
    """For these operations, an output that is null or repeats the input becomes null, or true for a compare-and-set."""
    output = said.output[:]
    values = [*said.values, True] if any(is_cas.values()) else said.values
    for f in distinct(said.f):
        if values[f] not in is_cas:
            continue
        rows = among(rows_with(said.f, {f}), said.outcome, {OUTCOMES.index("ok")})
        scatter(output, rows, len(values) - 1 if is_cas[str(values[f])] else 0)
        differing = among(rows, compared(said.input, said.output), {LESS, GREATER})
        for row in compress(differing, take_rows(said.output, differing)):
            if values[said.output[row]] not in (None, values[said.input[row]]):
                output[row] = said.output[row]
    kept = rows_with(array("B", stated), {True})
    scatter(output, kept, take_rows(said.output, kept))
    return replace(said, output=output, values=values)


def _transfer(value: Any) -> Any:
    """Source, target and amount, if the value is a map of these."""
    names = [_is_couple(each) and each[0] for each in value] if isinstance(value, tuple) else []
    return (value[1][1], value[2][1], value[0][1]) if names == ["amount", "from", "to"] else value


def _on_every_key(history: History) -> History:
    """The history with one operation for every key in place of each one without a key that did or said something."""
    keys = [key for key in history.by_key() if key is not None]
    keyless = [op for op in history.by_key()[None] if op.outcome != "fail" and (op.f, op.output) not in _SILENT]
    if len(keys) * len(keyless) > MOST:
        why = f"{len(keyless)} operations have no key, and each would apply to all {len(keys)} keys"
        raise HistoryError(f"{why}: remove them, or record their keys")
    numbers, processes = count(len(history)), count(1 + max(history.columns.process))
    copies = {each.index: [(next(numbers), next(processes), key) for key in keys] for each in keyless}

    events: list[Event] = []
    for event in history.events():
        own = None if isinstance(event, NemesisEvent) else copies.get(event.operation)
        for number, process, key in own or ():
            copy = replace(event, operation=number, process=process)
            events.append(replace(copy, key=key) if isinstance(copy, Invocation) else copy)
        events += [event] if own is None else []
    why = f"operations without a key apply to every key: {len(keyless)}, each copied {len(keys)} times"
    return History.from_events(events, (*history.warnings, why)) if keyless else history


def _is_pair(value: Value) -> TypeGuard[tuple[Value, Value]]:
    """Whether it can be a key with its value."""
    return isinstance(value, tuple) and len(value) == 2 and value[0] is not None


def _is_keyed_triple(value: Value) -> bool:
    return isinstance(value, tuple) and len(value) == 3 and type(value[0]) in (int, str)


def _is_couple(value: Value) -> TypeGuard[tuple[Value, Value]]:
    return isinstance(value, tuple) and len(value) == 2


def _are_steps(value: Value) -> bool:
    """Whether the value is a list of steps of a transaction, such as `[r key nil]`."""
    steps = value if isinstance(value, tuple) else ()
    return bool(steps) and all(type(s) is tuple and len(s) == 3 and s[0] in ("r", "w", "append") for s in steps)
