"""What is said of sets, queues, counters and locks."""

import pytest
from samples.handmade import build

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import by_name
from splitbrain.histories.operation import Outcome, Value
from splitbrain.reports.counterexample.explain import explain

Step = tuple[str, Value, Value]


def violation_message(name: str, *steps: Step) -> str:
    """The sentence on operations one after another, each by its own process; "?" answered nothing."""
    rows = []
    for number, (f, given, output) in enumerate(steps):
        outcome: Outcome = "info" if output == "?" else "ok"
        rows.append((number, f, given, None if output == "?" else output, outcome, 2 * number, 2 * number + 1))
    history = build(rows)
    return explain(linearizable(by_name(name)).check(history, Budget()), history)[0]


@pytest.mark.parametrize(
    ("name", "steps", "sentence"),
    [
        (
            "set",
            [("add", 1, None), ("read", None, ())],
            "process 1 read x without 1 at 0.003 s (already added by process 0 at 0.001 s)",
        ),
        (
            "set",
            [("add", 1, None), ("read", None, (1, 2))],
            "process 1 found 2 in x at 0.003 s, which no operation in this history adds",
        ),
        (
            "queue",
            [("dequeue", None, 5)],
            "process 0 dequeued 5 from x at 0.001 s, which no operation in this history enqueues",
        ),
        (
            "queue",
            [("enqueue", 1, None), ("dequeue", None, 1), ("dequeue", None, 1)],
            "process 2 and process 1 both dequeued 1 from x (at 0.005 s, at 0.003 s), but it was enqueued only once",
        ),
        (
            "queue",
            [("enqueue", 1, None), ("enqueue", 2, None), ("dequeue", None, 2), ("dequeue", None, 1)],
            "process 2 dequeued 2 from x at 0.005 s (skipped 1: enqueued earlier, dequeued later)",
        ),
        (
            "queue",
            [("enqueue", 1, None), ("enqueue", 2, None), ("dequeue", None, 2)],
            "process 2 dequeued 2 from x at 0.005 s (skipped 1: enqueued earlier, never dequeued)",
        ),
        (
            "counter",
            [("inc", None, "?"), ("read", None, 1), ("read", None, 0)],
            "process 2 read x = 0 at 0.005 s, expected at least 1 (read by process 1 at 0.003 s)",
        ),
        (
            "mutex",
            [("acquire", None, None), ("acquire", None, None)],
            "process 1 acquired the lock at 0.003 s (still held: acquired by process 0 at 0.001 s)",
        ),
    ],
)
def test_one_sentence_describes_the_violation(name: str, steps: list[Step], sentence: str) -> None:
    assert violation_message(name, *steps) == sentence


def test_an_inaccurate_description_is_not_used() -> None:
    """A dequeue of unknown outcome may have taken what seems to have been overtaken."""
    steps = [
        ("enqueue", 1, None),
        ("enqueue", 2, None),
        ("dequeue", None, 2),
        ("dequeue", None, 1),
        ("dequeue", None, "?"),
    ]
    assert violation_message("queue", *steps).endswith("; expected 1")


def test_the_fallback_description_gives_the_expected_response() -> None:
    sentence = violation_message("cas-register", ("write", 1, None), ("cas", (1, 2), False), ("read", None, 1))
    assert "returned false" in sentence
    assert sentence.endswith("expected true")
