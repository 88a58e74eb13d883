"""Links: keyed draws, cuts, message faults and triggers, and what each unit is said to have done."""

from typing import Any

from scripted import Cluster, fault, trigger, words

from splitbrain.bench.runtimes.actions import Arm, Heal, Injected, Undo
from splitbrain.bench.runtimes.nodes.links import NetworkProfile, chance, log_uniform

WIDE = NetworkProfile()


def chatter(unit: dict[str, Any] | None, seed: int = 3) -> dict[str, list[float]]:
    """Forty words from s1 to s2 and forty from s2 to s1, each with how long every copy took."""
    cluster = Cluster(seed, network=WIDE)
    cluster.tell("s1", *(f"tell s2 s1-{number}" for number in range(40)))
    cluster.tell("s2", *(f"tell s1 s2-{number}" for number in range(40)), thread=1)
    if unit is not None:
        cluster.inject(0, **unit)
    cluster.run(100)
    arrivals: dict[str, list[float]] = {}
    for record in cluster.sim.trace:
        if record["kind"] == "deliver" and record["type"] == "Said":
            arrivals.setdefault(record["fields"]["word"], []).append(record["time"] - record["sent"])
    assert unit is None or cluster.sim.effects[0].count > 0
    return arrivals


def test_a_fault_does_not_change_the_randomness_of_other_messages() -> None:
    calm, lossy = chatter(None), chatter({"family": "messages.loss", "rate": 0.3})
    assert 5 < len(calm) - len(lossy) < 60
    assert all(lossy[word] == calm[word] for word in lossy)


def test_duplicates_follow_their_unchanged_originals() -> None:
    calm, doubled = chatter(None), chatter({"family": "messages.duplicate", "rate": 0.3})
    twice = [word for word in calm if len(doubled[word]) == 2]
    assert 5 < len(twice) < 60
    assert all(min(doubled[word]) == calm[word][0] for word in calm)


def test_delays_are_bounded_and_leave_the_others_alone() -> None:
    calm, slow = chatter(None), chatter({"family": "messages.delay", "rate": 0.5, "delay": 50_000_000})
    later = [slow[word][0] - calm[word][0] for word in calm]
    assert all(0 <= extra < 50_000_000 for extra in later)
    assert 10 < later.count(0) < 70
    assert max(later) > 30_000_000


def test_two_faults_of_one_kind_have_independent_randomness() -> None:
    cluster = Cluster()
    for unit in (0, 1):
        cluster.inject(unit, "messages.loss", on="s2", rate=0.5)
    cluster.tell("s1", *(f"tell s2 {number}" for number in range(400)))
    cluster.run(10)
    assert 70 < len(cluster.said()) < 130
    assert all(100 < effect.count < 240 for effect in cluster.sim.effects)


def test_network_behavior_is_determined_by_the_seed() -> None:
    assert chatter(None) == chatter(None)
    assert chatter(None) != chatter(None, seed=4)


def test_keyed_draws_are_spread_evenly() -> None:
    buckets = [0] * 20
    for n in range(20_000):
        buckets[int(chance(12345, n, 678) * 20)] += 1
    assert all(850 < count < 1150 for count in buckets)
    low, high = log_uniform(500, 5000)[0], log_uniform(500, 5000)[-1]
    assert 500 <= low < 510
    assert 4990 < high < 5000


def test_messages_overtake_each_other() -> None:
    cluster = Cluster(network=WIDE)
    cluster.tell("s1", *(f"tell s2 {number}" for number in range(10)))
    cluster.run(20)
    arrived = [int(word) for word in words(cluster.said())]
    assert sorted(arrived) == list(range(10))
    assert arrived != sorted(arrived)


def test_a_partition_drops_new_and_in_flight_messages() -> None:
    cluster = Cluster()
    cluster.tell("s1", "tell s2 on-the-wire")
    cluster.run(1.5)
    cluster.inject(0, "partition", shape="halves", on="all")
    cluster.tell("s1", "tell s2 sent-later")
    cluster.run(5)
    assert cluster.said() == []
    assert words(cluster.said("drop")) == ["on-the-wire", "sent-later"]
    assert cluster.sim.effects[0].count == 2


def test_overlapping_cuts_heal_only_with_the_last() -> None:
    cluster = Cluster()
    cluster.inject(0, "partition", shape="halves", on="all")
    cluster.inject(1, "partition", shape="halves", on="all")
    cluster.sim.perform(Undo(0))
    cluster.tell("s1", "tell s2 still-cut")
    cluster.run(5)
    cluster.sim.perform(Undo(1))
    cluster.tell("s1", "tell s2 healed")
    cluster.run(5)
    assert words(cluster.said()) == ["healed"]
    assert [effect.count for effect in cluster.sim.effects] == [0, 1]
    assert all(effect.stopped is not None for effect in cluster.sim.effects)


def test_heal_ends_everything_and_disarms_triggers() -> None:
    cluster = Cluster()
    cluster.inject(0, "messages.loss", rate=1.0)
    cluster.sim.perform(Arm(fault(1, "kill", on="s1", at=trigger("deliver", "Do"))))
    cluster.sim.perform(Heal())
    cluster.tell("s1", "say safe")
    cluster.run(5)
    assert words(cluster.said()) == ["safe"]


def trigger_time(moment: str, type_: str = "", **fields: Any) -> float | None:
    """When a pause armed for that moment begins, in milliseconds, while s1 is told three things."""
    cluster = Cluster()
    cluster.sim.perform(Arm(fault(0, "pause", on="s1", at=trigger(moment, type_, **fields))))
    for number in range(3):
        cluster.tell("s1", f"role r{number}", "sync", f"say {number}")
        for report in cluster.run(20):
            if isinstance(report, Injected):
                return round((cluster.sim.effects[0].started or 0) / 1_000_000, 1)
    return None


def test_triggers_fire_at_their_moment_the_nth_time_and_not_before_their_time() -> None:
    assert trigger_time("invoke", "do") == 0
    assert trigger_time("invoke", "do", n=3) == 40
    assert trigger_time("invoke", "other") is None
    assert trigger_time("deliver", "Do") == 1
    assert trigger_time("deliver", "Do", after=2_000_000) == 21
    assert trigger_time("role", "r1") == 21
    assert trigger_time("sync_start", "Do", n=2) == 21
    assert trigger_time("sync_done", "") == 11
    assert trigger_time("before_send", "Said") == 11
    assert trigger_time("after_send", "Do") == 0
    assert trigger_time("complete", "do", n=2) == 32


def test_a_kill_on_delivery_loses_the_message() -> None:
    cluster = Cluster()
    cluster.sim.perform(Arm(fault(0, "kill", on="trigger", at=trigger("deliver", "Do"))))
    cluster.tell("s1", "tell s2 lost")
    cluster.run(5)
    cluster.sim.perform(Undo(0))
    cluster.run(5)
    assert cluster.said() == []
    assert cluster.sim.effects[0].count == 1
