"""A string per key: `put` replaces it, `append` adds to it (and may answer the new string), `get` answers it.

A history from elsewhere may hold other values, delete keys, and read null or "" where nothing was put: see `adapt`.
"""

from collections.abc import Iterable, Sequence, Set
from dataclasses import replace as with_other
from typing import Final

from msgspec.structs import replace

from splitbrain.errors import OperationError
from splitbrain.histories.column_functions import among, distinct, rows_with, scatter
from splitbrain.histories.columns import OUTCOMES
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value

from . import stale_or_lost
from .bytecode import CompiledStep, Elements, Instruction, Opcode, listed
from .model import ANY, Adapted, Anomaly, Model, State, Step, unnamed
from .operation_names import functions, listed_answers, listed_inputs, renamed, with_values
from .registers import NAMES, register
from .step_kinds import kind
from .store import store

NOTHING: Final = (None, "")
"""What a key that nothing was put to may read as, if nobody says what."""


def kv() -> Model:
    """A string store with `put`, `append` and `get`. Every key starts as the empty string."""
    return Model(
        name="kv",
        functions=frozenset({"put", "append", "get"}),
        initial="",
        step=PROGRAMMED,
        is_read=lambda operation: operation.f == "get",
        is_reset=lambda operation: operation.f == "put",
        observes=observes,
        blind=blind,
        adapt=lambda model, history: _adapted(model, history, NOTHING),
        summary='one value, initially null or ""; append extends a string or a list',
        others=frozenset({"delete", "read", "write"}),
        anomaly=anomaly,
    )


def kv_holding(initial: Value = None) -> Model:
    """A store of any values, in which a key that nothing was put to reads as `initial`."""
    return with_other(kv(), adapt=lambda model, history: _adapted(model, history, (initial,)))


def _adapted(model: Model, history: History, nothing: tuple[Value, ...]) -> Adapted:
    """The simplest store for the history, in which a key that nothing was put to reads as one of `nothing`.

    A register where values are put whole, strings where texts are appended to texts, else a store of anything.
    """
    history = renamed(history, {other: own for own, other in NAMES.items()})
    found, given = listed_answers(history, "get"), listed_inputs(history, {"put", "append"})
    read = [each for each in nothing if each in found]
    appends = "append" in functions(history)
    if not appends and len(read) <= 1:
        adapted = register(*(read or nothing[:1]))
        return Adapted(with_other(adapted, name=model.name), adapted.adapt(adapted, history).history)
    if (
        appends
        and "delete" not in functions(history)
        and ({*map(type, found)} - {type(None)}).union(map(type, given)) <= {str}
    ):
        strings = with_other(kv(), name=model.name)
        if None in read and "" not in found + given:
            return Adapted(strings, _with_empty_strings(history))
        if None not in found and "" in nothing:
            return Adapted(strings, history)
    lists = any(isinstance(each, tuple) for each in found)
    return Adapted(with_other(store(nothing, lists=lists), name=model.name), history)


def _with_empty_strings(history: History) -> History:
    """The history in which a get returns "" instead of null."""
    if not history.is_whole:
        return with_values(history, lambda each: replace(each, output="") if _found_nothing(each) else each)
    columns = history.columns
    gets = rows_with(columns.f, {f for f in distinct(columns.f) if columns.values[f] == "get"})
    answered = among(gets, columns.outcome, {OUTCOMES.index("ok")})
    nulls = {number for number, value in enumerate(columns.values) if value is None}
    output = columns.output[:]
    scatter(output, among(answered, output, nulls), len(columns.values))
    return history.with_columns(replace(columns, output=output, values=[*columns.values, ""]))


def _found_nothing(operation: Operation) -> bool:
    return operation.f == "get" and operation.outcome == "ok" and operation.output is None


@kind("string")
def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """What the store does with the string of one key."""
    assert isinstance(state, str)
    if operation.f == "get":
        return ((state, state),)
    if operation.f == "put":
        return ((ANY, text(operation)),)
    longer = state + text(operation)
    return (None, longer), (longer, longer)


