"""Whatever a server changes that it may not, its next message shows, even if no term, index or commit tells of it."""

from collections.abc import Callable

import pytest
from clusters.raft_cluster import RaftCluster

from splitbrain.systems.key_value import Reply
from splitbrain.systems.raft.messages import Entry
from splitbrain.systems.raft.replica import RaftReplica
from splitbrain.systems.raft.server import RaftStore

HEARTBEAT = 60
"""Milliseconds in which every follower hears of its leader once at least."""


def store(replica: RaftReplica) -> RaftStore:
    assert isinstance(replica.machine, RaftStore)
    return replica.machine


def change_value(replica: RaftReplica) -> None:
    store(replica).data["x"] = 2


def change_reply(replica: RaftReplica) -> None:
    store(replica).replies["c0"] = Reply(0, "another")


def change_vote(replica: RaftReplica) -> None:
    replica.voted_for = replica.me


def skip_entry(replica: RaftReplica) -> None:
    replica.applied += 1


def lose_entry(replica: RaftReplica) -> None:
    replica.log.entries[-1] = Entry(0, None)


@pytest.mark.parametrize(
    ("change", "found"),
    [
        (change_value, "x is 2 here and 1 there"),
        (change_reply, "the last reply to c0 is number"),
        (change_vote, "has voted for"),
        (skip_entry, "has applied 3 entries, but only 2 are committed"),
        (lose_entry, "lost an entry that it acknowledged in term 1: entry 2"),
    ],
)
def test_follower_corruption_between_heartbeats_is_detected(change: Callable[[RaftReplica], None], found: str) -> None:
    cluster = RaftCluster()
    cluster.ask("write", 1)
    cluster.run(200)
    follower = next(name for name in cluster.others if cluster.replica(name).voted_for != name)
    change(cluster.replica(follower))
    with pytest.raises(AssertionError, match=found):
        cluster.run(HEARTBEAT)


def test_replacing_an_entry_within_its_term_is_detected() -> None:
    cluster = RaftCluster()
    cluster.ask("write", 1)
    cluster.run(200)
    replica = cluster.replica(cluster.others[0])
    cluster.invoke("write", 2)
    while replica.applied == replica.log.last:
        cluster.run(0.1)
    replica.log.entries[-1] = Entry(replica.term, ("c0", 1, "write", "x", 3, None))
    with pytest.raises(AssertionError, match="applies"):
        cluster.run(HEARTBEAT)
