"""The allowed responses of an operation are exactly those with which its history is linearizable."""

import json
import random
from collections.abc import Callable, Sequence
from itertools import permutations

import pytest
from msgspec.structs import replace
from samples.handmade import Step, build

from splitbrain import Model, check
from splitbrain.bench.workloads.shard_master_model import MODEL as SHARD_MASTER
from splitbrain.checkers.checker import budget_of
from splitbrain.checkers.linearizability.counterexample.allowed_responses import (
    MAX_RESPONSES,
    allowed_responses,
    example_response,
)
from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.checkers.models.key_values import kv
from splitbrain.histories.operation import Operation, Value
from splitbrain.reports.counterexample.explain import explain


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


def fits_up_to(model: Model, operations: Sequence[Operation], last: Operation) -> bool:
    """Try every order of the operations that returned up to `last`, with any of the concurrent ones."""
    required = {op.index for op in operations if op.return_ is not None and op.return_ <= (last.return_ or 0)}

    def extends(state: object, rest: list[Operation]) -> bool:
        return required.isdisjoint(op.index for op in rest) or any(
            extends(after, [other for other in rest if other is not op])
            for op in rest
            if not any(other.precedes(op) for other in rest)
            for after in model.after(state, op)
        )

    return extends(model.initial, [op for op in operations if not last.precedes(op)])


def without_invalid_results(model: Model, operations: list[Operation], culprit: Operation) -> list[Operation]:
    def without_result(op: Operation) -> Operation:
        return replace(op, outcome="info", output=None)

    others = [op for op in operations if op is not culprit]
    earlier = [op for op in others if op.return_ is not None and op.return_ < (culprit.return_ or 0)]
    for op in sorted(earlier, key=lambda op: op.return_ or 0):
        if not fits_up_to(model, [*others, without_result(culprit)], op):
            others.remove(op)
            others += [] if model.is_read(op) else [without_result(op)]
    return others


STRINGS = ["".join(letters) for size in range(5) for letters in permutations("abcd", size)]
TALLY = Model("tally", {"add"}, 0, lambda total, op: ((total + op.input,) * 2,), agrees=lambda one, other: one == other)
Request = Callable[[random.Random, int], tuple[str, Value]]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("model", "request_of", "outputs"),
    [
        (kv(), lambda draw, n: (draw.choice(["put", "get", "append"]) if n < 3 else "append", "abcd"[n]), STRINGS),
        (SHARD_MASTER, lambda draw, _: (draw.choice(["join", "leave"]), draw.choice(["g2", "g3"])), [True, False]),
        (TALLY, lambda draw, _: ("add", draw.randint(1, 2)), range(9)),
    ],
    ids=["append", "join", "custom"],
)
def test_updates_agree_with_brute_force(model: Model, request_of: Request, outputs: Sequence[Value]) -> None:
    draw = random.Random(3)
    with_ignored_results = set()
    for _ in range(120):
        steps: list[Step] = []
        for process, start in enumerate(sorted(draw.sample(range(30), 4))):
            request = request_of(draw, process)
            if process < 3 and draw.random() < 0.15:
                steps.append((process, *request, None, "info", start, None))
            else:
                steps.append((process, *request, draw.choice(outputs[:9]), "ok", start, start + draw.randint(1, 12)))
        operations = list(build(steps).operations)
        culprit = operations[-1]
        others = without_invalid_results(model, operations, culprit)
        valid = [each for each in outputs if fits_up_to(model, [*others, replace(culprit, output=each)], culprit)]

        found = allowed_responses(model, operations, culprit, Deadline(budget_of(None)))

        example = example_response(model, operations, culprit, Deadline(budget_of(None)))
        assert culprit.output in valid or example in ("", *map(json.dumps, valid)), steps
        if culprit.output in valid or len(valid) > MAX_RESPONSES:
            assert not found
        else:
            assert set(found) == set(map(json.dumps, valid)), steps
            with_ignored_results.add(others != operations[:-1])
    assert with_ignored_results == {True, False}


def test_a_lost_write_behind_a_stale_read_has_the_expected_result() -> None:
    history = build(
        [
            (0, "put", "5 ", None, "ok", 0, 1),
            (0, "append", "7 ", "5 7 ", "ok", 2, 3),
            (1, "get", None, "", "ok", 4, 5),
            (1, "get", None, "5 7 ", "ok", 6, 7),
            (1, "append", "9 ", "5 9 ", "ok", 8, 9),
        ]
    )
    assert 'expected "5 7 9 " (already acknowledged: append of "7 "' in explain(check(history, "kv"), history)[0]


def test_an_append_names_the_put_that_it_lost() -> None:
    puts: list[Step] = [(0, "put", "5 ", None, "ok", 0, 1), (0, "put", "7 ", None, "ok", 2, 3)]
    history = build([*puts, (1, "append", "25 ", "25 ", "ok", 4, 5)])
    headline, *rows = explain(check(history, "kv"), history)
    assert 'expected "7 25 " (already acknowledged: put of "7 "' in headline
    assert any('put "7 "' in row for row in rows)


def test_an_append_with_too_many_allowed_results_has_an_example() -> None:
    timeouts: list[Step] = [(n, "append", f"{n} ", None, "info", n, None) for n in range(2, 9)]
    history = build([(0, "put", "a ", None, "ok", 0, 1), *timeouts, (0, "append", "b ", "b ", "ok", 10, 11)])
    verdict = check(history, "kv")
    assert verdict.evidence[0].answers == ()
    assert 'expected a result such as "a b "' in explain(verdict, history)[0]


def test_an_output_that_only_describes_a_response_is_not_shown() -> None:
    model = Model("sized", {"take"}, 0, lambda *_: ((2, 0),), agrees=lambda result, size: len(result) == size)  # type: ignore[arg-type]
    (evidence,) = check(build([(0, "take", None, "abc", "ok", 0, 1)]), model).evidence
    assert evidence.answers == ()
