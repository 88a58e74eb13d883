"""The operations that the output of a check names."""

import pytest

from splitbrain import Operation
from splitbrain.reports.formatting.named_values import operations_by_mentioned_value

ORDERS = [Operation(process=0, f="order", key="shop", input=number, call=number, index=number) for number in range(30)]


@pytest.mark.parametrize(
    ("output", "values"),
    [
        ("order 3 is not paid | order 24 is not paid", ["3", "24"]),
        ("2 of 29 orders are not paid after 10 s: [17, 5].", ["17", "5"]),
        ("job mail-7 is lost (checks.py:12)", ["7"]),
        ("curl: (7) exit code 1 at 10:07 on 27 Dec 2030, version 1.2", []),
        ("the shop has 300 orders", []),
    ],
)
def test_values_are_found_and_other_numbers_are_not(output: str, values: list[str]) -> None:
    assert operations_by_mentioned_value(output, ORDERS) == {value: [ORDERS[int(value)]] for value in values}
