"""An operation with an unknown outcome may take effect after the later operations of its process."""

import random
from collections import Counter
from itertools import permutations, product

import pytest

from splitbrain import Budget, History, Operation, Validity, cas_register, linearizable
from splitbrain.checkers.consistency.causal import causal
from splitbrain.checkers.consistency.checker import consistency
from splitbrain.checkers.consistency.grading import grade
from splitbrain.checkers.consistency.levels import LINEARIZABLE, MEANINGS
from splitbrain.checkers.consistency.sequential import sequential
from splitbrain.checkers.consistency.sessions import sessions
from splitbrain.checkers.consistency.staleness import staleness
from splitbrain.checkers.orders.interleaving import interleave

pytestmark = pytest.mark.usefixtures("weaker_checkers")

MODEL = cas_register()
LEVELS = [consistency(MODEL, level) for level in sorted(MEANINGS) if level != LINEARIZABLE]


def history_of(*rows):
    """Build a history of consecutive operations from rows of (process, f, key, value, outcome)."""
    operations = []
    for index, (process, f, key, value, outcome) in enumerate(rows):
        end = 2 * index + 1 if outcome == "ok" else None
        output = {"read": value, "cas": True}.get(f) if outcome == "ok" else None
        times = {"call": 2 * index, "invoked": 2 * index, "return_": end, "completed": end}
        values = {"key": key, "input": None if f == "read" else value, "output": output}
        operations.append(Operation(index=index, process=process, f=f, outcome=outcome, **values, **times))
    return History(tuple(operations))


def random_history(rng, functions, *, unique):
    keys = rng.choice(["x", "xy"])
    calls = [(rng.choice(functions), rng.choice(keys), n if unique else n % 2) for n in range(rng.randint(3, 7))]
    rows = []
    for position, (f, key, new) in enumerate(calls):
        others = calls[:position] + (calls[position + 1 :] if rng.random() < 0.2 else [])
        old = rng.choice([None, *(value for name, other_key, value in others if name != "read" and other_key == key)])
        outcome = "info" if f != "read" and rng.random() < 0.5 else "ok"
        rows.append((rng.choice([0, 0, 1]), f, key, {"read": old, "write": new, "cas": (old, new)}[f], outcome))
    return history_of(*rows)


def in_process_order(first, second):
    return first.process == second.process and first.index < second.index and first.outcome == "ok"


def has_sequential_order(remaining, values):
    """Try every order of every subset that includes the `ok` operations."""
    if all(operation.outcome == "info" for operation in remaining):
        return True
    for operation in remaining:
        current = values.get(operation.key)
        effects = {"read": (operation.output, current), "write": (current, operation.input), "cas": operation.input}
        expected, new = effects[operation.f]
        is_enabled = expected == current and not any(in_process_order(other, operation) for other in remaining)
        if is_enabled and has_sequential_order(remaining - {operation}, values | {operation.key: new}):
            return True
    return False


def is_causal(history):
    """Look for the bad patterns of Bouajjani et al. in the transitive closure of the causal order."""
    writes = {write.input: write for write in history if write.f == "write"}
    sources = {read: writes.get(read.output) for read in history if read.f == "read"}
    before = {pair for pair in permutations(history, 2) if in_process_order(*pair)}
    before |= {(source, read) for read, source in sources.items()} | {(None, write) for write in writes.values()}
    for middle, first, last in product(history, repeat=3):
        if {(first, middle), (middle, last)} <= before:
            before.add((first, last))
    rivals = [(write, read) for write, read in product(writes.values(), sources) if write.key == read.key]
    is_stale = any({(sources[read], write), (write, read)} <= before for write, read in rivals)
    return not is_stale and not any(first == last for first, last in before)


def validity(checker, history):
    return checker.check(history, Budget()).validity


@pytest.mark.parametrize("checker", [*LEVELS, causal, sessions(MODEL)], ids=lambda checker: checker.name)
def test_a_timed_out_write_may_take_effect_late(checker):
    history = history_of((0, "write", "x", 1, "info"), (0, "read", "x", None, "ok"), (0, "read", "x", 1, "ok"))
    assert validity(checker, history) is Validity.VALID


@pytest.mark.parametrize("checker", [sequential(MODEL), causal, sessions(MODEL)], ids=lambda checker: checker.name)
def test_a_timed_out_write_cannot_take_effect_early(checker):
    history = history_of((0, "read", "x", 1, "ok"), (0, "write", "x", 1, "info"), (0, "read", "x", 1, "ok"))
    assert validity(checker, history) is Validity.INVALID


@pytest.mark.sample
def test_sequential_consistency_matches_brute_force_and_implies_the_weaker_levels():
    rng, counts = random.Random(0), Counter()
    for _ in range(600):
        history = random_history(rng, ["read", "read", "write", "write", "cas"], unique=rng.random() < 0.7)
        expected = has_sequential_order({*history}, {})
        counts[expected] += 1
        assert validity(sequential(MODEL), history) == ("valid" if expected else "invalid"), history.operations
        assert (interleave(MODEL, history.operations).order is not None) == expected, history.operations
        if expected:
            assert {validity(level, history) for level in LEVELS} == {Validity.VALID}, history.operations
        if validity(linearizable(MODEL), history) is Validity.VALID:
            counts["linearizable"] += 1
            assert expected, history.operations
            assert not grade(history, MODEL, Budget()).broken, history.operations
            assert validity(sessions(MODEL), history) is not Validity.INVALID, history.operations
            assert validity(staleness(MODEL), history) is not Validity.INVALID, history.operations
    assert min(counts[True], counts[False], counts["linearizable"]) > 50


def test_causal_consistency_matches_its_definition():
    rng, counts = random.Random(0), Counter()
    for _ in range(600):
        history = random_history(rng, ["read", "write"], unique=True)
        expected = is_causal(history)
        counts[expected] += 1
        for checker in (causal, consistency(MODEL, "causal")):
            assert (validity(checker, history) is not Validity.INVALID) == expected, history.operations
    assert min(counts[True], counts[False]) > 50
