"""Bundled models as programs in native code, against their own steps."""

from array import array
from collections.abc import Callable
from dataclasses import replace

import msgspec
import pytest
from oracles.programmed import KINDS, disagreement, histories
from oracles.small_objects import is_linearizable
from samples import busy_clients

from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.cells import CellColumns, cell_columns
from splitbrain.checkers.linearizability.engines.columns import TableColumns
from splitbrain.checkers.linearizability.engines.search_result import SearchMethod
from splitbrain.checkers.linearizability.prepare import relevant
from splitbrain.checkers.models import by_name, counter
from splitbrain.checkers.models.model import ANY, State, Step
from splitbrain.histories.operation import Operation


@pytest.mark.slow_except("counter")
@pytest.mark.parametrize("name", KINDS)
def test_bytecode_agrees_with_step_functions(name: str) -> None:
    model = KINDS[name].model
    seen = {True: 0, False: 0}
    said = 0
    for number, operations in enumerate(histories(name, 1_000)):
        valid, mistake = disagreement(model, operations)
        assert not mistake, (operations, mistake)
        assert number % 10 or valid is is_linearizable(model, operations)
        seen[valid] += 1
        said += cell_columns(model, relevant(model, operations)) is not None
    assert min(seen.values()) > 130
    assert said > 750


@pytest.mark.slow
@pytest.mark.sample
def test_segment_search_agrees_with_full_search() -> None:
    """From any state: of what came before, nothing is known."""
    found = 0
    for name, kind in KINDS.items():
        for operations in histories(name, 150, most=40):
            columns = cell_columns(kind.model, relevant(kind.model, operations))
            if columns is not None:
                answer = kernel.search(columns, stall_threshold=1)
                assert answer.valid is kernel.search(columns, method=SearchMethod.BREADTH).valid, operations
                found += answer.method is SearchMethod.SEGMENT and answer.since != 0
    assert found > 40


def spread(columns: CellColumns, gap: int) -> CellColumns:
    """Put unused cells between the used ones, so that native code stores each row as a tree."""
    instructions = columns.instructions[:]
    for index in range(1, len(instructions), 2):  # The second and fourth number of an instruction are cells.
        instructions[index] *= gap
    row = array("q", [0]) * (gap * len(columns.row))
    row[::gap] = columns.row
    return msgspec.structs.replace(columns, instructions=instructions, row=row)


@pytest.mark.slow_except("mutable set")
@pytest.mark.parametrize("name", KINDS)
def test_wide_rows_are_searched_like_narrow_ones(name: str) -> None:
    model = KINDS[name].model
    compiled = (cell_columns(model, relevant(model, operations)) for operations in histories(name, 100, most=30))
    for columns in filter(None, compiled):
        expected = kernel.search(columns, stall_threshold=1)
        for gap in 5, 33, 700:
            result = kernel.search(spread(columns, gap), stall_threshold=1)
            assert (result.valid, result.configurations) == (expected.valid, expected.configurations)


def test_overriding_step_discards_the_bytecode() -> None:
    """Nor has one that compares answers otherwise."""

    def twice(state: State, operation: Operation) -> tuple[Step, ...]:
        assert isinstance(state, int)
        return ((state, state),) if operation.f == "read" else ((ANY, state + 2),)

    operation = Operation(index=0, process=0, f="inc", outcome="ok", call=0, return_=1, invoked=0)
    assert isinstance(kernel.columns_of(counter(), [operation]), CellColumns)
    assert isinstance(kernel.columns_of(replace(counter(), step=twice), [operation]), TableColumns)
    assert isinstance(kernel.columns_of(replace(counter(), agrees=lambda _a, _b: True), [operation]), TableColumns)


@pytest.mark.parametrize("amount", [2**61, -(2**70), 2**60])
def test_overflowing_sums_fall_back_to_python(amount: int) -> None:
    adds = [
        Operation(index=number, process=number, f="add", input=amount, outcome="ok", call=number, return_=9, invoked=0)
        for number in range(3)
    ]
    read = Operation(index=3, process=9, f="read", output=3 * amount, outcome="ok", call=10, return_=11, invoked=0)
    assert cell_columns(counter(), [*adds, read]) is None
    assert kernel.search(kernel.columns_of(counter(), [*adds, read])).valid


def with_cell(columns: CellColumns, name: str, place: int, number: int) -> CellColumns:
    """The columns with one number exchanged."""
    numbers = getattr(columns, name)[:]
    numbers[place] = number
    return msgspec.structs.replace(columns, **{name: numbers})


@pytest.mark.parametrize(
    "spoil",
    [
        lambda good: with_cell(good, "code", 0, 7),
        lambda good: with_cell(good, "ends", 0, 99),
        lambda good: with_cell(good, "ends", 0, -1),
        lambda good: with_cell(good, "instructions", 0, 14),
        lambda good: with_cell(good, "instructions", 1, 1),
        lambda good: with_cell(good, "instructions", 2, -(2**62) - 9),
        lambda good: with_cell(good, "instructions", 2, 5),
        lambda good: with_cell(good, "list_ends", 1, 99),
    ],
)
def test_invalid_programs_are_rejected(spoil: Callable[[CellColumns], CellColumns]) -> None:
    operation = Operation(index=0, process=0, f="append", input="ab", outcome="ok", call=0, return_=1, invoked=0)
    good = cell_columns(by_name("kv"), [operation])
    assert good is not None
    assert kernel.search(good).valid
    with pytest.raises(ValueError, match="not as it should be"):
        kernel.search(spoil(good))


@pytest.mark.parametrize("name", ["kv", "bank", "transactions"])
def test_invalid_histories_cost_less_than_twice_as_much_as_valid_ones(name: str) -> None:
    """Of a thousand operations with one wrong answer near the end."""
    kind = next(each for each in busy_clients.KINDS if each.name == name)
    good = busy_clients.linearizable_operations(kind, 1_000)
    looked_at = {}
    for operations in (good, busy_clients.with_wrong_response(kind, good)):
        answer = kernel.search(kernel.columns_of(kind.model, relevant(kind.model, operations)))
        looked_at[answer.valid] = answer.configurations
    assert looked_at[False] < 2 * looked_at[True]
