"""Scenarios of the courses that demand more of the bundled store on Raft than the lab's handout does."""

import pytest
from clusters.raft_cluster import RaftCluster

from splitbrain.bench.definition.test import Test
from splitbrain.bench.pipeline.run import run
from splitbrain.support.units import SECOND
from splitbrain.systems.raft.messages import BATCH, COMPACT

# 4A: the replicated state machine, here under the store


def test_submissions_to_a_leader_in_a_minority_wait_and_return_soon_after_heal() -> None:
    """LeaderPartition: a hundred submits do not commit there, and all are answered within a second of heal."""
    cluster = RaftCluster(clients=100, seed=4)
    for thread in range(100):
        cluster.ask("get", thread=thread)  # everybody knows the leader
    leader = cluster.leader
    minority = [leader, cluster.others[0]]
    clients = ",".join(f"c{thread}" for thread in range(100))
    cuts = [
        cluster.inject("partition", ",".join([clients, *minority]), shape="isolate-fully"),
        cluster.inject("partition", ",".join(minority), shape="isolate"),
    ]
    committed = cluster.replica(leader).commit
    stuck = [cluster.invoke("append", f"{thread} ", key="k", thread=thread) for thread in range(100)]
    cluster.run(2000)
    assert not any(cluster.answered(stuck))
    assert [cluster.replica(name).commit for name in minority] == [committed] * 2
    cluster.mend(cuts)
    cluster.run(1000)
    assert all(cluster.answered(stuck))
    assert sorted(str(cluster.ask("get", key="k")).split()) == sorted(map(str, range(100)))


def test_a_restart_replays_the_log_to_the_same_state() -> None:
    """RestartReplay: everybody is down, and is then where they were, with what was submitted since."""
    cluster = RaftCluster(servers=3, clients=1)
    for number in range(100):
        cluster.ask("append", f"{number} ")
    cluster.mend(cluster.kill(cluster.names))
    assert cluster.ask("append", "on") == "".join(f"{number} " for number in range(100)) + "on"
    cluster.run(200)
    assert len({repr(cluster.replica(name).machine.snapshot()) for name in cluster.names}) == 1


# 4C: with snapshots


def test_a_lagging_server_gets_a_snapshot_and_can_lead() -> None:
    cluster = RaftCluster(servers=3)
    away = cluster.others[0]
    cut = cluster.inject("partition", away, shape="isolate-fully")
    for number in range(5 * COMPACT):
        cluster.ask("put", str(number), key=f"k{number}")
    cluster.undo(cut)
    cluster.run(1000)
    assert cluster.deliveries("InstallSnapshot", dst=away) > 0
    cluster.inject("kill", next(name for name in cluster.others if name != away))
    assert cluster.ask("get", key="k0") == "0"


def test_logs_and_snapshots_stay_small() -> None:
    cluster = RaftCluster(servers=3, clients=1)
    for number in range(20 * COMPACT):
        cluster.ask("put", str(number))
        cluster.ask("put", "")
    for name in cluster.names:
        replica = cluster.replica(name)
        assert len(replica.log.entries) <= 2 * COMPACT + BATCH
        values, replies = replica.snapshot.state  # type: ignore[misc,str-unpack]
        assert len(values) <= 1  # type: ignore[arg-type]
        assert len(replies) == 1, "one reply for each client, however many it got"  # type: ignore[arg-type]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_fifteen_clients_seven_servers_random_keys_everything_at_once_linearizable(seed: int) -> None:
    record = run(
        Test(system="raft", workload="kv", seed=seed, servers=7, clients=15, keys=5, operations=600, time=60 * SECOND)
    ).record
    assert record.grade == "valid", record.sentence
