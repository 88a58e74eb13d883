"""Registers with versions: old values are found out by their version, also where the value has come back."""

import pytest

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import by_name, infer
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.event import Completion, Event, Invocation
from splitbrain.histories.history import History
from splitbrain.histories.operation import Value

Step = tuple[str, Value, Value]
BACK: list[Step] = [("write", 1, 1), ("write", 2, 2), ("write", 1, 3)]


def history(steps: list[Step]) -> History:
    """The operations one after the other."""
    events: list[Event] = []
    for number, (f, given, answer) in enumerate(steps):
        events.append(Invocation(operation=number, process=0, f=f, input=given, time=2 * number))
        events.append(Completion(operation=number, process=0, outcome="ok", output=answer, time=2 * number + 1))
    return History.from_events(events)


@pytest.mark.parametrize(
    ("steps", "valid"),
    [
        ([*BACK, ("read", None, (3, 1))], True),
        ([*BACK, ("read", None, (1, 1))], False),
        ([*BACK, ("cas", (1, 5), 4), ("read", None, (4, 5))], True),
        ([*BACK, ("cas", (1, 5), 5)], False),
        ([*BACK, ("cas", (2, 5), 4)], False),
        ([*BACK, ("cas", (2, 5), False), ("read", None, (3, 1))], True),
        ([*BACK, ("cas", (1, 5), False)], False),
        ([("read", None, (0, None)), ("write", 1, None), ("read", None, (None, 1))], True),
        ([("write", 1, 1), ("read", None, (None, None))], False),
    ],
)
def test_versioned_register_verdicts(steps: list[Step], valid: bool) -> None:
    model = by_name("versioned-register")
    found = linearizable(model).check(history(steps), Budget()).validity
    assert found is (Validity.VALID if valid else Validity.INVALID)


def test_versioned_register_is_inferred_from_responses() -> None:
    assert infer(history([*BACK, ("read", None, (3, 1))])).name == "versioned-register"
    assert infer(history([("write", 1, None), ("read", None, 1)])).name == "register"
