"""Lost and damaged disks, crashes for good, wrong clocks, what is kept back, administration, faults that follow."""

from collections.abc import Mapping
from random import Random

from scripted import MODEL, MS, Cluster, fault, trigger, words

from splitbrain.bench.runtimes.actions import Arm, Heal, Injected, Undo, Undone
from splitbrain.histories.operation import Value
from splitbrain.systems.node import Node
from splitbrain.systems.system import FaultModel, Tolerance


def survivors(family: str, seed: int, *steps: str) -> str:
    """What the node finds on its disk after a fault of the family."""
    cluster = Cluster(seed, beyond_tolerance=True)
    cluster.tell("s1", *steps)
    cluster.run(5)
    cluster.inject(0, family)
    cluster.sim.perform(Undo(0))
    return cluster.log("s1")[-1]


def test_disk_loss_removes_synced_data() -> None:
    cluster = Cluster(beyond_tolerance=True)
    cluster.tell("s1", "put k 1", "sync")
    cluster.run(30)
    cluster.inject(0, "disk.loss")
    cluster.sim.perform(Undo(0))
    assert cluster.log("s1")[-1] == "epoch 1:"


def test_writes_survive_in_any_combination_if_they_are_reordered_and_only_as_a_prefix_otherwise() -> None:
    steps = ("put a 1", "put b 1", "put c 1")
    prefixes = {"epoch 1:", "epoch 1: a=1", "epoch 1: a=1 b=1", "epoch 1: a=1 b=1 c=1"}
    assert {survivors("kill", seed, *steps) for seed in range(60)} == prefixes
    everything = {survivors("disk.reorder", seed, *steps) for seed in range(60)}
    assert len(everything) == 8
    assert prefixes < everything


def test_a_torn_write_keeps_a_prefix() -> None:
    found = {survivors("disk.torn", seed, "put k abcdef") for seed in range(60)}
    whole = {"epoch 1:"} | {f"epoch 1: k={'abcdef'[:length]}" for length in range(7)}
    assert found <= whole
    assert len(found) > 4


def test_a_crash_is_permanent() -> None:
    cluster = Cluster(beyond_tolerance=True)
    cluster.inject(0, "crash")
    cluster.sim.perform(Undo(0))
    cluster.sim.perform(Heal())
    cluster.tell("s1", "say hello")
    cluster.tell("s2", "say here", thread=1)
    cluster.run(50)
    assert words(cluster.said()) == ["here"]
    assert cluster.sim.effects[0].count == 1


def test_a_clock_that_drifts_shows_another_time_and_its_timers_run_on_it() -> None:
    cluster = Cluster(beyond_tolerance=True)
    cluster.tell("s1", "timer ring 100")
    cluster.run(51)
    cluster.inject(0, "clock.drift", rate=0.5)
    gain = cluster.sim.effects[0].detail
    cluster.run(200)
    [(_, rang)] = cluster.said()
    rate = 1 + float(gain.split()[1].rstrip("%")) / 100
    assert abs(50 + (rang - 51) * rate - 100) < 0.1, "half of the time has passed by a clock that was right"
    cluster.tell("s1", "clock")
    cluster.run(5)
    shown = float(words(cluster.said())[-1])
    assert abs(51 + 201 * rate - shown) <= 1


def test_a_clock_keeps_its_offset_after_drift_ends() -> None:
    cluster = Cluster(beyond_tolerance=True)
    cluster.inject(0, "clock.drift", rate=0.5)
    cluster.run(100)
    cluster.sim.perform(Undo(0))
    cluster.tell("s1", "clock")
    cluster.run(100)
    cluster.tell("s1", "clock")
    cluster.run(100)
    first, second = (float(word) for word in words(cluster.said()))
    assert abs(first - 101) > 20
    assert abs(second - first - 100) <= 1


def test_a_clock_steps_and_steps_back_and_timers_do_not_notice() -> None:
    cluster = Cluster(beyond_tolerance=True)
    cluster.tell("s1", "timer ring 50")
    cluster.run(1)
    cluster.inject(0, "clock.jump", delay=1000 * MS)
    cluster.tell("s1", "clock")
    cluster.run(100)
    cluster.sim.perform(Undo(0))
    cluster.tell("s1", "clock", thread=1)
    cluster.run(10)
    (jumped, _), (ring, rang), (right, _) = cluster.said()
    assert ring == "ring"
    assert rang == 51
    assert abs(float(jumped) - 2) >= 500
    assert right == "102"


def test_clock_error_stays_within_the_fault_model() -> None:
    model = FaultModel({"server": Tolerance(drift=0.01)}, None, "")
    cluster = Cluster(model=model)
    cluster.inject(0, "clock.drift", on="all", rate=0.5)
    cluster.tell("s1", "timer ring 1000")
    cluster.run(1100)
    assert 988 < cluster.said()[0][1] < 1012
    cluster.inject(1, "clock.jump", delay=1000 * MS)
    assert cluster.sim.effects[1].count == 0


