"""Compares every engine of the kernel with the known verdict of a register history."""

from collections.abc import Sequence

from msgspec.structs import replace

from splitbrain.checkers import porcupine
from splitbrain.checkers.linearizability.engines import kernel
from splitbrain.checkers.linearizability.engines.columns import NEVER, NOWHERE, RegisterColumns
from splitbrain.checkers.linearizability.engines.search_result import STALL_CONFIGURATIONS, SearchMethod, SearchResult


def check(columns: RegisterColumns, answer: SearchResult, expected: bool) -> None:
    """The verdict is the expected one, and a linearization is one."""
    assert answer.valid is expected, (columns, answer)
    if expected:
        assert is_linearization(columns, answer.order), (columns, answer)
        assert kernel.is_linearization(columns, answer.order)


def is_linearization(columns: RegisterColumns, order: Sequence[int]) -> bool:
    """The definition, word by word."""
    call, return_ = columns.times.call, columns.times.return_
    state = columns.initial
    for operation in order:
        state = columns.step(state, operation)
        if state == NOWHERE:
            return False
    earliest = NEVER
    """The first return of those that come later."""
    for operation in reversed(order):
        if earliest < call[operation]:
            return False
        earliest = min(earliest, return_[operation])
    return sorted(order) == sorted({*order} | {i for i, end in enumerate(return_) if end != NEVER})


def check_kernel(columns: RegisterColumns, expected: bool) -> None:
    """Every engine of the kernel gives the expected verdict: searches both ways, segments, zones, tightening."""
    for way in (SearchMethod.DEPTH, SearchMethod.BREADTH):
        check(columns, kernel.search(columns, method=way), expected)
    for patience in (1, STALL_CONFIGURATIONS):
        check(columns, kernel.search(columns, stall_threshold=patience), expected)
    answer = kernel.zones(columns)
    if answer is not None:
        check(columns, answer, expected)
    smaller, kept = kernel.tightened(columns)
    answer = kernel.search(smaller)
    check(columns, replace(answer, order=[kept[number] for number in answer.order]), expected)


def by_porcupine(columns: RegisterColumns) -> bool:
    """The verdict of porcupine-py."""

    def step(state: int, operation: int, _output: object) -> tuple[bool, int]:
        following = columns.step(state, operation)
        return following != NOWHERE, following

    times = zip(columns.times.call, columns.times.return_, strict=True)
    operations = [
        porcupine.Operation(number, number, call, None, None if end == NEVER else end)
        for number, (call, end) in enumerate(times)
    ]
    return porcupine.check_operations(porcupine.Model(init=lambda: columns.initial, step=step), operations).name == "Ok"
