"""One string per key: `put` replaces it, `append` extends it (and may return the result), and `get` returns it.

Imported histories may also store other types, delete keys, and read a missing key as null or "". See `_adapted`.

`step` returns the allowed (output, next state) pairs, and `program` is its equivalent for native code. The *culprit* is
the operation that made the history non-linearizable.
"""

from collections.abc import Iterable, Sequence, Set
from dataclasses import replace as with_other
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.column_functions import distinct, filter_rows, rows_with, scatter
from splitbrain.histories.columns import OUTCOMES
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from . import stale_or_lost
from .bytecode import CompiledStep, Elements, Instruction, Opcode, as_elements
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import functions, listed_inputs, listed_outputs, renamed, with_values
from .registers import NAMES, register
from .step_kinds import kind
from .store import store

MISSING_VALUES: Final = (None, "")
"""The default results that are allowed for a read of a missing key."""


def kv() -> Model:
    """A string store with `put`, `append` and `get`. Every key starts as the empty string."""
    return Model(
        name="kv",
        functions=frozenset({"put", "append", "get"}),
        initial="",
        step=COMPILED_STEP,
        is_read=lambda operation: operation.f == "get",
        is_reset=lambda operation: operation.f == "put",
        observes=observes,
        blind=blind,
        adapt=lambda model, history: _adapted(model, history, MISSING_VALUES),
        summary='one value, initially null or ""; append extends a string or a list',
        others=frozenset({"delete", "read", "write"}),
        anomaly=anomaly,
    )


def kv_holding(initial: Value = None) -> Model:
    """Return the model of a store of arbitrary values, in which a missing key reads as `initial`."""
    return with_other(kv(), adapt=lambda model, history: _adapted(model, history, (initial,)))


def _adapted(model: Model, history: History, missing_values: tuple[Value, ...]) -> Adapted:
    """Choose the simplest model for the history, in which a missing key reads as one of `missing_values`.

    The choices are a register if there are no appends, the string model if all values are strings, and `store`.
    """
    history = renamed(history, {other: own for own, other in NAMES.items()})
    # Only the types and the missing values matter. One more character tells those apart from all other strings.
    prefix_length = 1 + max(len(each) if isinstance(each, str) else 0 for each in missing_values)
    outputs = listed_outputs(history, "get", prefix_length)
    written = listed_inputs(history, {"put", "append"}, prefix_length)
    absent_values = [each for each in missing_values if each in outputs]
    appends = "append" in functions(history)
    if not appends and len(absent_values) <= 1:
        adapted = register(*(absent_values or missing_values[:1]))
        return Adapted(with_other(adapted, name=model.name), adapted.adapt(adapted, history).history)
    if (
        appends
        and "delete" not in functions(history)
        and ({*map(type, outputs)} - {type(None)}).union(map(type, written)) <= {str}
    ):
        strings = with_other(kv(), name=model.name)
        # The string model reads a missing key as "". Null can be converted to that only if "" has no other use.
        if None in absent_values and "" not in outputs + written:
            return Adapted(strings, _with_empty_strings(history))
        if None not in outputs and "" in missing_values:
            return Adapted(strings, history)
    lists = any(isinstance(output, tuple) for output in outputs)
    return Adapted(with_other(store(missing_values, lists=lists), name=model.name), history)


def _with_empty_strings(history: History) -> History:
    """The history in which a get returns "" instead of null."""
    if not history.is_whole:
        return with_values(history, lambda each: replace(each, output="") if _is_null_get(each) else each)
    # The same conversion without creating operations. Columns hold indexes into `values`, to which "" is added.
    columns = history.columns
    gets = rows_with(columns.f, {f for f in distinct(columns.f) if columns.values[f] == "get"})
    successful_gets = filter_rows(gets, columns.outcome, {OUTCOMES.index("ok")})
    nulls = {number for number, value in enumerate(columns.values) if value is None}
    output = columns.output[:]
    scatter(output, filter_rows(successful_gets, output, nulls), len(columns.values))
    return history.with_columns(replace(columns, output=output, values=[*columns.values, ""]))


def _is_null_get(operation: Operation) -> bool:
    return operation.f == "get" and operation.outcome == "ok" and operation.output is None


