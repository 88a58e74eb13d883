"""An invalid five-value register with timeouts always names a response. Brute force confirms that it is the first."""

import json
from functools import cache
from math import inf
from random import Random

import pytest
from checker_suite import stale_replica

from splitbrain import Budget, History, check
from splitbrain.checkers.linearizability import linearizable
from splitbrain.checkers.linearizability.counterexample import from_dead_end
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.operation import Operation


def random_operations(seed, size, clients, timeouts):
    records = stale_replica.history(Random(seed), clients, timeouts, size)
    records = sorted(records, key=lambda record: record["call"])
    times = sorted(record[end] for record in records for end in ("call", "return") if record[end])
    positions = {time: position for position, time in enumerate(times)}
    return [
        Operation(
            index=index,
            process=index,
            f=record["op"],
            input=tuple(record["in"]) if record["op"] == "cas" else record.get("in"),
            output=record.get("out"),
            outcome="ok" if record["return"] else "info",
            call=positions[record["call"]],
            return_=positions.get(record["return"]),
            invoked=record["call"],
            completed=record["return"],
        )
        for index, record in enumerate(records)
    ]


def is_linearizable_until(operations, cut):
    """Try every order. Responses after the position `cut` are unknown."""
    returns = {op: op.return_ for op in operations if op.return_ is not None and op.return_ <= cut}

    def step(value, op):
        if op.f == "cas":
            return value == op.input[0], op.input[1] if value == op.input[0] else value
        return (value, value) if op.f == "read" else (None, op.input)

    @cache
    def has_order(value, left):
        due = min((returns.get(op, inf) for op in left), default=inf)
        steps = ((op, *step(value, op)) for op in left if op.call < due)
        legal = ((op, after) for op, output, after in steps if op not in returns or output == op.output)
        return due == inf or any(has_order(after, left - {op}) for op, after in legal)

    return has_order(None, frozenset(op for op in operations if op.call < cut))


def first_by_brute_force(operations):
    returned = sorted((op for op in operations if op.return_ is not None), key=lambda op: op.return_)
    return next((op for op in returned if not is_linearizable_until(operations, op.return_)), None)


def verdict_of(operations):
    return linearizable("cas-register").check(History(operations), Budget(seconds=None))


def invalid_histories(seeds):
    """Yield small histories, each with its first invalid response."""
    for seed in seeds:
        operations = random_operations(seed, size=30, clients=3, timeouts=0.1)
        if first := first_by_brute_force(operations):
            yield operations, first


def assert_is_first(evidence, operations, first):
    """A compare-and-set that returns false had no effect, so a response that needed its effect may be named instead."""
    culprit = operations[evidence.culprit]
    if culprit != first:
        still_open = [op for op in operations if op.output is False and op.return_ > culprit.return_]
        assert culprit.return_ < first.return_
        assert first_by_brute_force([op for op in operations if op not in still_open]) == culprit


@pytest.fixture
def no_short_proof(monkeypatch):
    monkeypatch.setattr(from_dead_end, "evidence_for", lambda *_: None)


@pytest.mark.slow
@pytest.mark.sample
def test_a_short_proof_ends_at_the_first_invalid_response():
    histories = list(invalid_histories(range(300)))
    assert len(histories) > 100
    for operations, first in histories:
        assert_is_first(verdict_of(operations).evidence[0], operations, first)


@pytest.mark.slow
@pytest.mark.usefixtures("no_short_proof")
@pytest.mark.parametrize("has_time", [True, False])
def test_without_a_proof_the_first_invalid_response_is_shown_with_concurrent_operations(has_time, monkeypatch):
    if not has_time:
        monkeypatch.setattr(from_dead_end, "longest_order", lambda *_, **__: None)
    for operations, first in invalid_histories(range(100)):
        verdict = verdict_of(operations)
        (evidence,) = verdict.evidence
        assert_is_first(evidence, operations, first)
        culprit = operations[evidence.culprit]
        concurrent = {op for op in operations if op.call < culprit.return_ and (op.return_ or 0) > culprit.call}
        assert concurrent <= set(evidence.stuck.operations)
        assert evidence.stuck.is_confirmed == has_time
        assert ("could not confirm" in verdict.explain(History(operations))) != has_time


@pytest.mark.usefixtures("no_short_proof")
@pytest.mark.parametrize(("value", "cas", "output"), [(1, [1, 3], False), (0, [2, 3], True)])
def test_an_expected_boolean_is_not_shown_as_the_equal_state(value, cas, output):
    records = [
        {"client": 0, "op": "write", "in": value, "call": 1, "return": 2},
        {"client": 0, "op": "cas", "in": cas, "out": output, "call": 3, "return": 4},
    ]
    (state,) = check(records, "cas-register").evidence[0].stuck.states
    assert (state.state, state.expected) == (str(value), json.dumps(not output))


@pytest.mark.parametrize("engine", [None, "zones", "search", "porcupine"])
@pytest.mark.parametrize(("written", "read"), [(1, True), (True, 1), (0, False), ((1,), (True,))])
def test_a_boolean_differs_from_the_equal_number(engine, written, read):
    write = Operation(index=0, process=0, f="write", input=written, outcome="ok", call=0, return_=1)
    reader = Operation(index=1, process=0, f="read", output=read, outcome="ok", call=2, return_=3)
    assert linearizable("register", engine).check(History([write, reader]), Budget()).validity is Validity.INVALID


@pytest.mark.usefixtures("no_short_proof")
def test_concurrent_reads_are_counted_instead_of_listed():
    records = [
        {"client": 0, "op": "write", "in": 1, "call": 1, "return": 2},
        {"client": 0, "op": "cas", "in": [1, 3], "out": False, "call": 3, "return": 50},
        *({"client": n, "op": "read", "out": 1, "call": 3 + n, "return": 25 + n} for n in range(1, 21)),
    ]
    lines = check(records, "cas-register").explain().splitlines()
    rows = lines[lines.index("16 concurrent operations are not shown.") + 1 :]
    assert [row.removeprefix(">").split()[4] for row in rows] == ["write", "cas", *["read"] * 4]
