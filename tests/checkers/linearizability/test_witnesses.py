"""Compares anomaly names with the known defect of a simulated store, and with a direct search for witnesses."""

from collections import Counter
from itertools import product
from random import Random
from typing import Any

import pytest
from samples.handmade import Step, build

from splitbrain import History, Value, check


def history_of(model: str, random: Random, *, has_stale_reads: bool, loses_writes: bool) -> History:
    states: list[Value] = ["" if model == "kv" else None]
    steps: list[Step] = []
    for number in range(14):
        state, times = states[-1], (10 * number, 10 * number + random.choice((5, 5, 15)))
        if random.random() < 0.5:
            found = random.choice(states[-3:]) if has_stale_reads else state
            steps.append((number, "get" if model == "kv" else "read", None, found, "ok", *times))
            continue
        if model == "kv":
            call, after = ("append", f"<{number}>", None), f"{state}<{number}>"
        else:
            call, after = random.choice((("write", number, None), ("cas", (state, number), True))), number
        steps.append((number, *call, "ok", *times))
        if not loses_writes or random.random() < 0.75:
            states.append(after)
    return build(steps)


def has_witnessed_loss(history: History) -> bool:
    """In these stores, a lost value is never seen again."""
    for first, second, third in product(history.operations, repeat=3):
        if not (first.precedes(second) and first.precedes(third)):
            continue
        match first.f, second.f, third.f:
            case "append", "append", "get" if second.input in third.output and first.input not in third.output:
                return True
            case "write", "write", "cas" if second.precedes(third) and third.input[0] == first.input:
                return True
    return False


@pytest.mark.slow
@pytest.mark.parametrize("model", ["kv", "cas-register"])
def test_a_name_never_points_to_a_defect_that_the_store_lacks(model: str, share: float) -> None:
    random, names = Random(1), Counter[str]()
    for _ in range(round(2000 * share)):
        has_stale_reads, loses_writes = random.choice(((True, False), (False, True), (True, True)))
        history = history_of(model, random, has_stale_reads=has_stale_reads, loses_writes=loses_writes)
        for evidence in check(history, model).evidence:
            names[evidence.anomaly] += 1
            assert loses_writes or evidence.anomaly != "lost write", history.operations
            assert has_stale_reads or evidence.anomaly != "stale read", history.operations
            assert "stale" not in evidence.anomaly or not has_witnessed_loss(history), history.operations
    assert {"lost write", "stale read", "stale read or lost write"} <= names.keys()


def random_update(model: str, state: Any, number: int, random: Random) -> tuple[tuple[str, Value, Value], Value]:
    """Return an update's name, input and output, and the next state."""
    if model == "versioned":
        return ("put", (number, state[1]), True), (number, state[1] + 1)
    if model == "kv":
        text = f"<{number}>"
        append = ("append", text, random.choice((None, state + text))), state + text
        return random.choice((append, append, (("put", text, None), text)))
    cas = ("cas", (state, number), True), number
    return random.choice((cas, cas, (("write", number, None), number), (("write", None, None), None)))


@pytest.mark.slow
@pytest.mark.parametrize(("model", "initial"), [("kv", ""), ("cas-register", None), ("versioned", (None, 0))])
def test_delays_and_timeouts_never_turn_a_stale_read_into_a_loss(model: str, initial: Value, share: float) -> None:
    random, names = Random(1), Counter[str]()
    for _ in range(round(6000 * share)):
        states = [initial]
        steps: list[Step] = []
        for number in range(10, 18):
            times = 10 * number - random.choice((1, 1, 1, 23)), 10 * number + random.choice((2, 2, 14, 56))
            if random.random() < 0.4:
                read = "read" if model == "cas-register" else "get"
                steps.append((number, read, None, random.choice(states[-4:]), "ok", *times))
                continue
            (f, argument, output), state = random_update(model, states[-1], number, random)
            states.append(state)
            steps.append((number, f, argument, *((output, "ok") if random.random() < 0.9 else (None, "info")), *times))
        names.update(evidence.anomaly for evidence in check(build(steps), model).evidence)
        assert "lost write" not in names, steps
    assert {"stale read", "stale read or lost write"} <= names.keys()