def test_held_messages_arrive_when_the_fault_ends() -> None:
    cluster = Cluster()
    cluster.inject(0, "messages.hold", on="s2", rate=1.0)
    cluster.tell("s1", "tell s2 one", "tell s2 two", "say three")
    cluster.run(500)
    assert words(cluster.said()) == ["three"]
    cluster.sim.perform(Undo(0))
    cluster.run(10)
    assert sorted(words(cluster.said())) == ["one", "three", "two"]
    assert cluster.sim.effects[0].count == 2


def test_faults_of_messages_can_be_limited_to_a_class_and_a_direction() -> None:
    for limited, heard in (({"type": "Do"}, []), ({"shape": "replies"}, ["in"]), ({"shape": "servers"}, ["out"])):
        cluster = Cluster()
        cluster.inject(0, "messages.loss", on="all", rate=1.0, **limited)
        cluster.tell("s1", "say out", "tell s2 in")
        cluster.run(20)
        assert words(cluster.said()) == heard


def test_reliable_links_that_are_cut_keep_their_messages() -> None:
    model = FaultModel({"server": Tolerance()}, None, "", reliable=True)
    cluster = Cluster(model=model)
    cluster.inject(0, "partition", on="s1", shape="isolate-fully")
    cluster.inject(1, "messages.loss", on="all", rate=1.0)
    cluster.tell("s1", "say late")
    cluster.run(100)
    assert words(cluster.said()) == []
    cluster.sim.perform(Undo(0))
    cluster.run(10)
    assert words(cluster.said()) == ["late"]


def test_a_fault_begins_some_time_after_another_and_ends_with_it() -> None:
    cluster = Cluster()
    late = fault(1, "pause", on="s2", at=trigger("start", follows=0, wait=20 * MS), until=trigger("stop", follows=0))
    cluster.sim.perform(Arm(late))
    cluster.run(10)
    cluster.inject(0, "kill")
    assert [report.unit.nodes for report in cluster.run(19) if isinstance(report, Injected)] == [("s1",)]
    assert [report.unit.nodes for report in cluster.run(2) if isinstance(report, Injected)] == [("s2",)]
    cluster.sim.perform(Undo(0))
    assert cluster.run(1) == [Undone(0), Undone(1)]


def test_a_trigger_counts_only_at_its_nodes_and_after_its_predecessor() -> None:
    cluster = Cluster()
    at = trigger("deliver", "Said", node="s2", follows=0, n=2)
    cluster.sim.perform(Arm(fault(1, "kill", at=at, on="trigger")))
    for forerunner in (False, True):
        cluster.tell("s1", "tell s2 a", "tell s2 b", "say c")
        reports = cluster.run(10)
        assert any(isinstance(report, Injected) for report in reports) == forerunner
        if not forerunner:
            cluster.inject(0, "messages.duplicate", on="s1", rate=0.001)
    assert cluster.sim.effects[1].detail == "s2"


def test_the_same_nodes_or_all_others_can_be_hit_again() -> None:
    cluster = Cluster(beyond_tolerance=True)
    cluster.inject(0, "pause")
    cluster.inject(1, "kill", on="unit:0")
    cluster.inject(2, "kill", on="others:0")
    assert [cluster.sim.effects[unit].detail for unit in range(3)] == ["s1", "s1", "s2"]


def cluster_with_admin(answer: str) -> Cluster:
    def draw(nodes: Mapping[str, Node], random: Random) -> Value:
        return ("s1", answer) if "s1" in nodes else None

    return Cluster(model=FaultModel(MODEL.groups, None, "", admin={"promote": draw}))


def test_administrative_operations_are_not_part_of_the_history() -> None:
    cluster = cluster_with_admin("say done")
    cluster.inject(0, "admin", lasts=100 * MS)
    assert [type(report) for report in cluster.run(50)] == [Injected]
    effect = cluster.sim.effects[0]
    assert (effect.count, effect.detail) == (1, "promote s1 say done: ok ('done')")


def test_an_unanswered_admin_operation_is_abandoned_when_its_fault_ends() -> None:
    cluster = cluster_with_admin("role busy")
    cluster.inject(0, "admin")
    cluster.run(50)
    cluster.inject(1, "admin")
    cluster.sim.perform(Undo(0))
    cluster.inject(2, "admin")
    cluster.run(50)
    details = [cluster.sim.effects[unit].detail for unit in range(3)]
    assert details == ["promote s1 role busy: info", "no target", "promote s1 role busy"]
    assert cluster.sim.roles()["s1"] == "busy"
