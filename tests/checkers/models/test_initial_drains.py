"""A drain takes the initial elements of a queue too."""

import pytest

from splitbrain import check


def record(client, f, key, argument, response, start, end):
    return {"client": client, "op": f, "key": key, "input": argument, "output": response, "start": start, "end": end}


@pytest.mark.parametrize("initial", [[1, 2], {"a": [1, 2]}])
@pytest.mark.parametrize(("drained", "grade"), [([1, 2, 3], "valid"), ([2, 1, 3], "invalid"), ([1, 3], "invalid")])
def test_a_drain_that_overlaps_an_enqueue(initial, drained, grade):
    history = [record(0, "drain", "a", None, drained, 0, 9), record(1, "enqueue", "a", 3, None, 2, 3)]
    assert check(history, "queue", initial=initial).grade == grade


@pytest.mark.parametrize("initial", [[1, 2], {"a": [1, 2]}])
@pytest.mark.parametrize(("drained_key", "grade"), [("a", "valid"), ("b", "invalid")])
def test_a_drain_without_a_response_may_empty_its_own_queue(initial, drained_key, grade):
    history = [
        record(0, "drain", drained_key, None, None, 0, None),
        record(1, "enqueue", "a", 3, None, 2, 3),
        record(1, "dequeue", "a", None, 3, 4, 5),
    ]
    assert check(history, "queue", initial=initial).grade == grade
