"""Scenarios of the courses that demand more of the bundled sharded store than the lab's handout does."""

import pytest
from clusters.sharded_cluster import GROUPS, KEYS, ShardedCluster

from splitbrain.systems.sharded import on_raft, system
from splitbrain.systems.sharded.configuration import SHARDS, shard_of
from splitbrain.systems.system import System


def test_04_shards_move_on_a_move() -> None:
    cluster = ShardedCluster()
    cluster.put_all()
    for shard in range(SHARDS):
        cluster.order("move", (shard, "g2"))
    cluster.run(1000)
    cluster.down(GROUPS["g1"])
    cluster.get_all()


@pytest.mark.slow
@pytest.mark.parametrize("rate", [0.0, 0.2])
def test_06_latency_is_under_2_s_while_minorities_are_isolated(rate: float) -> None:
    cluster = ShardedCluster(clients=4)
    cluster.inject("messages.loss", "all", rate=rate)
    cuts: list[int] = []

    def disturb(step: int) -> None:
        if step % 100 == 0:
            cluster.up(cuts)
            number = step // 100 % 3
            names = [names[number] for names in GROUPS.values()]
            cuts[:] = [cluster.inject("partition", name, shape="isolate") for name in (*names, f"m{number + 1}")]

    assert cluster.keep_asking(12_000, 4, disturb) < (2000 if rate == 0 else 4000)


@pytest.mark.slow
@pytest.mark.parametrize("rate", [0.0, 0.2])
def test_07_to_09_latency_is_under_4_s_while_shards_keep_moving(rate: float) -> None:
    cluster = ShardedCluster(clients=5)
    cluster.inject("messages.loss", "all", rate=rate)
    orders: list[int] = []

    def disturb(step: int) -> None:
        if step % 25 == 0 and all(order in cluster.answers for order in orders):
            turn = step // 25
            orders.append(cluster.invoke("move", (turn % SHARDS, f"g{1 + turn // SHARDS % 2}"), "configuration", 4))

    assert cluster.keep_asking(12_000, 4, disturb) < 4000
    assert len(cluster.master.history) > 8


def test_a_server_that_misses_changes_catches_up() -> None:  # 2021 MissChange
    cluster = ShardedCluster()
    cluster.put_all()
    down = cluster.down(["g1s1", "g2s1", "g3s1"])
    cluster.run(500)
    for f, group in [("join", "g3"), ("leave", "g1"), ("join", "g1"), ("leave", "g2")]:
        cluster.order(f, group)
    cluster.get_all()
    cluster.up(down)
    cluster.run(1500)
    cluster.down(["g1s2", "g3s2"])
    cluster.run(500)
    cluster.get_all()


@pytest.mark.parametrize("tested", [system, on_raft], ids=["paxos", "raft"])
def test_everything_is_still_there_after_all_servers_were_down(tested: System) -> None:  # 2021 Snapshot, 2025 Shutdown
    cluster = ShardedCluster(system=tested)
    cluster.put_all()
    cluster.order("join", "g3")
    everybody = cluster.down(
        [f"m{number}" for number in (1, 2, 3)] + [name for names in GROUPS.values() for name in names]
    )
    cluster.run(1000)
    cluster.up(everybody)
    cluster.run(1500)
    cluster.get_all()
    cluster.order("leave", "g1")
    cluster.get_all()


@pytest.mark.parametrize("tested", [system, on_raft], ids=["paxos", "raft"])
def test_a_group_deletes_shards_after_handoff(tested: System) -> None:  # 2021 Challenge1Delete, 2025 DeleteBasic
    cluster = ShardedCluster(system=tested)
    cluster.put_all()
    for turn in range(4):
        cluster.order("join" if turn % 2 == 0 else "leave", "g3")
        cluster.run(1000)
    stores = [cluster.store(group) for group in GROUPS]
    assert cluster.settled()
    assert sum(len(shard.data) for store in stores for shard in store.shards.values()) == len(KEYS)


@pytest.mark.slow
def test_many_gets_are_answered_while_shards_move_back_and_forth() -> None:  # 2025 ProgressJoin
    cluster = ShardedCluster()
    cluster.put_all()
    still = [key for key in KEYS if shard_of(key) == 0]
    owner = cluster.master.history[-1].owners[0]
    begun, gets = cluster.sim.now, 0
    while cluster.sim.now < begun + 4_000_000_000:
        if gets % 20 == 0:
            cluster.invoke("move", (1 + gets // 20 % 5, "g1" if gets // 100 % 2 else "g2"), "configuration", 1)
        cluster.get_all(still[:1])
        gets += 1
    assert gets >= 100
    assert cluster.master.history[-1].owners[0] == owner


def test_a_server_of_the_master_that_was_cut_off_is_not_believed() -> None:  # 2025 PartitionControllerJoin
    cluster = ShardedCluster()
    cluster.put_all()
    stale = cluster.leader(["m1", "m2", "m3"])
    cut = cluster.inject("partition", stale, shape="isolate")
    cluster.run(1000)
    cluster.order("join", "g3")
    cluster.order("leave", "g1")
    cluster.run(1000)
    cluster.undo(cut)
    cluster.get_all()
    cluster.run(1000)
    assert cluster.settled()
    assert cluster.configuration() == cluster.master.history[-1]


@pytest.mark.parametrize("down_too", [False, True])
def test_a_server_may_lose_its_disk_while_shards_move(
    down_too: bool,
) -> None:  # 2015 diskv: one lost, one lost one down
    cluster = ShardedCluster()
    cluster.put_all()
    lost = cluster.lose_disk("g1s1")
    down = cluster.down(["g1s2"] if down_too else [])
    cluster.order("join", "g3")
    cluster.undo(lost)
    cluster.run(300)
    cluster.up(down)
    cluster.run(3000)
    cluster.get_all()
    cluster.down(["g1s3"])
    cluster.run(1000)
    cluster.get_all()


def test_a_server_of_the_master_may_lose_its_disk() -> None:  # 2015 diskv, of the master
    cluster = ShardedCluster()
    cluster.order("join", "g3")
    before = cluster.configuration()
    cluster.undo(cluster.lose_disk("m1"))
    cluster.run(2000)
    cluster.down(["m2"])
    cluster.run(1000)
    assert cluster.configuration() == before
    assert cluster.order("leave", "g1") is True
