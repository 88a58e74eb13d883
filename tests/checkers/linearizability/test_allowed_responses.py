"""The answers that a wrong read should have given are exactly those with which the checker accepts the history."""

import json
import random

import pytest
from samples.handmade import Step, build

from splitbrain import check


def test_allowed_responses_are_exactly_the_valid_ones(share: float) -> None:
    draw = random.Random(1)
    for _ in range(round(300 * share)):
        steps: list[Step] = []
        for process, start in enumerate(sorted(draw.sample(range(40), 5))):
            end = None if draw.random() < 0.2 else start + draw.randint(1, 15)
            steps.append((process, "write", process, None, "info" if end is None else "ok", start, end))
        begun = draw.randint(40, 50)
        verdicts = {
            answer: check(build([*steps, (9, "read", None, answer, "ok", begun, 60)]), "register")
            for answer in (None, *range(6))
        }
        right = {json.dumps(answer) for answer, verdict in verdicts.items() if verdict.validity == "valid"}
        assert {frozenset(each.answers) for one in verdicts.values() for each in one.evidence} == {frozenset(right)}


@pytest.mark.slow
def test_each_client_keeps_its_order_at_equal_time_stamps(share: float) -> None:
    draw = random.Random(2)
    for _ in range(round(100 * share)):
        writes = [
            {"client": client, "op": "write", "in": 10 * client + time, "out": None, "call": time, "return": time + 1}
            for client in (1, 2)
            for time in range(draw.randint(2, 3))
        ]
        read = {"client": 3, "op": "read", "in": None, "call": draw.randint(1, 4), "return": 5}
        values = (None, *(each["in"] for each in writes))
        right = {json.dumps(each) for each in values if check([*writes, read | {"out": each}], "register")}
        (evidence,) = check([*writes, read | {"out": 99}], "register").evidence
        assert {*evidence.answers} == right
