"""The check of the shard master, against the real master and against brute force."""

import re
from itertools import permutations
from pathlib import Path
from random import Random

import pytest

from splitbrain import History, Operation, run
from splitbrain.bench import workloads
from splitbrain.bench.workloads.shard_master_check import _NARROW, check_master
from splitbrain.bench.workloads.shard_master_model import MODEL
from splitbrain.checkers.checker import Budget
from splitbrain.systems.sharded.master import ShardMaster
from splitbrain.systems.sharded.system import GROUPS, first_two

SERVERS = {group: [f"{group}s1"] for group in GROUPS}


def random_operations(random, count, wrong=0.0):
    """Overlapping operations on the real master. Some time out, and the share `wrong` of the outputs is inverted."""
    master, operations = ShardMaster(first_two(SERVERS)), []
    for index in range(count):
        f, group = random.choice(sorted(MODEL.functions)), random.choice(GROUPS)
        given = {"move": (random.randrange(7), group), "query": random.choice((-1, -1, 1, 3))}.get(f, group)
        result, timed_out = {}, random.random() < 0.25
        if not timed_out or random.random() < 0.5:
            output = master.execute(f, (group, tuple(SERVERS[group])) if f == "join" else given)
        if not timed_out:
            output = not output if f != "query" and random.random() < wrong else output
            result = {"outcome": "ok", "output": output, "return_": 4 * index + random.choice((1, 6))}
        operations.append(Operation(index=index, process=index, f=f, input=given, call=4 * index, **result))
    return operations


def is_legal(order):
    states = {MODEL.initial}
    if any(later.precedes(each) for place, each in enumerate(order) for later in order[place:]):
        return False
    for each in order:  # An operation without effect can be last.
        states = {after for state in states for after in MODEL.after(state, each)}
    return bool(states)


def verdict(operations):
    return next(check_master(History(operations), Budget(seconds=None))).grade


def test_the_real_master_is_valid():
    assert {verdict(random_operations(Random(seed), 60)) for seed in range(10)} == {"valid"}


@pytest.mark.slow
def test_the_check_agrees_with_brute_force(share):
    histories = [random_operations(Random(seed), 5, wrong=0.2) for seed in range(int(400 * share))]
    expected = ["valid" if any(map(is_legal, permutations(each))) else "invalid" for each in histories]
    assert [verdict(each) for each in histories] == expected
    assert set(expected) == {"valid", "invalid"}


@pytest.mark.parametrize(("owners", "expected"), [("212121", "valid"), ("111122", "invalid")])
def test_any_balanced_assignment_is_allowed(owners, expected):
    output = (2, tuple(f"g{each}" for each in owners), (("g1", ("g1s1",)), ("g2", ("g2s1",))))
    query = Operation(process=0, f="query", input=-1, output=output, outcome="ok", call=0, return_=1)
    assert verdict([query]) == expected


def test_a_run_fails_if_no_join_succeeds(monkeypatch):
    following = ShardMaster.following
    monkeypatch.setattr(
        ShardMaster, "following", lambda self, f, given: None if f == "join" else following(self, f, given)
    )
    assert run("sharded", faults="none", servers=1, keys=1).found_by == ("linearizable",)


def test_the_narrow_search_breaks_ties_like_the_real_master():
    random, master, state = Random(1), ShardMaster(first_two(SERVERS)), _NARROW.initial
    for _ in range(500):
        f, group = random.choice(("join", "leave", "move")), random.choice(GROUPS)
        given = (random.randrange(6), group) if f == "move" else group
        master.execute(f, (group, tuple(SERVERS[group])) if f == "join" else given)
        ((_, state),) = _NARROW.step(state, Operation(process=0, f=f, input=given, call=0))
        assert state.owners == master.execute("query", -1)[1]


def test_no_workload_or_checker_imports_a_system_under_test():
    sources = "".join(path.read_text(encoding="utf-8") for path in Path(workloads.__file__).parent.glob("*.py"))
    imported = set(re.findall(r"splitbrain\.systems\.(\w+)", sources))
    assert imported == {"maelstrom", "traits"}, "neither of these modules implements a system"
