"""Rejecting partitions and resets: when they are generated, stored, shown and shrunk."""

from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from splitbrain import Fault, Test, Unit, UsageError
from splitbrain.bench.cli.new import TEMPLATES
from splitbrain.bench.definition.test import as_data
from splitbrain.bench.pipeline.preparation import plan_of, prepare
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.rejections import without_rejections
from splitbrain.bench.shrinking.resets import FREQUENT_RATE, with_frequent_resets
from splitbrain.nemesis.effects import describe_targets

REJECTING = Fault(unit=0, family="partition", shape="isolate", on="one", at="1s", lasts="1s", reject=True)


def generated_faults(**options: Any) -> set[tuple[str, bool]]:
    tests = (Test(seed=seed, **{"system": "etcd", "mode": "simulated", "time": "5s"} | options) for seed in range(40))
    return {(fault.family, fault.reject) for test in tests for fault in plan_of(setup_of(test)).faults}


@pytest.mark.parametrize("options", [{}, {"mode": "real", "network": "proxies"}])
def test_a_store_gets_resets_and_both_kinds_of_partition(options: dict[str, Any]) -> None:
    assert generated_faults(**options) >= {("partition", True), ("partition", False), ("packets.reset", False)}


def test_a_store_without_failover_keeps_all_its_fault_families(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(TEMPLATES / "store")
    assert generated_faults(system="kvstore:system") >= {("links.hold", False), ("clients.timeout", False)}


def test_named_faults_get_no_resets() -> None:
    assert generated_faults(faults="partition") == {("partition", True), ("partition", False)}


@pytest.mark.parametrize("options", [{"system": "raft"}, {"mode": "real", "network": "nftables"}])
def test_other_networks_get_neither(options: dict[str, Any]) -> None:
    assert generated_faults(**options).isdisjoint({("partition", True), ("packets.reset", False)})


def test_a_handwritten_schedule_is_kept_and_stored() -> None:
    schedule = (REJECTING, replace(REJECTING, unit=1, reject=False))
    test = Test(system="etcd", mode="simulated", seed=1, schedule=schedule)
    assert plan_of(setup_of(test)).faults == msgspec.convert(as_data(test), Test).schedule == schedule
    assert "reject" not in as_data(test)["schedule"][1]  # Run IDs of earlier releases are hashes of this data.


@pytest.mark.parametrize("fault", [REJECTING, replace(REJECTING, family="kill", shape="")])
def test_an_impossible_rejection_is_refused(fault: Fault) -> None:
    with pytest.raises(UsageError, match="`reject`"):
        prepare(Test(system="raft", seed=1, schedule=(fault,)))


def test_reports_name_the_choice() -> None:
    assert describe_targets(Unit(fault=REJECTING, grudge=(("a", "b"), ("b", "a")))) == "{a} / {b} (rejecting)"


def test_shrinking_keeps_only_the_rejections_that_the_failure_needs() -> None:
    test = Test(system="raft", seed=1, schedule=tuple(replace(REJECTING, unit=unit) for unit in range(3)))
    proposals = without_rejections(SimpleNamespace(run=SimpleNamespace(test=test)))
    next(proposals)
    proposals.send(True)
    assert [fault.reject for fault in proposals.send(False).schedule] == [False, True, False]


def test_shrinking_tries_small_tests_with_frequent_resets() -> None:
    resets = Fault(unit=1, family="packets.reset", at="1s", lasts="1s", rate=0.01)
    tests = [Test(system="raft", seed=1, schedule=schedule) for schedule in ((REJECTING,), (REJECTING, resets))]
    (proposal,) = with_frequent_resets(tests)
    assert proposal.schedule == (REJECTING, replace(resets, rate=FREQUENT_RATE))
