"""The pattern `late-answers`, and the selectors that it aims with."""

from dataclasses import replace
from functools import partial
from random import Random
from typing import Any

import pytest
from seed_search import first, seeds

from splitbrain import Test, run
from splitbrain.bench.definition import catalogue
from splitbrain.bench.pipeline.preparation import plan_of, prepare
from splitbrain.bench.setup.setup import setup_of
from splitbrain.errors import UsageError
from splitbrain.nemesis.cluster.state import ClusterState
from splitbrain.nemesis.fault import Fault
from splitbrain.nemesis.injection.targets import resolve
from splitbrain.nemesis.planning.schedule import plan
from splitbrain.nemesis.schedule_validation import validate_schedule
from splitbrain.systems.raft.bugs import PLANTED
from splitbrain.systems.raft.forwarding import Forwarder

MODEL = catalogue.system("raft").fault_model
GROUPS = dict.fromkeys("abcd", "server")


@pytest.mark.parametrize(
    ("on", "links"),
    [("leader > ex-leader", "ba"), ("followers>leader", "cb db"), ("a > all", "ab ac ad"), ("rest:0 > a", "ba")],
)
def test_links_by_role(on: str, links: str) -> None:
    roles = {"a": "leader", "b": "leader"}
    cluster = ClusterState(GROUPS, ("c0",), frozenset(GROUPS), roles=roles, leaders=("a", "b"), hit={0: ("b", "c")})
    for seed in range(10):
        unit = resolve(Fault(unit=1, family="partition", at=0, lasts=1, on=on), cluster, MODEL, Random(seed))
        assert " ".join(map("".join, unit.grudge)) == links


def test_the_old_leader_hears_its_successor_last() -> None:
    test = Test(system="raft", seed=3, servers=3, faults="late-answers")
    validate_schedule(plan_of(setup_of(test)).faults, None, "the pattern")
    result = run(test)
    _, pause, timeout, answers, last, silence, _, next_pause, *_ = result.record.effects
    times = [answers.started, pause.started, pause.stopped, answers.stopped, last.stopped, silence.stopped]
    assert times == sorted({time for time in times if time})
    assert last.detail.startswith(f"{next_pause.detail} → {pause.detail},")
    assert min(answers.count, last.count, timeout.count) > 0
    assert result


def test_the_pattern_joins_few_seeds_and_leaves_their_other_faults() -> None:
    draw = partial(plan, "swarm", groups=GROUPS, messages=(), duration=10**9)
    joined = 0
    for seed in range(100):
        without, faults = (draw(model=replace(MODEL, holds=holds), random=Random(seed)) for holds in (False, True))
        assert faults[: len(without)] == without
        joined += faults != without
    assert 0 < joined < 15


@pytest.mark.slow
def test_a_new_context_for_each_try_corrects_the_planted_bug(monkeypatch: pytest.MonkeyPatch, share: float) -> None:
    bug = "reuses-read-context"
    tests = [Test(system="raft", bug=bug, faults="late-answers", seed=seed) for seed in range(round(30 * share))]
    tests.append(first(seeds("raft", bug=bug, faults="late-answers"), lambda result: result.found_by).test)
    assert run(tests[-1]).found_by == ("linearizable",)
    monkeypatch.setitem(PLANTED, bug, (Forwarder, PLANTED[bug][1]))
    assert not any(run(test).found_by for test in tests)


@pytest.mark.parametrize(
    ("given", "advice"),
    [
        ({"system": "raft", "faults": "late-answers", "servers": 1}, "--servers 3"),
        ({"system": "raft", "faults": "power", "beyond_tolerance": True}, "applies only to external servers"),
        ({"system": "raft", "upgrade": "a:b"}, "applies only to external servers"),
        ({"system": "etcd", "mode": "real", "faults": "late-answers"}, "namespaces or proxies"),
        ({"system": "etcd", "mode": "real", "faults": "disk.reorder"}, "use power"),
        ({"system": "etcd", "faults": "upgrade"}, "--upgrade OLD:NEW"),
        (
            {"system": "raft", "schedule": Fault(unit=0, family="kill", at=0, lasts=1, on="s1 > s2")},
            "a single selector",
        ),
    ],
)
def test_unsupported_configurations_are_rejected_with_advice(given: dict[str, Any], advice: str) -> None:
    with pytest.raises(UsageError, match=advice):
        prepare(Test(seed=1, network="loopback", **given), None, pcap=False, keep_data=False)
