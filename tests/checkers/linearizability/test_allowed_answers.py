"""The answers that a wrong read should have given are exactly those with which the checker accepts the history."""

import json
import random

from samples.handmade import Step, build

from splitbrain import check


def test_they_are_those_that_make_the_history_valid(share: float) -> None:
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
