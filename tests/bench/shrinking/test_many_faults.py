"""Faults that only trigger or delay other faults do not survive shrinking."""

import pytest
from setups import hints_for
from stored_plans import stored

from splitbrain import Request, run
from splitbrain.bench.shrinking.many_faults import unchained_faults, with_one_fault_less
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.reports.model.failure import has_same_failure


def hints_with(schedule):
    requests = [Request("get", "x", thread=0, at="1500ms")]
    return hints_for(run("sharded", seed=0, schedule=schedule, requests=requests, time="2s"))


@pytest.mark.parametrize("moment", ["before_send", "after_send", "deliver"])
def test_unchained_faults_hit_the_same_servers_at_the_same_times(moment):
    at_leader = Trigger(moment=moment, node="primaries", n=5, follows=0)
    chained = hints_with([
        Fault(family="pause", on="one", at="500ms", lasts="1s", until=Trigger(moment="start", follows=1)),
        Fault(family="partition", shape="isolate", on="trigger", at=at_leader, lasts="100ms"),
        Fault(family="kill", on="unit:1", at=Trigger(moment="stop", follows=1, wait="5ms"), lasts="100ms"),
    ])  # fmt: skip
    test = next(unchained_faults(chained))
    assert [fault.refers_to for fault in test.schedule] == [set()] * 3
    unchained = hints_for(run(test))
    assert unchained.spans == chained.spans
    assert unchained.run.timing.aimed_at == chained.run.timing.aimed_at


def test_a_longer_fault_can_replace_the_next_one():
    hints = hints_with([Fault(family="pause", on="m1", at=at, lasts="100ms") for at in ("500ms", "700ms")])
    first, second = hints.run.test.schedule
    schedules = [test.schedule for test in with_one_fault_less(hints)]
    extended = Fault(unit=0, family="pause", on="m1", at=first.at, lasts="300ms")
    assert schedules == [(second,), (first,), (extended,)]


@pytest.mark.slow
@pytest.mark.long
def test_a_long_chain_shrinks_to_a_few_faults():
    failure = run(stored("chained faults"))
    assert sum(bool(fault.refers_to) for fault in failure.plan.faults) > 10
    small = shrink(failure).result
    assert has_same_failure(failure, small)
    assert small.record.faults_begun <= 4
