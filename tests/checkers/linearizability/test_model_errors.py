"""An error in the model, for one key, does not hide the violation on another key."""

import sys

import pytest

from splitbrain import Model, Validity, check


def counter_that(fails):
    def step(count, operation):
        if operation.key == "broken":
            fails()
        return ((count + 1, count + 1),)

    return Model("counter", frozenset({"next"}), 0, step)


def history(*keys_and_results):
    return [
        {"client": 0, "op": "next", "key": key, "in": None, "out": result, "call": 2 * index, "return": 2 * index + 1}
        for index, (key, result) in enumerate(keys_and_results)
    ]


@pytest.mark.parametrize("fails", [lambda: sys.exit(0), lambda: 1 / 0])
@pytest.mark.parametrize("order", [1, -1])
def test_the_violation_counts(fails, order):
    records = history(*[("wrong", 9), ("broken", 1)][::order])
    assert check(records, counter_that(fails)).validity is Validity.INVALID


def test_without_a_violation_the_error_propagates():
    with pytest.raises(ZeroDivisionError):
        check(history(("right", 1), ("broken", 1)), counter_that(lambda: 1 / 0))
