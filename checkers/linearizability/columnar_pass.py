"""A first look at each object in the columns of a history, before any `Operation` objects are created."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, cast

from msgspec import Struct

from splitbrain.errors import HistoryError
from splitbrain.histories.columns import Columns
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value
from splitbrain.support.garbage_collection import without_collector

from ..models.bytecode import CompiledStep
from ..models.model import Model, one_object
from ..models.step_kinds import kind_of
from ..models.values import same
from ..verdict import Evidence, Validity
from .engines import choose, kernel, objects
from .engines.columns import TooManyStatesError
from .engines.engine import EngineResult
from .engines.meter import LimitReachedError
from .engines.registers import Register, Registers, is_register, registers
from .key_verdict import KeyVerdict
from .remaining_budget import Deadline

if TYPE_CHECKING:
    from ..models.object_stores import Stored

FIRST_LOOK = 20_000
MORE = 4
"""Configurations searched for each object, and more for each of its operations, before any is searched further."""

LONG = 500
"""The number of operations from which other models than registers are judged in columns first."""

MORE_IN_COLUMNS = 50
"""Configurations for each operation in that search. They take about as long as to prepare an operation in Python."""

_SEARCHED = ("", "string", "set", "counter")
"""The specialists whose models a short search decides, as a rule. The orders of a queue are too many."""


class ColumnarResult(Struct):
    """The result of the first look: all `keys`, those that are `valid`, and the `invalid` registers with their columns.

    `refuted` are the invalid objects of other models. The remaining keys are undecided.
    """

    keys: list[Value] = []
    valid: dict[Value, KeyVerdict] = {}
    invalid: dict[Value, tuple[EngineResult, Register]] = {}
    refuted: dict[Value, EngineResult] = {}

    def is_all(self) -> bool:
        """Whether nothing is left to be decided."""
        return bool(self.keys) and len(self.valid) + len(self.invalid) == len(self.keys)

    def judgements(self, evidence: Mapping[Value, Evidence]) -> tuple[KeyVerdict, ...]:
        """What is known of each key, if that is all."""
        invalid = {
            key: KeyVerdict(key, of.operations, result, evidence.get(key)) for key, (result, of) in self.invalid.items()
        }
        return tuple([self.valid.get(key) or invalid[key] for key in self.keys])


def from_columns(model: Model, history: History, clock: Deadline) -> ColumnarResult:
    """Judge as many objects as a short look at the columns decides."""
    known = ColumnarResult()
    with without_collector(), suppress(LimitReachedError):  # The objects that are not reached stay undecided.
        if is_register(model) and history.is_whole:
            _judge_registers(model, history.columns, clock, known)
        elif _has_tags(model, history):
            _judge_tags(history.columns, clock, known)
        elif _suits(model, history):
            # The check of whole operations follows, which reports errors and has room for more states.
            with suppress(HistoryError, TooManyStatesError):
                _judge_objects(model, history.columns, clock, known)
    return known


def _judge_registers(model: Model, history: Columns, clock: Deadline, known: ColumnarResult) -> None:
    found = registers(model, history, clock.limits(FIRST_LOOK))
    results: Iterable[EngineResult]
    if isinstance(found, Registers):
        keys, sizes, results = found.keys, found.operations, _natively(found, clock)
    else:
        keys, sizes = [each.key for each in found], [each.operations for each in found]
        results = (choose.decide_columns(each, clock.limits(FIRST_LOOK + MORE * each.operations)) for each in found)
    known.keys.extend(keys)
    for place, (key, size, result) in enumerate(zip(keys, sizes, results, strict=False)):
        if result.validity is Validity.VALID:
            known.valid[key] = KeyVerdict(key, size, result)
        elif result.validity is Validity.INVALID:
            known.invalid[key] = result, found[place]


def _natively(found: Registers, clock: Deadline) -> Iterable[EngineResult]:
    """The result for each register, until the time is used up."""
    limits = clock.limits(2**62)
    most = [min(FIRST_LOOK + MORE * size, limits.configurations or 0) for size in found.operations]
    decisions = kernel.decide_registers(found.columns, found.rows, found.ends, found.values, most, limits)
    return (choose.result_of(each, "zones") for each in decisions)


def _has_tags(model: Model, history: History) -> bool:
    """Whether the model is an object store that is empty at first, and the columns hold all that it looks at."""
    is_store = (
        kind_of(model) == "objects" and not cast("Stored", model.initial).exists and model.partition is Model.partition
    )
    return is_store and kernel.NATIVE and history.is_whole and history.columns.functions <= model.functions


def _judge_tags(history: Columns, clock: Deadline, known: ColumnarResult) -> None:
    from .engines.tags import guessed

    if found := guessed(history, clock.limits(FIRST_LOOK)):
        registers, doubted = found
        known.keys.extend(registers.keys)
        for place, result in enumerate(_natively(registers, clock)):
            if result.validity is Validity.VALID and place not in doubted:
                key = registers.keys[place]
                known.valid[key] = KeyVerdict(key, registers.operations[place], result)


def _suits(model: Model, history: History) -> bool:
    """Whether the columns hold all that the model looks at, and the history is long enough to gain from them."""
    kind = kind_of(model)
    return (
        kernel.NATIVE
        and len(history) >= LONG
        and model.partition in (Model.partition, one_object)
        and (kind == "set" or (type(model.step) is CompiledStep and kind in _SEARCHED))
        and history.is_whole
        and {f for f, _ in history.counts} <= model.functions
    )


def _judge_objects(model: Model, history: Columns, clock: Deadline, known: ColumnarResult) -> None:
    found = objects.objects(model, history)
    known.keys.extend(found.keys)
    kind = kind_of(model)
    searched: Iterable[int] = range(len(found.keys))
    if kind == "string" and model.initial == "" and model.agrees is same:
        searched = _judge_strings(history, found, clock, known)
    for place in searched:
        key, size, rows = found.keys[place], found.operations[place], found.rows_of(place)
        limits = clock.limits(FIRST_LOOK + MORE_IN_COLUMNS * size)
        columns = None if clock.spent() else objects.columns_of(model, history, rows, limits)
        if columns is None:
            return
        result = choose.result_of(objects.decide(columns, rows, limits))
        if result.validity is Validity.VALID:
            known.valid[key] = KeyVerdict(key, size, result)
        elif result.validity is Validity.INVALID:
            known.refuted[key] = result
        else:
            return  # The other objects are likely to be as hard.


def _judge_strings(history: Columns, found: objects.Objects, clock: Deadline, known: ColumnarResult) -> list[int]:
    """Judge the strings whose texts are written once, and return the places of the others."""
    others = []
    for place, decision in enumerate(kernel.decide_strings(history, found.rows, found.ends, clock.limits(0))):
        if decision.valid:
            key = found.keys[place]
            known.valid[key] = KeyVerdict(key, found.operations[place], choose.result_of(decision, "strings"))
        elif decision.needs_search:
            others.append(place)
    return others
