"""Clients increment one counter. No number may be returned twice or be skipped."""

import random
from collections.abc import Sequence

from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models.model import Anomaly, Model, State, Step, unnamed
from splitbrain.histories.operation import Operation

from ..definition.generators import Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload


def step(state: State, operation: Operation) -> tuple[Step, ...]:
    """Increment the counter, and output the new count."""
    assert isinstance(state, int)
    return ((state + 1, state + 1),)  # the only allowed (output, next state)


def anomaly(culprit: Operation, counterexample: Sequence[Operation], operations: Sequence[Operation]) -> Anomaly:
    """Report a lost update if two increments returned the same count."""
    duplicates = [op for op in operations if op is not culprit and op.outcome == "ok" and op.output == culprit.output]
    return (
        ("lost update", tuple(duplicates[:1]))
        if culprit.outcome == "ok" and duplicates
        else unnamed(culprit, counterexample, operations)
    )


COUNT = Model(name="count", functions=frozenset({"increment"}), initial=0, step=step, anomaly=anomaly)


def calls(test: Test, random: random.Random) -> Calls:
    """Increment a single counter repeatedly."""

    def increment() -> Request:
        return Request("increment", "count")

    return Calls(faults=Repeat(increment), probes=(increment,), final=(increment(),), write_to=lambda key: increment())


WORKLOAD = Workload(
    name="increment",
    summary="a counter that all clients increment",
    calls=calls,
    checkers=(linearizable(COUNT),),
)