@kind("string")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Apply an operation to the string of one key."""
    assert isinstance(state, str)
    if operation.f == "get":
        return ((state, state),)
    if operation.f == "put":
        return ((ANY, text(operation)),)
    longer = state + text(operation)
    return (None, longer), (longer, longer)


def program(operation: Operation) -> Sequence[Instruction]:
    """Compile the operation. Cell 0 holds the string as a list of characters."""
    output_check = [Instruction(Opcode.IS, 0, as_elements(operation.output, str))] if operation.outcome == "ok" else []
    if operation.f == "get":
        return output_check
    if operation.f == "put":
        return [Instruction(Opcode.PUT, 0, Elements(text(operation)))]
    return [
        Instruction(Opcode.APPEND, 0, Elements(text(operation))),
        *(output_check if operation.output is not None else ()),
    ]


COMPILED_STEP: Final = CompiledStep(step, program, cells=lambda state: {0: as_elements(state, str)})


def text(operation: Operation) -> str:
    """Return the input of a put or append. Raise OperationError if it is not a string."""
    if isinstance(operation.input, str):
        return operation.input
    what = f"operation {operation.index}: the input of {operation.f} must be a string"
    raise OperationError(f"{what}, not {operation.input!r}", operation.index)


def observes(operation: Operation, mutator: Operation) -> bool:
    """An operation that returned a string observes each write whose input is a substring of it."""
    if mutator.f == "get" or operation.outcome != "ok" or operation.f == "put":
        return False
    return isinstance(operation.output, str) and text(mutator) in operation.output


def blind(operation: Operation) -> Operation | None:
    """Return a put of the string that the key held after the operation, or None if that is unknown."""
    if operation.f == "put":
        return operation
    if operation.outcome != "ok" or not isinstance(operation.output, str):
        return None
    return replace(operation, f="put", input=operation.output, output=None)


def anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Name the anomaly in the string that the culprit returned."""
    output = culprit.output
    if not isinstance(output, str):
        return unnamed(culprit, counterexample, operations)
    mutators = [operation for operation in operations if operation.f != "get"]
    written = [each for each in mutators if each.outcome != "fail"]
    if not _is_made_of(output, {text(each) for each in written}):
        refused = [each for each in mutators if each.outcome == "fail" and text(each) and text(each) in output]
        if refused and _is_made_of(output, {text(each) for each in mutators}):
            return "refused, yet visible", tuple(refused[:3])
        return "value nobody wrote", ()
    writers = {text(each): each for each in reversed(written)}
    twice = [each for each in written if each is writers[text(each)] and _appears_too_often(each, output, written)]
    if twice:
        return "duplicate append", tuple(twice[:1])
    # Look for a write that the result lacks, although it took effect earlier and no put can have replaced it.
    earlier = [operation for operation in counterexample if operation.precedes(culprit)]
    texts = {text(each) for each in written}
    for mutator in written:
        replaced = any(each.f == "put" and not each.precedes(mutator) for each in counterexample if each is not mutator)
        took_effect = mutator in earlier or any(observes(each, mutator) for each in earlier)
        if took_effect and not replaced and not _contains(output, text(mutator), texts):
            return _missing_write_anomaly(culprit, mutator, texts, operations), ()
    return unnamed(culprit, counterexample, operations)


def _missing_write_anomaly(
    culprit: Operation, write: Operation, texts: Set[str], operations: Sequence[Operation]
) -> str:
    """Classify a result that lacks the text of `write` as a stale read, a lost write, or either."""
    part = text(write)
    output = str(culprit.output)
    old = output.removesuffix(text(culprit)) if culprit.f == "append" else output
    readers = [operation for operation in operations if isinstance(operation.output, str)]
    puts = (each for each in operations if each.f == "put" and each.outcome != "fail" and each is not write)
    replacements = tuple(text(put) for put in puts if not put.precedes(write))

    def finds_new(reader: Operation) -> bool:
        return _contains(str(reader.output), part, texts)

    def appends_to_old(update: Operation) -> bool:
        return update.f == "append" and not finds_new(update) and not str(update.output).startswith(replacements)

    return stale_or_lost.name(
        culprit,
        readers,
        missed=[write, *(each for each in readers if each.precedes(culprit) and finds_new(each))],
        finds_new=finds_new,
        finds_old=lambda each: str(each.output).startswith(old),
        changes=appends_to_old,
    )


def _contains(whole: str, part: str, texts: Iterable[str]) -> bool:
    """Return whether `part` occurs in `whole` outside the occurrences of longer `texts`."""
    for longer in sorted((each for each in texts if part in each and each != part), key=len, reverse=True):
        whole = whole.replace(longer, "\0")
    return part in whole


def _is_made_of(whole: str, texts: Iterable[str]) -> bool:
    """Return whether `whole` is a concatenation of `texts`, with repetitions allowed."""
    parts = [part for part in texts if part]
    # The lengths of the prefixes that are such concatenations.
    ends = {0}
    for offset in range(len(whole)):
        if offset in ends:
            ends.update(offset + len(part) for part in parts if whole.startswith(part, offset))
    return len(whole) in ends


def _appears_too_often(mutator: Operation, output: str, written: Sequence[Operation]) -> bool:
    """Return whether a write's text occurs more often than it was written. Substrings of other writes are exempt."""
    part = text(mutator)
    if output.count(part) < 2:
        return False
    same = [each for each in written if text(each) == part]
    return bool(part) and output.count(part) > len(same) == sum(part in text(each) for each in written)
