"""Storage, syncs and kills: what is held, in which order it leaves, and what survives."""

import pytest
from scripted import MS, Cluster, fault, trigger, words

from splitbrain.bench.runtimes.actions import Arm, Completed, Undo
from splitbrain.bench.runtimes.node_simulator import NetworkProfile


def test_messages_of_a_syncing_handler_wait_for_the_sync() -> None:
    cluster = Cluster()
    cluster.tell("s1", "say before", "put k 1", "sync", "say after")
    cluster.run(20)
    assert sorted(cluster.said()) == [("after", 11.0), ("before", 11.0)]


def test_a_timer_set_by_a_syncing_handler_runs_from_when_its_sync_is_done() -> None:
    cluster = Cluster()
    cluster.tell("s1", "timer ring 5", "sync")
    cluster.run(30)
    assert cluster.said() == [("ring", 16.0)]


def test_a_handler_that_does_not_sync_is_not_held_for_its_writes() -> None:
    cluster = Cluster()
    cluster.tell("s1", "put k 1", "say now")
    cluster.run(20)
    assert cluster.said() == [("now", 1.0)]


def test_outputs_leave_in_the_order_of_the_handlers_and_the_node_continues_meanwhile() -> None:
    cluster = Cluster()
    cluster.tell("s1", "put k 1", "sync", "tell s2 first")
    cluster.run(5)
    cluster.tell("s1", "role busy", "tell s2 second")
    cluster.run(2)
    assert cluster.sim.roles()["s1"] == "busy"
    cluster.run(20)
    assert sorted(cluster.said()) == [("first", 11.0), ("second", 11.0)]


def test_syncs_of_a_node_finish_one_after_the_other() -> None:
    cluster = Cluster()
    cluster.tell("s1", "sync", "say one")
    cluster.run(5)
    cluster.tell("s1", "sync", "say two", thread=1)
    cluster.run(30)
    assert cluster.said() == [("one", 11.0), ("two", 16.0)]


def test_a_short_sync_does_not_overtake_a_long_one() -> None:
    network = NetworkProfile(fastest=MS, slowest=MS, fastest_sync=MS, slowest_sync=100 * MS)
    for seed in range(10):
        cluster = Cluster(seed, network=network)
        for number in range(5):
            cluster.tell("s1", f"put k {number}", "sync")
            cluster.run(2)
        cluster.run(500)
        marks = [record["fields"] for record in cluster.sim.trace if record["kind"] == "sync"]
        assert marks == [1, 2, 3, 4, 5]


def test_a_kill_forgets_held_outputs_timers_and_memory_and_the_next_epoch_begins() -> None:
    cluster = Cluster()
    cluster.tell("s1", "role old", "timer ring 3")
    cluster.run(2)
    cluster.tell("s1", "put k 1", "sync", "say held")
    cluster.run(1.5)
    cluster.inject(0, "kill")
    assert cluster.sim.roles() == {"s2": ""}
    cluster.run(20)
    cluster.sim.perform(Undo(0))
    cluster.run(20)
    assert cluster.said() == []
    assert cluster.sim.roles() == {"s1": "", "s2": ""}
    assert [line.split(":")[0] for line in cluster.log("s1")] == ["epoch 0", "epoch 1"]


def survivors(seed: int) -> str:
    """What a node that is killed with one synced and three unsynced writes finds when it starts again."""
    cluster = Cluster(seed)
    cluster.tell("s1", "put synced 0", "sync")
    cluster.run(15)
    cluster.tell("s1", "put a 1", "put b 2", "put c 3")
    cluster.run(5)
    cluster.inject(0, "kill")
    cluster.sim.perform(Undo(0))
    return cluster.log("s1")[-1]


def test_a_kill_keeps_none_or_a_prefix_of_the_unsynced_writes() -> None:
    found = [survivors(seed) for seed in range(60)]
    assert set(found) == {
        "epoch 1: synced=0",
        "epoch 1: a=1 synced=0",
        "epoch 1: a=1 b=2 synced=0",
        "epoch 1: a=1 b=2 c=3 synced=0",
    }
    assert 15 < found.count("epoch 1: synced=0") < 45
    assert found[7] == survivors(7)


