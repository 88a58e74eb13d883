"""When an element that no client received counts as lost."""

import pytest
from samples.sequences import in_sequence, op, result_of

from splitbrain.checkers.data_types.queues import total_queue

ONE_LEFT = [op("enqueue", 1), op("enqueue", 2), op("dequeue", None, 1)]
EMPTY_DRAIN = op("drain", None, ())


@pytest.mark.parametrize(
    ("rest", "expected"),
    [
        ([op("drain", outcome="info", process=1), EMPTY_DRAIN], "unknown"),
        ([op("drain", outcome="info", process=1), op("drain", None, (2,))], "valid"),
        ([op("dequeue", outcome="info", process=1), EMPTY_DRAIN], "caveat"),
        ([op("dequeue"), op("drain", None, (2,))], "valid"),
        ([op("dequeue"), op("drain", outcome="info")], "unknown"),
        ([op("dequeue"), op("dequeue", outcome="info")], "caveat"),
        ([op("enqueue", 3), op("dequeue"), op("enqueue", 4), op("dequeue", None, 2)], "unknown"),
        ([op("enqueue", 3), op("dequeue"), op("dequeue", None, 2), op("dequeue")], "invalid"),
        ([EMPTY_DRAIN, op("dequeue", outcome="info")], "invalid"),
        ([EMPTY_DRAIN, op("enqueue", 3), op("dequeue", None, 3)], "invalid"),
        ([op("enqueue", None), op("dequeue", None, None), op("drain", None, (2,))], "unknown"),
        ([op("enqueue", None), EMPTY_DRAIN], "invalid"),
    ],
)
def test_a_missing_element_needs_an_explanation(rest, expected):
    assert result_of(total_queue(), in_sequence(*ONE_LEFT, *rest)) == expected


def test_an_element_that_awaits_redelivery_is_not_lost():
    history = in_sequence(*ONE_LEFT, op("dequeue", outcome="fail"), op("dequeue"), op("enqueue", 3))
    assert result_of(total_queue(), history) == "invalid"
    assert result_of(total_queue(at_most_once=False), history) == "unknown"
