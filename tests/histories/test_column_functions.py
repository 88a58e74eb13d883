"""The native functions on columns agree with their definitions in plain Python."""

from array import array
from collections import Counter
from itertools import accumulate, combinations
from random import Random

import pytest

from splitbrain.histories import column_functions
from splitbrain.histories.column_functions import EQUAL, GREATER, LESS
from splitbrain.histories.columns import NEVER


def test_distinct_numbers_and_pairs() -> None:
    random = Random(1)
    for size in range(60):
        column = array("i", random.choices((0, 1, 7, 100_000), k=size))
        small = array("B", random.choices(range(3), k=size))
        assert column_functions.distinct(column) == set(column)
        expected = Counter(zip(column, small, strict=True))
        assert [*column_functions.count_pairs(column, small).items()] == [*expected.items()]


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
    assert column_functions.distinct_values(column, values, prefix_length) == expected


def test_processes_that_overlap() -> None:
    random = Random(2)
    found = set()
    for _ in range(300):
        process = array("q", random.choices((0, 1, 2**40), k=6))
        call = array("i", range(0, 12, 2))
        returns = array("i", [random.choice((at + 1, at + 1, at + 5, NEVER)) for at in call])
        overlaps = [b for a, b in combinations(range(6), 2) if process[a] == process[b] and returns[a] >= call[b]]
        row = column_functions.first_overlap(process, call, returns)
        assert row == min(overlaps, default=None)
        found.add(row)
    assert found == {None, 1, 2, 3, 4, 5}


def test_columns_of_unequal_length_are_refused() -> None:
    with pytest.raises(ValueError, match="not of one length"):
        column_functions.count_pairs(array("i", [1, 2]), array("B", [1]))


def test_a_row_out_of_range_is_refused() -> None:
    with pytest.raises(IndexError):
        column_functions.take_rows(array("i", [5]), array("i", [1]))


@pytest.mark.parametrize("size", [0, 1, 4, 400])
@pytest.mark.parametrize("type_code", ["i", "B"])
def test_selections_of_rows(type_code: str, size: int) -> None:
    random = Random(size)
    for _ in range(25):
        column = array(type_code, random.choices(range(90), k=size))
        numbers = {*random.sample(range(99), random.randrange(40))}
        rows = array("i", random.sample(range(size), random.randint(0, size)))
        assert [*column_functions.rows_with(column, numbers)] == [r for r in range(size) if column[r] in numbers]
        assert [*column_functions.filter_rows(rows, column, numbers)] == [r for r in rows if column[r] in numbers]


@pytest.mark.parametrize("size", [0, 1, 4, 400])
@pytest.mark.parametrize(("type_code", "limit"), [("B", 2**8), ("i", 2**31), ("q", 2**63)])
def test_taking_scattering_and_comparing_cells(type_code: str, limit: int, size: int) -> None:
    random = Random(size)
    choices = (0, 1, limit // 2, limit - 1, *(() if type_code == "B" else (-1, -limit)))
    for _ in range(10):
        left, right = (array(type_code, random.choices(choices, k=size)) for _ in range(2))
        signs = [LESS if a < b else EQUAL if a == b else GREATER for a, b in zip(left, right, strict=True)]
        assert [*column_functions.compare_columns(left, right)] == signs

        rows = array("i", random.sample(range(size), random.randint(0, size)))
        cells = column_functions.take_rows(right, rows)
        assert [*cells] == [right[row] for row in rows]
        for new, by_row in ((cells, dict(zip(rows, cells, strict=True))), (7, dict.fromkeys(rows, 7))):
            changed = left[:]
            column_functions.scatter(changed, rows, new)
            assert [*changed] == [by_row.get(row, left[row]) for row in range(size)]


@pytest.mark.parametrize("size", [0, 1, 4, 400])
def test_rows_are_sorted_stably_into_groups(size: int) -> None:
    column = array("i", Random(size).choices(range(90), k=size))
    rows, ends = column_functions.sort_into_groups(column, 92)
    assert [*rows] == sorted(range(size), key=column.__getitem__)
    assert [*ends] == [*accumulate(map(column.count, range(92)))]


def test_times_that_rise() -> None:
    random = Random(3)
    found = set()
    for size in random.choices((0, 1, 4, 400), k=100):
        call = array("i", range(0, 2 * size, 2))
        returns = array("i", [random.choice((at + 3, NEVER)) for at in call])
        invoked = array("q", [at + random.randrange(3) for at in call])
        completed = array("q", [0 if at == NEVER else at + random.randrange(3) for at in returns])
        times = [time for at, time in sorted(zip(call + returns, invoked + completed, strict=True)) if at != NEVER]
        do_rise = column_functions.times_rise(call, invoked, returns, completed)
        assert do_rise == (times == sorted(times))
        found.add(do_rise)
    assert found == {True, False}


@pytest.mark.parametrize("bits", [1, 8, 20, 63])
@pytest.mark.parametrize("size", [0, 1, 300])
def test_functions_of_times(bits: int, size: int) -> None:
    random = Random(bits)
    choices = [-(2**bits), 2**bits - 1, *(random.randrange(-(2**bits), 2**bits) for _ in range(50))]
    starts, ends = (array("q", random.choices(choices, k=size)) for _ in range(2))
    assert [*column_functions.rows_by_time(starts)] == sorted(range(size), key=starts.__getitem__)
    assert column_functions.time_range(starts) == (min(starts, default=0), max(starts, default=0))
    differences = [column_functions.clamped_time(end - start) for end, start in zip(ends, starts, strict=True)]
    assert [*column_functions.time_differences(ends, starts)] == differences
    assert [*column_functions.sorted_times(starts, ends)] == sorted(starts + ends)


@pytest.mark.parametrize("size", [0, 1, 5, 300])
def test_groups_and_outermost_rows_for_narrow_and_wide_columns(size: int) -> None:
    """The ranges decide whether native code combines the columns arithmetically, renumbers them or hashes them."""
    random = Random(size)
    for _ in range(40):
        ranges = random.choices((range(1), range(3), range(70, 99), range(0, 10**6, 9999)), k=random.randint(1, 6))
        columns = [
            array(random.choice("iB") if numbers[-1] < 256 else "i", random.choices(numbers, k=size))
            for numbers in ranges
        ]
        rows = [*zip(*columns, strict=True)]
        group_of = {row: group for group, row in enumerate(dict.fromkeys(rows))}
        groups, first_rows = column_functions.group_equal_rows(*columns)
        assert [*groups] == [group_of[row] for row in rows]
        assert [*first_rows] == [rows.index(row) for row in group_of]

        column, count = array("i", [*columns[0]]), random.choice((0, 2, 50))
        numbers = [*dict.fromkeys(column)][:count]
        outermost = {row for n in numbers for row in (column.index(n), size - 1 - column[::-1].index(n))}
        assert column_functions.outermost_rows(column, count) == outermost
    assert column_functions.outermost_rows(array("i", [7, 7, 3, 9, 7, 9]), 2) == {0, 2, 4}