def test_a_write_after_the_sync_call_is_not_covered_by_it() -> None:
    found = set()
    for seed in range(20):
        cluster = Cluster(seed)
        cluster.tell("s1", "put early 1", "sync", "put late 2")
        cluster.run(15)
        cluster.inject(0, "kill")
        cluster.sim.perform(Undo(0))
        found.add(cluster.log("s1")[-1])
    assert found == {"epoch 1: early=1", "epoch 1: early=1 late=2"}


@pytest.mark.parametrize(
    ("moment", "type_", "sent", "durable"),
    [
        ("sync_start", "Do", [], False),
        ("sync_done", "Do", [], True),
        ("before_send", "Said", [], True),
        ("after_send", "Said", ["first"], True),
    ],
)
def test_a_trigger_kills_at_exactly_its_point(moment: str, type_: str, sent: list[str], durable: bool) -> None:
    kept = set()
    for seed in range(12):
        cluster = Cluster(seed)
        cluster.sim.perform(Arm(fault(0, "kill", on="trigger", at=trigger(moment, type_))))
        cluster.tell("s1", "put k 1", "sync", "say first", "say second")
        cluster.run(30)
        assert words(cluster.said()) == sent
        assert [effect.targets for effect in cluster.sim.effects] == [("s1",)]
        cluster.sim.perform(Undo(0))
        kept.add(cluster.log("s1")[-1])
    assert ("epoch 1:" in kept) is not durable
    assert "epoch 1: k=1" in kept


def test_a_node_paused_between_two_outputs_sends_the_rest_when_it_continues() -> None:
    cluster = Cluster()
    cluster.sim.perform(Arm(fault(0, "pause", on="trigger", at=trigger("before_send", "Said", n=2))))
    cluster.tell("s1", "say first", "say second", "say third")
    cluster.run(10)
    assert words(cluster.said()) == ["first"]
    cluster.sim.perform(Undo(0))
    cluster.run(10)
    assert sorted(cluster.said()) == [("first", 1.0), ("second", 10.0), ("third", 10.0)]


def test_a_node_paused_after_an_output_does_not_send_it_again() -> None:
    cluster = Cluster()
    cluster.sim.perform(Arm(fault(0, "pause", on="trigger", at=trigger("after_send", "Said"))))
    cluster.tell("s1", "say first", "say second")
    cluster.run(10)
    cluster.sim.perform(Undo(0))
    cluster.run(10)
    assert cluster.said() == [("first", 1.0), ("second", 10.0)]


def test_a_sync_of_an_earlier_epoch_is_ignored() -> None:
    cluster = Cluster()
    cluster.tell("s1", "put k 1", "sync", "say old")
    cluster.run(5)
    cluster.inject(0, "kill")
    cluster.sim.perform(Undo(0))
    cluster.tell("s1", "put k 2", "sync", "say new")
    cluster.run(30)
    assert cluster.said() == [("new", 16.0)]


def test_a_sync_that_finishes_during_a_pause_is_durable_but_its_outputs_wait() -> None:
    cluster = Cluster()
    cluster.tell("s1", "put k 1", "sync", "say held")
    cluster.run(5)
    cluster.inject(0, "pause")
    cluster.run(20)
    assert cluster.said() == []
    cluster.inject(1, "kill")
    cluster.sim.perform(Undo(1))
    assert cluster.log("s1")[-1] == "epoch 1: k=1"
    cluster.run(20)
    assert cluster.said() == []


def test_a_response_is_reported_when_it_leaves() -> None:
    cluster = Cluster()
    operation = cluster.tell("s1", "say done")
    assert cluster.run(10) == [Completed(operation, "ok", "done", None)]
    assert cluster.sim.now == 10 * MS
