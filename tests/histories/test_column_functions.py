"""Native passes over columns find what those in Python do."""

from array import array
from collections.abc import Callable
from functools import partial
from random import Random

import pytest

from splitbrain.histories import column_functions
from splitbrain.histories.columns import NEVER

native = pytest.mark.skipif(not column_functions.NATIVE, reason="there is no native code here")


def native_and_python_result(ask: Callable[[], object]) -> object:
    """What native code answers, which is also what Python does."""
    found = ask()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(column_functions, "NATIVE", False)
        assert ask() == found
    return found


@native
def test_native_and_python_counts_of_values_and_pairs_agree() -> None:
    choose = Random(1)
    for size in range(60):
        column = array("i", [choose.choice((0, 1, 7, 100_000)) for _ in range(size)])
        small = array("B", [choose.randrange(3) for _ in column])
        assert native_and_python_result(lambda column=column: column_functions.distinct(column)) == set(column)  # type: ignore[misc]
        found = native_and_python_result(
            lambda column=column, small=small: list(column_functions.count_pairs(column, small).items())
        )  # type: ignore[misc]
        assert sum(times for _, times in found) == size  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    ("prefix_length", "expected"),
    [
        (0, ["ab", None, "", "a", "\ud800é", "abc", 1, True, "ac", "\0"]),
        (1, ["ab", None, "", "\ud800é", 1, True, "\0"]),
        (2, ["ab", None, "", "a", "\ud800é", 1, True, "ac", "\0"]),
    ],
)
def test_distinct_values_keep_the_first_string_of_each_prefix(prefix_length: int, expected: list[object]) -> None:
    values = [None, "ab", "", "a", "\ud800é", "abc", 1, True, "ac", "\0", "unused"]
    column = array("i", [1, *range(10), 6, 0])
    assert native_and_python_result(lambda: column_functions.distinct_values(column, values, prefix_length)) == expected


@native
def test_processes_that_overlap() -> None:
    choose = Random(2)
    found = set()
    for _ in range(300):
        process = array("q", [choose.choice((0, 1, 2**40)) for _ in range(6)])
        call = array("i", range(0, 12, 2))
        returns = array("i", [choose.choice((at + 1, at + 1, at + 5, NEVER)) for at in call])
        found.add(native_and_python_result(lambda all=(process, call, returns): column_functions.first_overlap(*all)))  # type: ignore[misc]
    assert found == {None, 1, 2, 3, 4, 5}


@native
def test_columns_of_unequal_length_are_refused() -> None:
    with pytest.raises(ValueError, match="not of one length"):
        column_functions.count_pairs(array("i", [1, 2]), array("B", [1]))


def test_selections_of_rows_are_the_same_in_native_code_and_in_python(monkeypatch: pytest.MonkeyPatch) -> None:
    def results(seed: int) -> tuple[object, ...]:
        draw = Random(seed)
        size = draw.choice((0, 1, 4, 400))
        wide, small = array("i", draw.choices(range(90), k=size)), array("B", draw.choices(range(3), k=size))
        rows = column_functions.rows_with(wide, {*draw.sample(range(99), draw.randrange(40))})
        call = array("i", range(0, 2 * size, 2))
        end = array("i", [draw.choice((each + 3, 2**31 - 1)) for each in call])
        invoked, completed = (array("q", [each + draw.randrange(3) for each in column]) for column in (call, end))
        return (
            column_functions.group_equal_rows(small, wide),
            column_functions.rows_with(small, {1}),
            (rows, column_functions.take_rows(wide, rows), column_functions.take_rows(small, rows)),
            column_functions.sort_into_groups(wide, 92),
            column_functions.times_rise(call, invoked, end, completed),
        )

    with pytest.raises(IndexError):
        column_functions.take_rows(array("i", [5]), array("i", [1]))
    found = [*map(results, range(100))]
    monkeypatch.setattr(column_functions, "NATIVE", False)
    assert found == [*map(results, range(100))]


@pytest.mark.parametrize("bits", [1, 8, 20, 63])
@pytest.mark.parametrize("size", [0, 1, 300])
def test_native_and_python_functions_of_times_agree(bits: int, size: int) -> None:
    random = Random(bits)
    choices = [-(2**bits), 2**bits - 1, *(random.randrange(-(2**bits), 2**bits) for _ in range(50))]
    starts, ends = (array("q", random.choices(choices, k=size)) for _ in range(2))
    native_and_python_result(lambda: column_functions.rows_by_time(starts))
    native_and_python_result(lambda: column_functions.time_range(starts))
    native_and_python_result(lambda: column_functions.time_differences(ends, starts))
    assert column_functions.sorted_times(starts, ends).tolist() == sorted(starts + ends)


@native
@pytest.mark.parametrize("size", [0, 1, 5, 300])
def test_groups_and_outermost_rows_for_narrow_and_wide_columns(size: int) -> None:
    """The ranges decide whether native code combines the columns arithmetically, renumbers them or hashes them."""
    random = Random(size)
    for _ in range(40):
        ranges = random.choices((range(1), range(3), range(70, 99), range(0, 10**6, 9999)), k=random.randint(1, 6))
        columns = [array("i", random.choices(numbers, k=size)) for numbers in ranges]
        native_and_python_result(partial(column_functions.group_equal_rows, *columns))
        native_and_python_result(partial(column_functions.outermost_rows, columns[0], random.choice((0, 2, 50))))
    assert column_functions.outermost_rows(array("i", [7, 7, 3, 9, 7, 9]), 2) == {0, 2, 4}
