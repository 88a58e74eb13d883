"""The multi-register model treats null and the empty list as the same value."""

from dataclasses import replace

import pytest
from samples.handmade import Step, build
from samples.valid_histories import sequential_history

from splitbrain import Budget, Operation, Validity, Value, linearizable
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


@pytest.mark.slow
def test_a_counterexample_does_not_compare_all_pairs_of_transactions() -> None:
    model, comparisons = multi_register(), []

    def observes(operation: Operation, mutator: Operation) -> bool:
        comparisons.append(operation)
        return model.observes(operation, mutator)

    count = 400
    requests = [(("r", "x", None), ("w", "x", number)) for number in range(1, count)]
    responses = [(("r", "x", write[2] - 1 or None), write) for _, write in requests]
    stale = (("r", "x", None),)
    pairs = [*zip(requests, responses, strict=True), (stale, stale)]
    history = sequential_history([("txn", *pair) for pair in pairs])
    verdict = linearizable(replace(model, observes=observes)).check(history, Budget())
    assert verdict.evidence
    assert len(comparisons) < 20 * count
