"""Splits a history in columns into its registers, without making `Operation` objects.

For a long history those would take longer than the check, and a valid verdict does not need them.
"""

import itertools
from array import array
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, Final

from msgspec import Struct

from splitbrain.histories.column_functions import distinct, grouped
from splitbrain.histories.columns import OUTCOMES, Columns
from splitbrain.histories.operation import Value

from ...models.model import Model
from ...models.registers import register
from ...models.values import SIMPLE, keys_of
from . import kernel
from .columns import CAS, DIFFERS, NOWHERE, READ, WRITE, RegisterColumns, Times
from .meter import NO_LIMITS, Limits, Meter

OK, FAIL = OUTCOMES.index("ok"), OUTCOMES.index("fail")

_KINDS: Final = {"read": READ, "write": WRITE, "cas": CAS}
_NONE: Final = 255
"""The code of an operation that registers do not have."""


class Register(Struct, frozen=True):
    """The operations on one key that matter, out of `operations` that there are on it; `rows` are theirs."""

    key: Value
    operations: int
    rows: Sequence[int]
    columns: RegisterColumns


class Registers(Struct, frozen=True):
    """The registers of all keys, one after another in the same columns, as native code makes and decides them.

    `operations`, `ends` (of rows) and `values` have a number for each key.
    """

    keys: Sequence[Value]
    operations: Sequence[int]
    ends: "array[int]"
    values: "array[int]"
    rows: "array[int]"
    columns: RegisterColumns

    def __len__(self) -> int:
        return len(self.keys)

    def __iter__(self) -> Iterator[Register]:
        return map(self.__getitem__, range(len(self)))

    def __getitem__(self, place: int) -> Register:
        own, of = slice(self.ends[place - 1] if place else 0, self.ends[place]), self.columns
        times = Times(of.times.call[own], of.times.return_[own])
        columns = RegisterColumns(times, of.kind[own], of.a[own], of.b[own], self.values[place], 0)
        return Register(self.keys[place], self.operations[place], self.rows[own], columns)


def is_register(model: Model) -> bool:
    """Whether the model is a register with one value for each key, under whatever name."""
    plain = register()
    return (model.access, model.is_read, model.partition) == (plain.access, plain.is_read, plain.partition)


def registers(model: Model, history: Columns, limits: Limits = NO_LIMITS) -> Registers | Sequence[Register]:
    """The registers in the history, by the order of first use of their keys; the columns as of `register_columns`.

    None if the model is no register, an operation is not as it must be, or there is no operation. Raises
    LimitReachedError.
    """
    if not is_register(model) or not history.functions <= model.functions:
        return ()
    values = Numbers(history, model.initial)
    return _native(history, values, limits) if kernel.NATIVE else _python(history, values, limits)


class Numbers:
    """What is known of the numbers in the columns: see registers.hpp."""

    def __init__(self, history: Columns, initial: Hashable) -> None:
        values, many = history.values, len(history.values)
        types = [*map(type, values)]
        kind, truth = bytearray([_NONE]) * many, bytearray([2]) * many
        for place in distinct(history.f):
            kind[place] = _KINDS.get(str(values[place]), _NONE)
        present = {*types}
        if bool in present:
            for place in _places(types, bool):
                truth[place] = bool(values[place])
        self.kind, self.truth = bytes(kind), bytes(truth)
        self.first, self.second = array("i", [NOWHERE]) * many, array("i", [NOWHERE]) * many
        if present <= SIMPLE and initial is None and len({*values}) == many:  # each has one number, and None the first
            self.same, self.count = grouped(array("i", [0]) * many, 1)[0], many  # 0, 1, 2, … without an object for each
            return
        listed: Sequence[Any] = values
        places = [place for place in _places(types, tuple) if len(listed[place]) == 2]
        forms = keys_of([initial, *values, *itertools.chain.from_iterable(map(listed.__getitem__, places))])
        numbers = array("i", map(dict[Hashable, int]().setdefault, forms, itertools.count()))
        self.same, self.count = numbers[1 : many + 1], len(numbers)
        for place, first, second in zip(places, numbers[many + 1 :: 2], numbers[many + 2 :: 2], strict=True):
            self.first[place], self.second[place] = first, second


def _places(types: Sequence[type], wanted: type) -> list[int]:
    return [place for place, each in enumerate(types) if each is wanted]


def _native(history: Columns, values: Numbers, limits: Limits) -> Registers | tuple[()]:
    found = kernel.registers(
        (history.f, history.key, history.input, history.output, history.call, history.return_, history.outcome),
        (values.kind, values.same, values.first, values.second, values.truth, values.count),
        limits,
    )
    return () if found is None else as_registers(history, found)


def as_registers(history: Columns, found: "Sequence[array[int]]") -> Registers:
    """The columns that `kernel.registers` has made of the history."""
    ends, counts, examples, sizes, rows, kind, a, b, call, return_ = found
    keys = [history.values[history.key[example]] for example in examples]
    return Registers(keys, sizes, ends, counts, rows, RegisterColumns(Times(call, return_), kind, a, b, 0, 0))


def _python(history: Columns, values: Numbers, limits: Limits) -> Sequence[Register]:
    meter = Meter(limits)
    by_key: dict[int, list[int]] = {}
    for row, key in enumerate(history.key):
        meter.tick()
        by_key.setdefault(values.same[key], []).append(row)
    registers: list[Register] = []
    for rows in by_key.values():
        accesses = list(_accesses(history, values, rows, meter))
        if None in accesses:
            return ()
        registers.append(_register(history, rows, [each for each in accesses if each is not None]))
    return registers


_Access = tuple[int, int, int, int]
"""Row, kind, and the numbers of the values found and left."""


def _accesses(history: Columns, values: Numbers, rows: Sequence[int], meter: Meter) -> Iterator[_Access | None]:
    """What the operations that matter do; None for one that is not as it must be."""
    for row in rows:
        meter.tick()
        does, outcome = values.kind[history.f[row]], history.outcome[row]
        given, answer = history.input[row], history.output[row]
        if does == CAS and (values.first[given] == NOWHERE or (outcome == OK and values.truth[answer] > 1)):
            yield None
        elif outcome == FAIL or (does == READ and outcome != OK):
            continue
        elif does == READ:
            yield row, READ, values.same[answer], NOWHERE
        elif does == WRITE:
            yield row, WRITE, NOWHERE, values.same[given]
        elif outcome == OK and not values.truth[answer]:
            yield row, DIFFERS, values.first[given], NOWHERE
        else:
            yield row, CAS, values.first[given], values.second[given]


def _register(history: Columns, rows: Sequence[int], accesses: Sequence[_Access]) -> Register:
    """The register, with its values numbered from the initial one on in the order in which they appear."""
    numbers = {NOWHERE: NOWHERE, 0: 0}
    for _, _, found, left in accesses:
        for value in (found, left):
            numbers.setdefault(value, len(numbers) - 1)
    own = array("i", [row for row, _, _, _ in accesses])
    times = Times(array("i", map(history.call.__getitem__, own)), array("i", map(history.return_.__getitem__, own)))
    columns = RegisterColumns(
        times,
        array("B", [does for _, does, _, _ in accesses]),
        array("i", [numbers[found] for _, _, found, _ in accesses]),
        array("i", [numbers[left] for _, _, _, left in accesses]),
        len(numbers) - 1,
        0,
    )
    return Register(history.values[history.key[rows[0]]], len(rows), own, columns)
