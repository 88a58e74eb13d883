"""Whatever a replica changes that it may not, its next message shows, even if no ballot or slot tells of it."""

from collections.abc import Callable

import pytest
from clusters.paxos_cluster import PaxosCluster

from splitbrain.systems.key_value import Reply, Store
from splitbrain.systems.paxos.replica import PaxosReplica

HEARTBEAT = 60
"""Milliseconds in which every replica hears of its leader once at least."""


def store(replica: PaxosReplica) -> Store:
    assert isinstance(replica.machine, Store)
    return replica.machine


def change_value(replica: PaxosReplica) -> None:
    store(replica).data["x"] = 2


def change_reply(replica: PaxosReplica) -> None:
    store(replica).replies["c0"] = Reply(0, "another")


def go_back(replica: PaxosReplica) -> None:
    replica.executed -= 1


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (change_value, "x is 2 here and 1 there"),
        (change_reply, "the last reply to c0 is number"),
        (go_back, "had executed slots up to"),
    ],
)
def test_replica_corruption_between_heartbeats_is_detected(change: Callable[[PaxosReplica], None], found: str) -> None:
    cluster = PaxosCluster()
    cluster.ask("write", 1)
    cluster.run(200)
    follower = next(name for name in cluster.names if name != cluster.leader)
    change(cluster.replica(follower))
    with pytest.raises(AssertionError, match=found):
        cluster.run(HEARTBEAT)


def test_replacing_a_chosen_command_is_detected() -> None:
    cluster = PaxosCluster()
    cluster.ask("write", 1)
    cluster.run(200)
    replica = cluster.replica(next(name for name in cluster.names if name != cluster.leader))
    slot = replica.executed + 1
    replica.chosen[slot] = ("c0", 0, "write", "x", 3, None)
    cluster.invoke("write", 2)
    with pytest.raises(AssertionError, match=f"in slot {slot}"):
        cluster.run(HEARTBEAT)
