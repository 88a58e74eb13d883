"""Paxos gets a last partition, which changes no other fault of its plan."""

from splitbrain import Test
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.setup.setup import setup_of


def test_the_last_partition_follows_the_random_faults():
    *drawn, last = (
        each for each in plan_of(setup_of(Test("paxos", faults="kill,partition"))).faults if not each.after_heal
    )
    assert (last.family, last.shape) == ("partition", "isolate")
    assert all(last.begins > (each.by or each.begins + each.lasts) for each in drawn)


def test_a_test_without_partitions_has_no_last_partition():
    assert {each.family for each in plan_of(setup_of(Test("paxos", faults="kill"))).faults} == {"kill"}
