"""The verifier keeps collections in place. Its oracle applies the model's step to whole states."""

from dataclasses import replace as replace_data
from random import Random

import pytest
from growing_histories.models import CASES
from growing_histories.recording import write_history
from msgspec.structs import replace
from oracles import drained_queues
from oracles.programmed import KINDS, Kind, histories_of, random_request

import splitbrain
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.linearizability import key_checks, verify
from splitbrain.checkers.linearizability.engines.engine import EngineResult
from splitbrain.checkers.linearizability.replay import replay_of
from splitbrain.checkers.models import MODELS, by_name
from splitbrain.checkers.models.operation_names import with_standard_names
from splitbrain.checkers.models.values import canonical
from splitbrain.checkers.verdict import Validity, weakened
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation

# Equal priorities and repeated values make a removal of unknown outcome ambiguous.
PRIORITIES = (1, 1.0, (1, "a"), (1, "b"), (2, "a"), "x")
PUSHES = random_request(push=PRIORITIES, pop=(None,), peek=(None,))
ENQUEUES = random_request(enqueue=(1, 2, True, 3), dequeue=(None,))
COLLECTIONS = {
    **KINDS,
    "peeked queue": Kind(by_name("queue"), random_request(enqueue=(1, 2), dequeue=(None,), peek=(None,)), (1, None)),
    "stack": Kind(by_name("stack"), PUSHES, (*PRIORITIES, None)),
    "priority-queue": Kind(by_name("priority-queue"), PUSHES, (*PRIORITIES, None)),
    "priority-queue:max": Kind(by_name("priority-queue:max"), PUSHES, (*PRIORITIES, None)),
    "filled priority-queue": Kind(
        replace_data(by_name("priority-queue"), initial=((1, "a"), (1, "b"), (1, "b"), 1)), PUSHES, PRIORITIES
    ),
    "filled unordered-queue": Kind(replace_data(by_name("unordered-queue"), initial=(1, 1, 2, 3)), ENQUEUES, (1, 2, 3)),
    "filled set": replace_data(
        KINDS["mutable set"], model=replace_data(KINDS["mutable set"].model, initial=frozenset({1}))
    ),
}


def states_after(model, operations):
    """Return all states that the operations can lead to, in canonical form."""
    states = {canonical(model.initial): model.initial}
    for operation in operations:
        states = {canonical(after): after for state in states.values() for after in model.after(state, operation)}
    return states.keys()


def assert_agreement(model, operations):
    """Compare both replays, and return whether the model allows the operations."""
    replay = replay_of(model, operations)
    expected = states_after(model, operations)
    assert all(map(replay.apply, operations)) == bool(expected), operations
    if expected:
        assert replay.states()
        assert {*map(canonical, replay.states())} <= expected, operations
    return bool(expected)


def variants(operations, rng):
    """Yield the sequence, and similar ones with unknown outcomes, a missing operation or two exchanged ones."""
    yield operations
    yield [weakened(each) if rng.random() < 0.4 else each for each in operations]
    first, second = rng.randrange(len(operations)), rng.randrange(len(operations))
    changed = [weakened(each) if rng.random() < 0.2 else each for each in operations]
    yield changed[:first] + changed[first + 1 :]
    changed[first], changed[second] = changed[second], changed[first]
    yield changed


def in_return_order(operations):
    return sorted(operations, key=lambda each: each.return_ or each.call)


@pytest.mark.slow_except("few-filled unordered-queue", "few-priority-queue", "few-mutable set")
@pytest.mark.parametrize("name", COLLECTIONS)
def test_a_replay_agrees_with_whole_states(name, share):
    kind, rng = COLLECTIONS[name], Random(name)
    verdicts = [
        assert_agreement(kind.model, variant)
        for operations in histories_of(kind, name, round(2000 * share), most=14)
        for variant in variants(in_return_order(operations), rng)
    ]
    assert 0.1 < sum(verdicts) / len(verdicts) < 0.95


@pytest.mark.slow
@pytest.mark.parametrize("name", ["queue", "unordered-queue"])
def test_a_replay_of_drains_agrees_with_whole_states(name):
    rng, verdicts, ordered_drains = Random(name), set(), 0
    for operations in drained_queues.histories(300, in_order=name == "queue", twice=True):
        adapted = by_name(name).adapt(by_name(name), History(operations))
        ordered_drains += adapted.model.initial != ()
        if present := [each for each in adapted.history if each.outcome != "fail"]:
            verdicts |= {assert_agreement(adapted.model, each) for each in variants(in_return_order(present), rng)}
    assert verdicts == {True, False}
    assert ordered_drains > 30


@pytest.mark.slow
def test_every_model_agrees_with_whole_states(tmp_path):
    assert {case.value.partition(":")[0] for case in CASES} == MODELS.keys()
    for case in CASES:
        rng, model, verdicts = Random(case.name), by_name(case.value), set()
        write_history(tmp_path / "history.jsonl", case.execution(40, False))
        history = with_standard_names(splitbrain.load(tmp_path / "history.jsonl"), {}, model.functions)
        adapted = model.adapt(model, history)
        executed = sorted(adapted.history, key=lambda each: each.invoked + each.completed)
        partition = adapted.model.partition
        operations = [each for each in executed if partition(each) == partition(executed[0])]
        model = adapted.model.specialised(operations) if adapted.model.specialised else adapted.model
        for length in range(1, min(len(operations), 24) + 1):
            verdicts |= {assert_agreement(model, each) for each in variants(operations[:length], rng)}
        assert True in verdicts, case.name


def test_an_order_that_is_not_verified_in_time_gives_no_verdict(monkeypatch):
    add = Operation(process=0, f="add", outcome="ok", call=0)
    adds = [replace(add, index=n, input=n, call=2 * n, return_=2 * n + 1) for n in range(2 * verify.UNTIMED_STEPS)]
    found = EngineResult(Validity.VALID, order=range(len(adds)))
    monkeypatch.setattr(key_checks.choose, "decide", lambda *_: found)

    assert key_checks.decide(by_name("set"), adds, Budget(seconds=None)).validity is Validity.VALID
    assert key_checks.decide(by_name("set"), adds, Budget(seconds=0)).validity is Validity.UNKNOWN
