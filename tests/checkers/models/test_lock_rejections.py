"""A lock's rejections are checked as results, and the verdicts agree with brute force."""

from itertools import permutations
from random import Random

import splitbrain


def is_legal(order: tuple[dict, ...]) -> bool:
    """An operation without an end has no result, and may come last, where it has no effect."""
    holder = None
    for position, call in enumerate(order):
        if any(later["end"] is not None and later["end"] < call["start"] for later in order[position:]):
            return False
        succeeds = holder is None if call["op"] == "acquire" else holder == call["client"]
        if call["end"] is not None and call["result"] != succeeds:
            return False
        if succeeds:
            holder = call["client"] if call["op"] == "acquire" else None
    return True


def random_calls(random: Random) -> list[dict]:
    calls = []
    for client in range(3):
        end = 0
        for op in ("acquire", "release")[: 1 if client else 2]:
            start = end + random.randint(1, 9)
            end = start + random.randint(1, 4)
            result = random.random() < 0.6
            calls.append({"client": client, "op": op, "result": result, "start": 2 * start, "end": 2 * end + 1})
    if random.random() < 0.3:
        calls[-1] |= {"result": None, "end": None}
    return calls


def test_rejections_agree_with_brute_force(share):
    random, grades = Random(1), set()
    for _ in range(round(300 * share)):
        calls = random_calls(random)
        answers = {f"{call['op']}:false": "false" for call in calls if call["result"] is False}
        grade = splitbrain.check(calls, "mutex", answers=answers).grade
        assert grade == ("valid" if any(map(is_legal, permutations(calls))) else "invalid"), calls
        grades.add(grade)
    assert grades == {"valid", "invalid"}
