"""The fallback engine respects the budget's time limit and cancellation."""

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability.engines import choose
from splitbrain.checkers.linearizability.engines.meter import StopReason
from splitbrain.checkers.models import Model, register
from splitbrain.checkers.porcupine import StepTimeout
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.operation import Operation

WRITES = [
    Operation(index=i, process=i, f="write", input=i, outcome="ok", call=2 * i, return_=2 * i + 1) for i in range(5)
]


def test_porcupine_stops_at_the_step_after_a_cancellation() -> None:
    budget = Budget(seconds=None)
    inputs = []

    def step(state, operation):
        inputs.append(operation.input)
        budget.cancel()
        return ((None, operation.input),)

    result = choose.decide(Model("log", {"write"}, None, step), WRITES, budget, "porcupine")
    assert (result.validity, result.limit) == (Validity.UNKNOWN, StopReason.STOPPED)
    assert inputs == [0]


def test_porcupine_does_not_search_without_remaining_time() -> None:
    result = choose.decide(register(), WRITES, Budget(seconds=0), "porcupine")
    assert (result.validity, result.limit) == (Validity.UNKNOWN, StopReason.TIME)


def test_porcupine_distinguishes_its_timeout_from_other_limits() -> None:
    def step(state, operation):
        raise StepTimeout

    timed_out = choose.decide(Model("log", {"write"}, None, step), WRITES, Budget(seconds=None), "porcupine")
    assert timed_out.limit is StopReason.TIME
    exhausted = choose.decide(register(), WRITES, Budget(seconds=None, configurations=1), "porcupine")
    assert exhausted.limit is StopReason.CONFIGURATIONS
