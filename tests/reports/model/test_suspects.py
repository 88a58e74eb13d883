"""The operations that a report shows for a verdict without a counterexample."""

import pytest
from samples.handmade import build

from splitbrain import Validity, Verdict
from splitbrain.reports.model.suspects import named_operations

HISTORY = build([(0, "enqueue", 7, None, "ok", 0, 1), (1, "dequeue", None, None, "ok", 2, 3)])


def suspects(reason: str, **details: object) -> list[int]:
    (evidence,) = named_operations([Verdict("queue", Validity.INVALID, reason, details=details)], HISTORY)
    return [op.index for op in evidence.operations]


@pytest.mark.parametrize("anomaly", ["lost", "missing element"])
def test_a_lost_element_is_shown_with_the_empty_dequeue_regardless_of_wording(anomaly):
    assert suspects("", findings=[{"anomaly": anomaly, "value": 7, "operations": [0]}]) == [0, 1]


def test_a_verdict_without_findings_may_name_an_operation_in_its_reason():
    assert suspects("operation 0 is wrong") == [0]
