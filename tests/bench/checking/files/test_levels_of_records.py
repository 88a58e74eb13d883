"""A file of records is checked at the requested level if it has what that level needs."""

import json

import pytest

from splitbrain import Budget, check

GROUPED_BY_SESSION = [
    {"session": 0, "status": "committed", "ops": [["r", 1, 7]]},
    {"session": 1, "status": "committed", "ops": [["w", 1, 7]]},
]
SINGLE_OPERATIONS = [{"thread": 0, "op": "read", "value": 7}, {"thread": 1, "op": "write", "value": 7}]


@pytest.mark.parametrize("direction", [1, -1])
@pytest.mark.parametrize(
    ("records", "level", "grade"),
    [
        (GROUPED_BY_SESSION, "serializable", "valid"),
        (GROUPED_BY_SESSION, "strong-session-serializable", "valid"),
        (GROUPED_BY_SESSION, "strict-serializable", "unknown"),
        (SINGLE_OPERATIONS, "sequential", "valid"),
        (SINGLE_OPERATIONS, "linearizable", "unknown"),
    ],
)
def test_line_order_does_not_replace_missing_times(records, level, grade, direction, tmp_path):
    path = tmp_path / "history.jsonl"
    path.write_text("\n".join(map(json.dumps, records[::direction])))
    assert check(path, level=level).grade == grade


def test_a_linearizable_queue_is_sequential_without_a_search_of_all_orders():
    steps = [{"op": "enqueue", "in": value} for value in range(50)]
    steps += [{"op": "dequeue", "out": value} for value in range(50)]
    records = [step | {"client": time % 7, "call": 2 * time, "return": 2 * time + 1} for time, step in enumerate(steps)]
    assert check(records, "queue", Budget(configurations=10), level="sequential").grade == "valid"
