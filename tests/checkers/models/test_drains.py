"""Queues that are drained: by one process, or by several that dequeue until nothing is left."""

import random
from collections import Counter

import pytest
from msgspec.structs import replace
from oracles import drained_queues
from samples.handmade import Step, build

from splitbrain import check
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.models import by_name
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value


def history_with_drains(seed: int) -> History:
    """Elements are enqueued one by one; then three processes drain the queue at the same time, element by element."""
    choose = random.Random(seed)
    count = choose.randint(1, 8)
    operations = [
        Operation(index=n, process=0, f="enqueue", input=n, outcome="ok", call=2 * n, return_=2 * n + 1, invoked=0)
        for n in range(count)
    ]
    calls = [2 * count + place for place in range(3)]
    taken: list[list[Value]] = [[], [], []]
    for element in range(count):
        choose.choice(taken).append(element)
    for process, own in enumerate(taken):
        operations.append(
            Operation(
                index=count + process,
                process=process + 1,
                f="drain",
                output=tuple(own),
                outcome="ok",
                call=calls[process],
                return_=2 * count + 3 + process,
                invoked=0,
            )
        )
    return History(tuple(operations))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["queue", "unordered-queue"])
def test_concurrent_drains_are_allowed(name: str) -> None:
    for seed in range(60):
        history = history_with_drains(seed)
        assert check(history, by_name(name)).validity == "valid"
        *others, last = history.operations
        full = next(each for each in (last, *others) if each.f == "drain" and each.output)
        assert isinstance(full.output, tuple)
        lost = [replace(each, output=full.output[1:]) if each is full else each for each in history.operations]
        assert check(History(tuple(lost)), by_name(name)).validity == "invalid"


@pytest.mark.slow
@pytest.mark.parametrize("twice", [False, True])
@pytest.mark.parametrize(("name", "in_order"), [("queue", True), ("unordered-queue", False)])
def test_verdicts_match_an_element_by_element_drain(name: str, in_order: bool, twice: bool) -> None:
    seen: Counter[bool] = Counter()
    for operations in drained_queues.histories(300, in_order=in_order, twice=twice):
        expected = drained_queues.is_possible(operations, in_order=in_order)
        has_answers = any(each.f != "enqueue" and each.outcome == "ok" for each in operations)
        passed = "valid" if has_answers else "unknown"  # With only enqueues, it is vacuous.
        assert check(History(tuple(operations)), name).validity == (passed if expected else "invalid"), operations
        seen[expected] += 1
    assert min(seen.values()) > 15


@pytest.mark.slow_except("porcupine-unordered-queue")
@pytest.mark.parametrize("name", ["queue", "unordered-queue"])
@pytest.mark.parametrize("engine", ["search", "porcupine"])
def test_all_engines_agree_on_drains(name: str, engine: str) -> None:
    for operations in drained_queues.histories(100, in_order=name == "queue", twice=False):
        model = by_name(name)
        adapted = model.adapt(model, History(tuple(operations)))
        found = [linearizable(adapted.model, each).check(adapted.history, Budget()).validity for each in (engine, None)]
        assert found[0] == found[1], operations


@pytest.mark.slow
def test_many_may_drain_a_long_queue_at_once() -> None:
    """Each value is enqueued once, so that nothing has to be searched."""
    size, drains = 4_000, 8
    operations = [
        Operation(index=n, process=0, f="enqueue", input=n, outcome="ok", call=2 * n, return_=2 * n + 1, invoked=0)
        for n in range(size)
    ]
    for process in range(drains):
        call = 2 * size + process
        got = tuple(range(process, size, drains))
        operations.append(
            Operation(
                index=size + process,
                process=process,
                f="drain",
                output=got,
                outcome="ok",
                call=call,
                return_=call + drains,
                invoked=0,
            )
        )
    assert check(History(tuple(operations))).details["engines"] == {"queues": {"keys": 1, "native": False}}
    assert check(History(tuple(operations))).validity == "valid"
    last = operations[-1]
    assert isinstance(last.output, tuple)
    for answer in ((*last.output[:-2], last.output[-1], last.output[-2]), last.output[::-1]):
        assert check(History((*operations[:-1], replace(last, output=answer)))).validity == "invalid"


def test_an_unanswered_dequeue_beside_a_drain_changes_no_order() -> None:
    steps: list[Step] = [(0, "enqueue", 1, None, "ok", 0, 1), (0, "enqueue", 2, None, "ok", 2, 3)]
    pending: Step = (1, "dequeue", None, None, "info", 5, None)
    for found, validity in (((2, 1), "invalid"), ((1, 2), "valid"), ((2,), "valid"), ((1,), "valid")):
        assert check(build([*steps, (0, "drain", None, found, "ok", 4, 6), pending])).validity == validity


def test_a_single_drain_returns_all_elements_in_order() -> None:
    steps: list[Step] = [(0, "enqueue", 1, None, "ok", 0, 1), (0, "enqueue", 2, None, "ok", 2, 3)]
    for found, validity in (((1, 2), "valid"), ((2, 1), "invalid"), ((1,), "invalid"), ((), "invalid")):
        history = build([*steps, (1, "drain", None, found, "ok", 4, 5)])
        assert check(history).validity == validity
    assert (
        check(build([*steps, (1, "drain", None, (2, 1), "ok", 4, 5)]), by_name("unordered-queue")).validity == "valid"
    )


def test_a_drain_of_unknown_outcome_may_have_taken_anything() -> None:
    steps: list[Step] = [(0, "enqueue", 1, None, "ok", 0, 1), (0, "enqueue", 2, None, "ok", 2, 3)]
    crashed: Step = (1, "drain", None, None, "info", 4, None)
    empty: Step = (2, "dequeue", None, None, "ok", 6, 7)
    assert check(build([*steps, crashed, empty])).validity == "valid"
    assert check(build([*steps, empty])).validity == "invalid"


def test_an_invalid_drain_lists_no_allowed_responses() -> None:
    steps: list[Step] = [(0, "enqueue", 1, None, "ok", 0, 1), (0, "enqueue", 2, None, "ok", 2, 3)]
    verdict = check(
        build([*steps, (0, "drain", None, (2, 1), "ok", 4, 6), (1, "dequeue", None, None, "info", 5, None)])
    )
    assert [evidence.answers for evidence in verdict.evidence] == [()]
