"""Scenarios of the courses that demand more of the bundled primary-backup store than the lab's handout does."""

import random

import pytest
from clusters.store_cluster import MS, SECOND, StoreCluster

from splitbrain.nemesis.fault import Trigger


def test_one_client_sees_its_own_operations() -> None:
    cluster = StoreCluster()
    assert cluster.ask("read") is None
    cluster.ask("write", 1)
    assert cluster.ask("cas", (1, 2)) is True
    assert cluster.ask("cas", (1, 3)) is False
    assert cluster.ask("read") == 2
    assert cluster.ask("get", key="y") == ""
    cluster.ask("put", "a", key="y")
    assert cluster.ask("append", "b", key="y") == "ab"
    assert cluster.ask("get", key="y", thread=1) == "ab"


@pytest.mark.parametrize("servers", [1, 2, 3, 5])
def test_any_number_of_servers_serves(servers: int) -> None:
    cluster = StoreCluster(servers=servers)
    cluster.ask("write", 1)
    assert cluster.ask("read", thread=1) == 1


def test_a_write_that_only_a_dead_primary_had_is_executed_again() -> None:
    cluster = StoreCluster()
    cluster.ask("write", 1)
    primary, backup = cluster.server("primary"), cluster.server("backup")
    unit = cluster.inject("partition", backup, shape="isolate")
    before = cluster.sim.now
    write = cluster.invoke("write", 2)
    cluster.run(20)
    assert cluster.deliveries("Request", dst=primary, after=before) == 1
    cluster.inject("kill", primary)
    cluster.undo(unit)
    cluster.run(2000, until=write)
    assert cluster.server("primary") == backup
    assert cluster.ask("read", thread=1) == 2


@pytest.mark.parametrize("nth", range(1, 8))
def test_a_primary_that_dies_before_its_nth_reply_has_nothing_done_twice(nth: int) -> None:
    """MIT 6.824 of 2012, lockservice: the primary fails just before it replies, to request 1 to 7."""
    cluster = StoreCluster(clients=1)
    primary = cluster.server("primary")
    trigger = Trigger(moment="deliver", type="Accept", n=nth, node=primary)
    cluster.inject("kill", "trigger", at=trigger)
    for number in range(9):
        assert cluster.ask("append", f"{number} ") == "".join(f"{each} " for each in range(number + 1))
    assert primary not in cluster.sim.roles()


def test_a_partitioned_old_primary_does_not_respond() -> None:
    cluster = StoreCluster()
    cluster.ask("write", 1, thread=0)
    cluster.ask("read", thread=1)
    old = cluster.server("primary")
    unit = cluster.inject("partition", old, shape="isolate")
    read = cluster.invoke("read", thread=0)  # the client can reach everybody, and goes on to the new primary
    cluster.run(1000)
    assert cluster.answers[read].output == 1
    cluster.ask("write", 2, thread=1)
    assert cluster.sim.roles()[old] == "primary"
    assert cluster.deliveries("Forward", src=old, after=cluster.sim.now - 500 * MS) == 0
    assert cluster.ask("read", thread=0) == 2
    cluster.undo(unit)
    cluster.run(200)
    assert cluster.sim.roles()[old] == "idle"


def test_a_request_that_reaches_an_old_primary_late_is_not_answered_by_it() -> None:
    cluster = StoreCluster()
    cluster.ask("write", 1, thread=0)
    cluster.ask("read", thread=1)
    old = cluster.server("primary")
    slow = cluster.inject("messages.delay", "c0", rate=1.0, delay=4 * SECOND)
    read = cluster.invoke("read", thread=0)
    cluster.run(50)
    cluster.inject("partition", old, shape="isolate")
    cluster.run(1000)
    cluster.undo(slow)
    cluster.ask("write", 2, thread=1)
    written = cluster.sim.now
    cluster.run(5_000)
    assert read in cluster.answers
    assert cluster.deliveries("Request", dst=old, after=written) > 0
    assert cluster.deliveries("Reply", src=old, after=written) == 0


def test_the_view_service_is_not_needed_as_long_as_nothing_fails() -> None:
    cluster = StoreCluster()
    cluster.ask("write", 1)
    unit = cluster.inject("partition", "vs", shape="isolate-fully")
    cluster.run(2_000)
    assert cluster.ask("read") == 1
    cluster.undo(unit)
    roles = cluster.sim.roles()
    cluster.run(1_000)
    assert cluster.sim.roles() == roles


@pytest.mark.slow
@pytest.mark.parametrize(("rate", "seed"), [(0.0, 0), (0.2, 1)])
def test_latency_is_bounded_under_repeated_crashes(rate: float, seed: int) -> None:
    cluster = StoreCluster(seed, clients=3, beyond_tolerance=False)
    cluster.inject("messages.loss", "all", rate=rate)
    chance = random.Random(seed)
    counters = dict.fromkeys(range(3), 0)
    pending: dict[int, tuple[int, int]] = {}
    longest = 0
    unit = None
    for step in range(2000):
        if step % 100 == 0:
            if unit is not None:
                cluster.undo(unit)
            unit = cluster.inject("kill", f"s{chance.randint(1, 3)}")
        for thread in range(3):
            operation, begun = pending.get(thread, (-1, 0))
            if operation < 0 or operation in cluster.answers:
                longest = max(longest, cluster.sim.now - begun if operation >= 0 else 0)
                pending[thread] = (
                    cluster.invoke("append", f"{counters[thread]} ", key=f"k{thread}", thread=thread),
                    cluster.sim.now,
                )
                counters[thread] += 1
        cluster.run(10)
    assert all(begun > cluster.sim.now - 5 * SECOND for _, begun in pending.values())
    assert longest < 5 * SECOND
    assert sum(effect.count for effect in cluster.sim.effects if effect.family == "kill") >= 5
    for thread, (operation, _) in pending.items():
        cluster.run(5_000, until=operation)
        expected = "".join(f"{number} " for number in range(counters[thread]))
        assert cluster.answers[operation].output == expected
