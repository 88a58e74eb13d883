"""Validates and orders the operations that are passed to `History()`."""

from collections.abc import Iterable, Mapping, Sequence, Set
from operator import attrgetter
from typing import Any, Final

from msgspec.structs import replace

from splitbrain.errors import HistoryError

from .columns import NEVER, OUTCOMES
from .event import Completion, Invocation, NemesisEvent
from .formats.rows.time_order import in_time_order
from .operation import Operation
from .value import ATOMS, require_key, to_value


def validated_operations(items: Iterable[object]) -> tuple[tuple[Operation, ...], bool]:
    """Return the normalized operations in invocation order, and whether that order is coarse (see `History`).

    `call` and `return_` may be any numbers that order the events, such as timestamps. Operations merged from several
    histories have clashing positions, and are ordered by `invoked` and `completed` instead. Raises `HistoryError` for
    an item that is not a consistent operation.
    """
    operations: Any = tuple(items)
    if not _are_plain(operations):
        operations = tuple(map(_checked, operations))
    for operation in operations:
        if operation.return_ is not None and operation.return_ < operation.call:
            times = f"returns at {operation.return_}, before its call at {operation.call}"
            raise HistoryError(f"{_name(operation)} {times}")

    are_numbered = len({*map(attrgetter("index"), operations)}) == len(operations)
    if not are_numbered and len({*map(attrgetter("call"), operations)}) < len(operations):
        operations = tuple(map(_by_times, operations))  # They come from several histories.
    operations, coarse = (operations, False) if _have_positions(operations) else _with_positions(operations)
    operations = tuple(sorted(operations, key=attrgetter("call")))
    if not are_numbered:
        operations = tuple(replace(operation, index=index) for index, operation in enumerate(operations))
    return operations, coarse


def _are_plain(operations: Sequence[object]) -> bool:
    """Return whether no operation needs conversion. It checks column by column, which is faster for long histories."""
    if not {*map(type, operations)} <= {Operation}:
        return False
    ended = zip(map(attrgetter("outcome"), operations), map(type, map(attrgetter("return_"), operations)), strict=True)
    return {*ended} <= _ENDINGS and all(
        {*map(type, map(attrgetter(name), operations))} <= kinds for name, kinds in _PLAIN.items()
    )


_NONE: Final = type(None)
_ENDINGS: Final = frozenset((("ok", int), ("fail", int), ("fail", _NONE), ("info", _NONE)))
"""The valid combinations of an outcome and the type of `return_`."""
_PLAIN: Final[Mapping[str, Set[type]]] = {
    **dict.fromkeys(("index", "process", "call", "invoked"), frozenset((int,))),
    "completed": frozenset((int, _NONE)),
    "f": frozenset((str,)),
    "key": frozenset((int, str, _NONE)),
    **dict.fromkeys(("input", "output"), ATOMS),
    **dict.fromkeys(("node", "error"), frozenset((str, _NONE))),
}
"""The types that each field of an operation may have without being converted."""


def _checked(operation: object) -> Operation:
    """The operation with plain values in all its fields. Raises `HistoryError` if it holds anything else."""
    if not isinstance(operation, Operation):
        raise HistoryError(_wrong_type_message(operation))
    operation = _plain(operation)
    if operation.return_ is None and operation.outcome == "ok":
        raise HistoryError(f"{_name(operation)} is ok but has no return_: set it, or use the outcome info")
    if operation.return_ is not None and operation.outcome == "info":  # it may have taken effect later
        return replace(operation, return_=None)
    return operation


def _wrong_type_message(item: object) -> str:
    """Return the error message for an item that is not an `Operation`."""
    kind = type(item).__name__
    if isinstance(item, Invocation | Completion | NemesisEvent):
        return f"{kind} is an event, not an operation: use History.from_events(events)"
    if kind == "Operation":
        kind = f"{type(item).__module__}.{kind}"
    if isinstance(item, Mapping):
        return f"{kind} is not an operation: use History.from_records(records)"
    return f"{kind} is not an operation: a history is made of splitbrain.Operation objects"


def _plain(operation: Operation) -> Operation:
    """Convert the operation's fields to built-in types, such as NumPy integers to `int`, and validate them."""
    fields = {name: to_value(getattr(operation, name)) for name in Operation.__struct_fields__}
    for name, kind in _FIELD_TYPES.items():
        value: Any = fields[name]
        # pandas stores integer columns with gaps as floats.
        if kind is int and type(value) is float and value.is_integer():
            value = fields[name] = int(value)
        if type(value) is not kind and not (value is None and name in _OPTIONAL):
            raise HistoryError(f"{_name(operation)}: {name} is {value!r}: use {_TYPE_NAMES[kind]}")
    if fields["outcome"] not in OUTCOMES:
        raise HistoryError(f"{_name(operation)}: outcome is {fields['outcome']!r}: use ok, fail or info")
    require_key(fields["key"])
    return replace(operation, **fields)


_FIELD_TYPES: Final[Mapping[str, type]] = {
    **dict.fromkeys(("index", "process", "call", "return_", "invoked", "completed"), int),
    **dict.fromkeys(("f", "node", "error"), str),
}
_OPTIONAL: Final = frozenset(("return_", "completed", "node", "error"))
_TYPE_NAMES: Final = {int: "an integer", str: "a string"}


def _name(operation: Operation) -> str:
    return f"operation {operation.index}"


def _by_times(operation: Operation) -> Operation:
    """Use the operation's timestamps as its event positions."""
    if operation.return_ is not None and operation.completed is None:
        raise HistoryError("two operations have the same index and the same call: number the operations from 0")
    return replace(
        operation, call=operation.invoked, return_=None if operation.return_ is None else operation.completed
    )


def _have_positions(operations: Sequence[Operation]) -> bool:
    """Return whether all calls and returns have distinct positions in the valid range."""
    calls = [operation.call for operation in operations]
    returns = [operation.return_ for operation in operations if operation.return_ is not None]
    positions = {*calls, *returns}
    return (
        len(positions) == len(calls) + len(returns)
        and min(positions, default=0) >= 0
        and max(positions, default=0) < NEVER
    )


def _with_positions(operations: Sequence[Operation]) -> tuple[tuple[Operation, ...], bool]:
    """Replace `call` and `return_` with consecutive event positions. Also return whether the order is coarse."""
    order, coarse = in_time_order(*([*map(attrgetter(name), operations)] for name in ("process", "call", "return_")))
    # In `order`, `n` is the call of operation n, and `~n` is its return.
    calls = {event: position for position, event in enumerate(order) if event >= 0}
    returns = {~event: position for position, event in enumerate(order) if event < 0}
    # A coarse order breaks ties arbitrarily, so only the timestamps can still show which events were tied.
    if coarse and any((op.call, op.return_) != (op.invoked, op.completed) for op in operations):
        raise HistoryError(
            "several processes return and call again at one position: give each event a position of its own, "
            "or set `call` and `return_` to the times in `invoked` and `completed`"
        )
    placed = [replace(operations[index], call=call, return_=returns.get(index)) for index, call in calls.items()]
    return tuple(placed), coarse
