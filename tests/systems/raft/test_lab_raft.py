"""Scenarios of the courses that demand more of the bundled Raft than the lab's handout does."""

import pytest
from clusters.raft_cluster import RaftCluster

from splitbrain.systems.raft.messages import BATCH, COMPACT

# 3A: leader election


@pytest.mark.parametrize("servers", [3, 5])
def test_a_leader_keeps_its_term_without_faults(servers: int) -> None:
    cluster = RaftCluster(servers=servers)
    leader = cluster.leader
    term = cluster.replica(leader).term
    cluster.run(3000)
    assert {cluster.replica(name).term for name in cluster.names} == {term}
    assert cluster.leader == leader


def test_reelection() -> None:
    cluster = RaftCluster(servers=3)
    first = cluster.leader
    cut = cluster.inject("partition", first, shape="isolate-fully")
    cluster.run(1000)
    second = cluster.leader
    assert second != first
    cluster.undo(cut)  # the old leader comes back, and disturbs nobody
    cluster.run(500)
    assert cluster.leader == second
    assert cluster.replica(first).state == "follower"
    away = [cluster.inject("partition", name, shape="isolate-fully") for name in (second, cluster.others[0])]
    cluster.run(2000)
    assert "leader" not in cluster.sim.roles().values()
    cluster.undo(away[0])
    cluster.run(1000)
    assert cluster.leader
    cluster.undo(away[1])
    cluster.run(1000)
    assert list(cluster.sim.roles().values()).count("leader") == 1


# 3B: log


def test_basic_agreement() -> None:
    cluster = RaftCluster(servers=3)
    for number in range(3):
        before = max(replica.commit for replica in map(cluster.replica, cluster.names))
        cluster.ask("put", str(number))
        assert cluster.replica(cluster.leader).commit == before + 1
    cluster.run(100)
    assert len(cluster.logs()) == 1


def test_every_command_is_sent_to_every_server_just_once() -> None:
    cluster = RaftCluster(servers=3, clients=1)
    begun = cluster.sim.now
    for number in range(10):
        cluster.ask("put", chr(97 + number) * 5000)
    sent = [
        str(entry["command"])
        for record in cluster.sim.trace
        if record["kind"] == "deliver" and record["type"] == "AppendEntries" and record["time"] > begun
        for entry in record["fields"]["entries"]
    ]
    assert 2 * 10 * 5000 <= sum(map(len, sent)) <= 2 * 10 * 5000 + 10_000


def test_a_leader_backs_up_quickly_over_wrong_logs() -> None:
    """Figure 7: two logs have much that was never committed. One message for each term is enough to find the place."""
    cluster = RaftCluster(servers=5, clients=50)
    cluster.settle()
    first = cluster.leader
    one, *rest = cluster.others
    first_cut = cluster.part([first, one], rest)
    for thread in range(25):
        cluster.invoke("append", "x", key="lost", thread=thread)
    cluster.run(100)
    assert cluster.replica(one).log.last - cluster.replica(one).commit >= 25
    cluster.run(600)
    second = cluster.leader
    assert second in rest
    kept = [cluster.invoke("append", "y", key="kept", thread=thread) for thread in range(25, 50)]
    cluster.run(500)
    assert all(cluster.answered(kept))
    begun = cluster.sim.now
    cluster.mend(first_cut)
    cluster.run(500)
    assert len(cluster.logs()) == 1
    assert cluster.deliveries("Conflict", after=begun, src=one) + cluster.deliveries("Conflict", begun, src=first) <= 6


def test_counts_of_messages() -> None:
    """Few messages to elect a leader, to agree, and to be idle."""
    cluster = RaftCluster(servers=3, clients=10)
    assert 1 <= cluster.deliveries("RequestVote") <= 30
    begun = cluster.sim.now
    operations = [cluster.invoke("append", "x", thread=thread) for thread in range(10)]
    cluster.run(100)
    assert all(cluster.answered(operations))
    assert cluster.deliveries("AppendEntries", after=begun) <= (10 + 1 + 3) * 3
    idle = cluster.sim.now
    cluster.run(1000)
    assert cluster.deliveries("AppendEntries", after=idle) + cluster.deliveries("RequestVote", after=idle) <= 60


# 3D: log compaction


def test_snapshots_keep_the_log_short() -> None:
    cluster = RaftCluster(servers=3, clients=1)
    for number in range(5 * COMPACT):
        cluster.ask("append", f"{number} ", key=f"k{number % 5}")
    cluster.run(100)
    for replica in map(cluster.replica, cluster.names):
        assert COMPACT <= len(replica.log.entries) <= 2 * COMPACT + BATCH
        assert replica.snapshot.index >= 4 * COMPACT
        assert len(replica.machine.snapshot()[0]) == 5  # type: ignore[index,arg-type]


@pytest.mark.parametrize("crash", [False, True])
@pytest.mark.parametrize("rate", [0.0, 0.1])
def test_a_lagging_follower_gets_a_snapshot(crash: bool, rate: float) -> None:
    cluster = RaftCluster(seed=2, servers=3, clients=1)
    cluster.inject("messages.loss", "all", rate=rate)
    text = ""
    for turn in range(3):
        victim = cluster.leader if turn == 1 else cluster.others[0]
        fault = cluster.inject("kill", victim) if crash else cluster.inject("partition", victim, shape="isolate-fully")
        for number in range(3 * COMPACT):
            text += f"{number} "
            assert cluster.ask("append", f"{number} ") == text
        begun = cluster.sim.now
        cluster.undo(fault)
        cluster.run(1000)
        assert cluster.deliveries("InstallSnapshot", after=begun, dst=victim) > 0
        assert cluster.replica(victim).applied == cluster.replica(cluster.leader).applied
    assert cluster.ask("get") == text


def test_all_servers_restart_from_snapshots() -> None:
    cluster = RaftCluster(servers=3, clients=1)
    text = ""
    for number in range(3 * COMPACT):
        text += f"{number} "
        cluster.ask("append", f"{number} ")
        if number % COMPACT == COMPACT - 1:
            cluster.mend(cluster.kill(cluster.names))
            applied = [cluster.replica(name).applied for name in cluster.names]
            assert applied == [cluster.replica(name).snapshot.index for name in cluster.names]
            assert sorted(applied)[1] >= number + 1 - COMPACT
    assert cluster.ask("get") == text
