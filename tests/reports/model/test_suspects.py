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


@pytest.mark.parametrize(("outcome", "start"), [("fail", 4), ("ok", 10)])
def test_a_failed_or_later_write_does_not_explain_a_read(outcome, start):
    history = build(
        [
            (0, "write", 1, None, "ok", 0, 1),
            (0, "write", 2, None, "ok", 2, 3),
            (0, "write", 1, None, outcome, start, start + 1),
            (1, "read", None, 1, "ok", 6, 7),
            (2, "read", None, 2, "ok", 8, 9),
        ]
    )
    findings = [{"operations": [op.index for op in history.operations if op.f == "read"]}]
    (evidence,) = named_operations([Verdict("reads", Validity.INVALID, "", details={"findings": findings})], history)
    assert [op.invoked for op in evidence.operations] == [0, 2_000_000, 6_000_000]
