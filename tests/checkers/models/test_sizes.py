"""Queues and stacks check `size` and `is-empty`. tests/conformance compares them with brute force."""

from collections import deque
from random import Random

import pytest

from splitbrain import Budget, check
from splitbrain.bench.checking.files.check_history import CheckOptions, check_history
from splitbrain.histories.dictionaries import from_records


def records(operations, overlap=0):
    return [
        {
            "client": index % 5,
            "op": f,
            "in": value,
            "out": result,
            "call": 10 * index,
            "return": 10 * index + 5 + overlap,
        }
        for index, (f, value, result) in enumerate(operations)
    ]


@pytest.mark.parametrize(
    ("insert", "remove", "size", "is_empty", "model"),
    [
        ("enqueue", "dequeue", "size", "isEmpty", None),
        ("add", "poll", "Count", "is_empty", None),
        ("RPUSH", "LPOP", "LLEN", "empty?", "unordered-queue"),
        ("put", "get", "qsize", "empty", "queue"),
        ("push", "pop", "len", "IsEmpty", "stack"),
        ("insert", "pop", "length", "isEmpty", "priority-queue"),
    ],
)
@pytest.mark.parametrize(
    ("length", "empty", "grade"), [(1, False, "valid"), (2, False, "invalid"), (1, True, "invalid")]
)
def test_the_usual_spellings_are_checked(insert, remove, size, is_empty, model, length, empty, grade):
    history = records([(insert, 5, None), (size, None, length), (is_empty, None, empty), (remove, None, 5)])
    assert check(history, model).grade == grade


@pytest.mark.parametrize(("length", "grade"), [(2, "valid"), (0, "invalid")])
@pytest.mark.parametrize("initial", [[7], {"q": [7]}])
def test_initial_elements_count(initial, length, grade):
    history = [each | {"key": "q"} for each in records([("enqueue", 5, None), ("size", None, length)])]
    assert check(history, "queue", initial=initial).grade == grade


@pytest.mark.slow
@pytest.mark.parametrize(("damaged", "grade"), [(None, "valid"), ("size", "invalid"), ("dequeue", "invalid")])
def test_a_long_queue_is_decided_without_trying_each_order_of_its_values(damaged, grade):
    random, queue, operations = Random(1), deque(), []
    for value in range(1, 300):
        queue.append(value)
        operations.append(("enqueue", value, None))
        operations.append(("dequeue", None, queue.popleft()) if random.random() < 0.7 else ("size", None, len(queue)))
    operations.append(("size", None, len(queue) + 9 * (damaged == "size")))
    operations.append(("dequeue", None, queue[9 * (damaged == "dequeue")]))
    results = check_history(
        from_records(records(operations, overlap=20)), CheckOptions(), Budget(configurations=100_000)
    )
    assert next(results).grade == grade
