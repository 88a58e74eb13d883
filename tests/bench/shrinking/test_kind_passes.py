"""Shrinking finds the kinds of faults that a failure needs in a few attempts, and names the excluding declaration."""

from contextlib import suppress
from itertools import combinations
from types import SimpleNamespace

import pytest

from splitbrain import Fault, Request, Test
from splitbrain.bench.checking.runs.declarations import excluding_advice
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.kind_passes import fewer_fault_kinds
from splitbrain.nemesis.fault import Effect
from splitbrain.nemesis.fault_kinds import provides

FAMILIES = {"partition": "network", "kill": "kill", "power": "power", "files.errors": "disk error", "pause": "pause"}
NEEDS = [set(each) for size in range(3) for each in combinations(("network", "kill", "power", "disk error"), size)]


def kinds_in(test):
    return {FAMILIES[fault.family] for fault in test.schedule}


@pytest.mark.parametrize("needs", NEEDS, ids=lambda needs: "+".join(sorted(needs)))
def test_only_the_required_kinds_remain(needs):
    def fails(test):
        present = kinds_in(test)
        return needs <= present | ({"kill"} if "power" in present else set())

    schedule = [Fault(family=family, unit=unit, at="1s", lasts="1s") for unit, family in enumerate([*FAMILIES] * 3)]
    smallest = Test("raft", faults="none", schedule=schedule, requests=[Request("read", "x", thread=0, at=0)])
    candidates = fewer_fault_kinds(SimpleNamespace(test=smallest, record=SimpleNamespace(effects=())))
    attempts = [next(candidates)]
    with suppress(StopIteration):
        while True:
            smallest = attempts[-1] if fails(attempts[-1]) else smallest
            attempts.append(candidates.send(fails(attempts[-1])))
    assert kinds_in(smallest) == needs - ({"kill"} if "power" in needs else set())
    assert len(attempts) <= len(FAMILIES) + 1


def test_a_kill_replaces_a_power_failure_that_loses_nothing_required():
    schedule = [Fault(family="power", at="1s", lasts="1s", on="s1", delay="10ms")]
    test = Test("raft", faults="none", schedule=schedule, requests=[Request("read", "x", thread=0, at=0)])
    candidates = fewer_fault_kinds(SimpleNamespace(test=test, record=SimpleNamespace(effects=())))
    assert next(candidates).schedule == ()
    (kill,) = candidates.send(False).schedule
    assert (kill.family, kill.on, kill.delay) == ("kill", "s1", 0)


@pytest.mark.parametrize(
    ("present", "required", "expected"),
    [(["power"], ["kill"], True), (["kill"], ["power"], False), (["pause"], ["network"], True), ([], [], True)],
)
def test_a_stronger_fault_provides_a_weaker_one(present, required, expected):
    assert provides(present, required) == expected


@pytest.mark.parametrize(
    ("system", "families", "advice"),
    [
        ("compacting_store:system", ["kill", "power"], "power failures, declare `tolerance=Tolerance(kill=1, "),
        ("compacting_store:system", ["partition"], ""),
        ("etcd", ["power"], ""),
    ],
)
def test_the_declaration_that_excludes_a_required_fault_is_complete(system, families, advice):
    test = Test(system, mode="simulated")
    effects = [Effect(unit=0, family=family, started=1, count=1, targets=("n1",)) for family in families]
    text = excluding_advice(setup_of(test), effects)
    assert advice in text
    assert text.endswith("power=0)`") if advice else not text
