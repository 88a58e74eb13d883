"""Scenarios of the courses that demand more of the bundled Paxos than the lab's handout does."""

import random

import pytest
from clusters.paxos_cluster import PaxosCluster

from splitbrain.systems.key_value import Store
from splitbrain.systems.paxos.replica import Status


def sides(cluster: PaxosCluster, minority: int) -> tuple[list[str], list[str]]:
    """The leader with others in a minority of this size, and the rest."""
    names = [cluster.leader, *(name for name in cluster.names if name != cluster.leader)]
    return names[:minority], names[minority:]


def test_02_one_client_sees_its_own_operations_and_all_logs_agree() -> None:
    cluster = PaxosCluster(servers=3)
    assert cluster.ask("get") == ""
    cluster.ask("put", "a")
    assert cluster.ask("append", "b") == "ab"
    assert cluster.ask("get", thread=1) == "ab"
    assert cluster.ask("read", key="r") is None
    assert cluster.ask("cas", (None, 1), key="r") is True
    assert cluster.ask("cas", (2, 3), key="r") is False
    for number in range(50):
        cluster.ask("append", f"{number} ", key="y")
        cluster.check_logs()
    cluster.run(200)
    for replica in map(cluster.replica, cluster.names):
        assert replica.status(1) is Status.CLEARED
        assert replica.status(replica.executed + 1) is Status.EMPTY
        assert replica.executed == 57


@pytest.mark.parametrize("servers", [1, 2, 3, 4, 5, 7])
def test_03_any_number_of_servers_serves(servers: int) -> None:
    cluster = PaxosCluster(servers=servers)
    cluster.ask("write", 1)
    assert cluster.ask("read", thread=1) == 1


@pytest.mark.slow
def test_10_a_command_costs_few_messages() -> None:
    cluster = PaxosCluster(clients=1)
    cluster.ask("get")  # the client knows the leader
    begun = cluster.sim.now
    for number in range(250):
        cluster.ask("put", str(number))
        cluster.ask("get")
    delivered = sum(record["kind"] == "deliver" and record["time"] > begun for record in cluster.sim.trace)
    assert delivered <= 500 * 12  # the lab allows 15 for each server, 75
    assert cluster.deliveries("Accept", after=begun) == 500 * 4
    assert cluster.deliveries("Prepare", after=begun) == 0  # the leader is stable


def test_11_the_log_is_kept_for_an_isolated_server_and_then_discarded() -> None:
    cluster = PaxosCluster(clients=1)
    away = next(name for name in cluster.names if name != cluster.leader)
    cut = cluster.inject("partition", away, shape="isolate-fully")
    for number in range(20):
        cluster.ask("put", "x" * 1000, key=f"k{number % 10}")
    slots = {name: len(cluster.replica(name).votes) for name in cluster.names}
    assert all(count >= 20 for name, count in slots.items() if name != away)
    cluster.undo(cut)
    cluster.run(1000)
    for name in cluster.names:
        replica = cluster.replica(name)
        assert replica.status(20) is Status.CLEARED
        assert len(replica.votes) == len(replica.chosen) == 0


@pytest.mark.slow
def test_16_latency_is_bounded_when_the_leader_is_isolated_and_healed() -> None:
    cluster = PaxosCluster(clients=3)
    cuts: list[int] = []

    def disturb(step: int) -> None:
        if step == 100:
            cuts.extend(cluster.part(*sides(cluster, 2)))
        if step == 300:
            cluster.mend(cuts)

    assert cluster.keep_asking(5000, threads=3, disturb=disturb) < 3000


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "every", "longest"), [(0.0, 2000, 2000), (0.2, 2000, 2000), (0.2, 200, 5000)])
def test_17_to_19_latency_is_bounded_while_partitions_move(rate: float, every: int, longest: int) -> None:
    cluster = PaxosCluster(seed=3, clients=3)
    loss = cluster.inject("messages.loss", "all", rate=rate)
    chance, cuts = random.Random(1), list[int]()

    def disturb(step: int) -> None:
        if step % (every // 20) == 0:
            cluster.mend(cuts)
            names = chance.sample(cluster.names, 5)
            cuts[:] = cluster.part(names[:2], names[2:])

    assert cluster.keep_asking(10_000, threads=3, every=20, disturb=disturb) < longest
    cluster.mend([*cuts, loss])
    cluster.run(1000)
    assert cluster.ask("put", "new") is None
    cluster.check_logs()


def test_23_a_value_that_a_quorum_may_have_chosen_survives_two_changes_of_the_leader() -> None:
    """The first leader reaches one other only; its value must win over the noops and commands of later ones."""
    cluster = PaxosCluster(seed=2, clients=2)
    cluster.ask("put", "old")
    first = cluster.leader
    second, *rest = (name for name in cluster.names if name != first)
    cut = cluster.part([first, second], rest)
    lonely = cluster.invoke("append", " first", thread=0)
    cluster.run(30)
    slot = cluster.replica(second).executed + 1
    assert cluster.replica(second).status(slot) is Status.ACCEPTED
    cluster.mend(cut)
    cluster.inject("kill", first)
    cluster.inject("kill", rest[0])
    cluster.run(2000)  # the three that are left settle what the second has voted for
    assert cluster.leader in (second, *rest[1:])
    assert cluster.ask("get", thread=1) == "old first"
    cluster.run(2000, until=lonely)
    assert cluster.outputs([lonely]) == ["old first"]
    cluster.check_logs()


def test_24_holes_are_filled() -> None:
    """The leader reaches nobody with a command, then one server with the next one, which alone survives it."""
    cluster = PaxosCluster(seed=2, clients=3)
    cluster.ask("put", "a", key="z", thread=2)
    leader = cluster.leader
    voter, *rest = (name for name in cluster.names if name != leader)
    cluster.ask("get", key="z", thread=0)
    cluster.ask("get", key="z", thread=1)
    alone = cluster.part([leader], [voter, *rest])
    cluster.invoke("put", "lost", key="x", thread=0)
    cluster.run(10)
    hole = cluster.replica(leader).next - 1
    cluster.mend(alone)
    both = cluster.part([leader, voter], rest)
    cluster.invoke("put", "kept", key="y", thread=1)
    cluster.run(10)
    assert cluster.replica(voter).status(hole) is Status.EMPTY
    assert cluster.replica(voter).status(hole + 1) is Status.ACCEPTED
    cluster.inject("kill", leader)
    cluster.inject("partition", "c0", shape="clients")  # nobody asks for the first command again
    cluster.mend(both)
    cluster.run(1500)
    assert cluster.ask("get", key="y", thread=2) == "kept"
    cluster.run(200)
    for name in (voter, *rest):
        assert cluster.replica(name).executed > hole + 1
    cluster.check_logs()


def test_27_a_group_of_one_takes_six_messages_for_three_commands() -> None:
    cluster = PaxosCluster(servers=1, clients=1)
    begun = cluster.sim.now
    for number in range(3):
        cluster.ask("append", str(number))
    delivered = sum(record["kind"] == "deliver" and record["time"] > begun for record in cluster.sim.trace)
    assert delivered == 6


def test_applied_log_entries_are_discarded() -> None:
    """MIT's kvpaxos, done: memory after many puts is what the servers hold, not what they were told."""
    cluster = PaxosCluster(servers=3, clients=1)
    for number in range(100):
        cluster.ask("put", "x" * 1000, key=f"k{number % 5}")
    cluster.run(300)
    for name in cluster.names:
        replica = cluster.replica(name)
        assert not replica.votes
        assert not replica.chosen
        assert isinstance(replica.machine, Store)
        assert len(replica.machine.data) == 5
