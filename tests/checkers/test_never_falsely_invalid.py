"""Correct systems that are not atomic are never invalid: causally ordered replicas, and drifting clocks.

tests/conformance covers atomic stores.
"""

import random

import pytest
from samples.handmade import Step, build

from splitbrain.checkers.checker import Budget, Checker
from splitbrain.checkers.consistency.causal import causal, causal_per_key
from splitbrain.checkers.data_types.clocks import clock_bounds, clocks_together
from splitbrain.checkers.streams.causal_order import causal_order
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.operation import Outcome, Value

SEEDS = 150


def never_invalid(checker: Checker, steps: list[Step]) -> None:
    verdict = checker.check(build(steps), Budget())
    assert verdict.validity is not Validity.INVALID, (verdict.reason, verdict.evidence)


class Replicas:
    """Three servers that deliver each other's messages in causal order, whenever they like."""

    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.delivered: list[list[tuple[int, Value, Value]]] = [[], [], []]  # number, key, value
        self.sent: list[tuple[frozenset[int], tuple[int, Value, Value]]] = []

    def send(self, server: int, key: Value, value: Value) -> None:
        known = frozenset(number for number, _, _ in self.delivered[server])
        message = (len(self.sent), key, value)
        self.sent.append((known, message))
        self.delivered[server].append(message)

    def deliver(self) -> None:
        server = self.rng.randrange(3)
        known = {number for number, _, _ in self.delivered[server]}
        ready = [message for needs, message in self.sent if message[0] not in known and needs <= known]
        if ready:
            self.delivered[server].append(self.rng.choice(ready))

    def read(self, server: int, key: Value) -> Value:
        """The value of the write with the greatest number: an order that causality is part of."""
        found = [message for message in self.delivered[server] if message[1] == key]
        return max(found)[2] if found else None


@pytest.mark.parametrize("seed", range(SEEDS))
def test_causally_ordered_replicas_are_never_invalid(seed: int) -> None:
    rng = random.Random(seed)
    for broadcast in (False, True):
        replicas, steps, names = Replicas(rng), list[Step](), [0, 1, 2]
        for time in range(0, 80, 2):
            server = rng.randrange(3)
            outcome: Outcome = rng.choice(("ok", "ok", "ok", "ok", "info", "fail"))
            if rng.random() < 0.5:
                if outcome == "ok" or (outcome == "info" and rng.random() < 0.5):
                    replicas.send(server, "x", time)
                steps.append((names[server], "add" if broadcast else "write", time, None, outcome, time, time + 1))
                if outcome == "info":
                    names[server] += 3
            else:
                everything: Value = tuple(value for _, _, value in replicas.delivered[server])
                found = everything if broadcast else replicas.read(server, "x")
                steps.append((names[server], "read", None, found, "ok", time, time + 1))
            for _ in range(rng.randint(0, 3)):
                replicas.deliver()
        for checker in (causal_order,) if broadcast else (causal, causal_per_key):
            never_invalid(checker, steps)


@pytest.mark.parametrize("seed", range(SEEDS))
def test_clocks_within_their_error_bounds_are_never_invalid(seed: int) -> None:
    """Clocks that are wrong by some amount and drift by up to one percent, and know it."""
    rng = random.Random(seed)
    ms = 1_000_000
    offsets = [rng.randint(-20, 20) * ms for _ in range(3)]
    rates = [rng.uniform(-0.01, 0.01) for _ in range(3)]
    steps: list[Step] = []
    for time in range(0, 60, 3):
        clock, stop = rng.randrange(3), time + rng.randint(1, 2)
        read = rng.randint(time * ms, stop * ms)
        shown = read + offsets[clock] + round(read * rates[clock])
        steps.append((clock, "time", None, (shown, 20 * ms + read // 100 + 1, 1), "ok", time, stop))
    never_invalid(clock_bounds, steps)
    never_invalid(clocks_together, steps)


def test_a_broadcast_that_was_refused_causes_nothing() -> None:
    steps: list[Step] = [
        (0, "add", 1, None, "fail", 0, 1),
        (0, "add", 2, None, "ok", 2, 3),
        (1, "read", None, (2,), "ok", 4, 5),
    ]
    assert causal_order.check(build(steps), Budget()).validity is Validity.VALID


def test_a_duplicate_broadcast_has_unknown_dependencies() -> None:
    steps: list[Step] = [
        (0, "add", 5, None, "ok", 0, 1),
        (1, "add", 1, None, "ok", 2, 3),
        (1, "add", 5, None, "ok", 4, 5),
        (2, "read", None, (5, 1), "ok", 6, 7),
    ]
    assert causal_order.check(build(steps), Budget()).validity is Validity.VALID
