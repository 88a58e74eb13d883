"""The multi-register model treats null and the empty list as the same value."""

import pytest
from samples.handmade import Step, build

from splitbrain import Budget, Validity, Value, linearizable
from splitbrain.checkers.models.multi_register import multi_register


@pytest.mark.parametrize(("written", "read"), [(None, ()), ((), None)])
def test_a_write_with_an_unknown_outcome_explains_an_empty_read(written: Value, read: Value) -> None:
    steps: list[Step] = [
        (0, "txn", (("w", "x", 1),), (("w", "x", 1),), "ok", 0, 1),
        (1, "txn", (("w", "x", written),), None, "info", 2, 3),
        (2, "txn", (("r", "x", None),), (("r", "x", read),), "ok", 4, 5),
    ]
    checker = linearizable(multi_register())
    assert checker.check(build(steps), Budget()).validity is Validity.VALID
    assert checker.check(build(steps[::2]), Budget()).validity is Validity.INVALID