def program(operation: Operation) -> Sequence[Instruction]:
    """What the operation does to the string, a list of characters in the only cell."""
    found = [Instruction(Opcode.IS, 0, listed(operation.output, str))] if operation.outcome == "ok" else []
    if operation.f == "get":
        return found
    if operation.f == "put":
        return [Instruction(Opcode.PUT, 0, Elements(text(operation)))]
    return [Instruction(Opcode.APPEND, 0, Elements(text(operation))), *(found if operation.output is not None else ())]


PROGRAMMED: Final = CompiledStep(step, program, cells=lambda state: {0: listed(state, str)})


def text(operation: Operation) -> str:
    """The string that is put or appended. Raises OperationError if it is none."""
    if isinstance(operation.input, str):
        return operation.input
    what = f"operation {operation.index}: the input of {operation.f} must be a string"
    raise OperationError(f"{what}, not {operation.input!r}", operation.index)


def observes(operation: Operation, mutator: Operation) -> bool:
    """An operation that answered a string observes those whose text is part of it."""
    if mutator.f == "get" or operation.outcome != "ok" or operation.f == "put":
        return False
    return isinstance(operation.output, str) and text(mutator) in operation.output


def blind(operation: Operation) -> Operation | None:
    """A put of the string that was there when the operation had taken effect."""
    if operation.f == "put":
        return operation
    if operation.outcome != "ok" or not isinstance(operation.output, str):
        return None
    return replace(operation, f="put", input=operation.output, output=None)


def anomaly(culprit: Operation, kept: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """What is wrong with the string that the culprit found."""
    found = culprit.output
    if not isinstance(found, str):
        return unnamed(culprit, kept, operations)
    mutators = [each for each in operations if each.f != "get"]
    written = [each for each in mutators if each.outcome != "fail"]
    if not _is_made_of(found, {text(each) for each in written}):
        refused = [each for each in mutators if each.outcome == "fail" and text(each) and text(each) in found]
        if refused and _is_made_of(found, {text(each) for each in mutators}):
            return "refused, yet visible", tuple(refused[:3])
        return "value nobody wrote", ()
    writers = {text(each): each for each in reversed(written)}
    twice = [each for each in written if each is writers[text(each)] and _appears_too_often(each, found, written)]
    if twice:
        return "duplicate append", tuple(twice[:1])
    earlier = [each for each in kept if each.precedes(culprit)]
    texts = {text(each) for each in written}
    for mutator in written:
        replaced = any(each.f == "put" and not each.precedes(mutator) for each in kept if each is not mutator)
        there = mutator in earlier or any(observes(each, mutator) for each in earlier)
        if there and not replaced and not _holds(found, text(mutator), texts):
            return _without(culprit, text(mutator), texts, operations), ()
    return unnamed(culprit, kept, operations)


def _without(culprit: Operation, part: str, texts: Set[str], operations: Sequence[Operation]) -> str:
    """The name for the answer of the culprit, in which a text is missing."""
    found = str(culprit.output)
    old = found.removesuffix(text(culprit)) if culprit.f == "append" else found
    return stale_or_lost.name(
        culprit,
        [each for each in operations if isinstance(each.output, str)],
        finds_new=lambda each: _holds(str(each.output), part, texts),
        finds_old=lambda each: str(each.output).startswith(old),
        changes=lambda each: each.f == "append" and not _holds(str(each.output), part, texts),
    )


def _holds(whole: str, part: str, texts: Iterable[str]) -> bool:
    """Whether the text is in the string other than as a part of longer ones."""
    for longer in sorted((each for each in texts if part in each and each != part), key=len, reverse=True):
        whole = whole.replace(longer, "\0")
    return part in whole


def _is_made_of(whole: str, texts: Iterable[str]) -> bool:
    """Whether the string is some of the texts in a row, each as often as you like."""
    parts = [part for part in texts if part]
    ends = {0}
    for place in range(len(whole)):
        if place in ends:
            ends.update(place + len(part) for part in parts if whole.startswith(part, place))
    return len(whole) in ends


def _appears_too_often(mutator: Operation, found: str, written: Sequence[Operation]) -> bool:
    """Whether a text that is part of no other appears in the string more often than it was written."""
    part = text(mutator)
    if found.count(part) < 2:
        return False
    same = [each for each in written if text(each) == part]
    return bool(part) and found.count(part) > len(same) == sum(part in text(each) for each in written)
