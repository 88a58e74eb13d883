"""The Gossip Glomers' bars, in virtual time: messages for each operation and latencies, with their parameters."""

import dataclasses
from collections.abc import Callable, Sequence
from statistics import median

import pytest
from clusters.cluster import MS, Cluster

from splitbrain.bench.runtimes.node_simulator import NetworkProfile
from splitbrain.systems.gossip import broadcast, counters, kafka, unique_ids
from splitbrain.systems.gossip.systems import spreading
from splitbrain.systems.topology import TOPOLOGIES, Neighbours, star, total, tree

SLOW = NetworkProfile(fastest=100 * MS, slowest=100 * MS)
"""Every message takes a tenth of a second, as in parts 3d and 3e."""


def measure_broadcast(
    topology: Callable[[Sequence[str]], Neighbours], batch: int, values: int
) -> tuple[float, list[float]]:
    """25 servers, 100 operations a second, half of them reads: messages for each operation, and how long each value
    took to reach all servers after it was acknowledged (milliseconds)."""
    system = dataclasses.replace(broadcast, deploy=lambda servers, bug: spreading(servers, topology, batch))
    made = Cluster(system, servers=25, clients=25, network=SLOW)
    asked: dict[int, int] = {}
    known_at: dict[int, int] = {}
    began = made.sim.now

    def look() -> None:
        servers = [node for name, node in made.sim.nodes.items() if name.startswith("s")]
        for value in asked.keys() - known_at.keys():
            if all(value in server.values for server in servers):  # type: ignore[attr-defined]
                known_at[value] = made.sim.now

    for value in range(values):
        asked[value] = made.invoke("add", value, key=None, thread=value % 25)
        made.run(10)
        made.invoke("read", key=None, thread=(value + 12) % 25)
        made.run(10)
        look()
    while len(known_at) < values:
        made.run(10)
        look()
    sent = made.deliveries("Spread", after=began) + made.deliveries("Got", after=began)
    answered = {
        record["fields"]["number"]: record["time"]
        for record in made.sim.trace
        if record["kind"] == "deliver" and record["type"] == "Answer"
    }
    latencies = [max(0, known_at[value] - answered[asked[value]]) / MS for value in range(values)]
    return sent / (2 * values), latencies


@pytest.mark.slow
def test_3d_broadcast_meets_message_and_latency_limits() -> None:
    messages, latencies = measure_broadcast(star, 0, values=100)
    assert messages < 30
    assert median(latencies) < 400
    assert max(latencies) < 600


def test_3e_batched_broadcast_meets_message_and_latency_limits() -> None:
    messages, latencies = measure_broadcast(star, 100 * MS, values=100)
    assert messages < 20
    assert median(latencies) < 1000
    assert max(latencies) < 2000


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_3b_values_reach_everybody_over_any_topology(topology: str) -> None:
    system = dataclasses.replace(broadcast, deploy=lambda servers, bug: spreading(servers, TOPOLOGIES[topology]))
    made = Cluster(system, servers=9)
    for value in range(10):
        made.ask("add", value, key=None, thread=value % 2)
    made.run(300)
    for server in range(1, 10):
        assert sorted(made.ask("read", f"s{server}", key=None)) == list(range(10))  # type: ignore[arg-type,type-var]


def test_3a_a_single_server_returns_all_values() -> None:
    system = dataclasses.replace(broadcast, deploy=lambda servers, bug: spreading(servers, star, 0))
    made = Cluster(system, servers=1)
    for value in range(20):
        made.ask("add", value, key=None, thread=value % 2)
    assert made.ask("read", key=None) == tuple(range(20))


def test_3c_values_arrive_after_a_partition_heals() -> None:
    made = Cluster(broadcast)
    unit = made.inject("partition", "s2", shape="isolate")
    for value in range(5):
        made.ask("add", value, key=None)
    made.run(2_000)
    assert made.ask("read", "s4", key=None) == ()  # s4 is below s2
    made.undo(unit)
    made.run(2_000)
    assert made.ask("read", "s4", key=None) == (0, 1, 2, 3, 4)


def test_2_ids_stay_unique_across_restarts() -> None:
    made = Cluster(unique_ids, clients=3)
    ids = set()
    for number in range(60):
        if number % 10 == 0:
            made.undo(made.inject("kill", "s1"))
        ids.add(made.ask("generate", key=None, thread=number % 3))
    assert len(ids) == 60


def test_2_ids_are_generated_during_a_partition() -> None:
    made = Cluster(unique_ids, clients=3)
    made.inject("partition", "all", shape="isolate")
    assert len({made.ask("generate", key=None, thread=thread) for thread in range(3)}) == 3


def test_2_thousands_of_ids_are_unique_and_fast_during_a_partition() -> None:
    made = Cluster(unique_ids, clients=3)
    made.inject("partition", "s2", shape="isolate")
    begun = made.sim.now
    ids = [made.ask("generate", key=None, thread=number % 3) for number in range(3000)]
    assert len(set(ids)) == 3000
    assert made.sim.now - begun < 3000 * 20 * MS


def test_4_counters_converge_after_a_partition() -> None:
    made = Cluster(counters, clients=3)
    unit = made.inject("partition", "s3", shape="isolate")
    for number in range(30):
        made.ask("add", number % 5 - 1, key=None, thread=number % 3)
    made.undo(unit)
    made.run(3_000)
    assert [made.ask("read", f"s{server}", key=None) for server in (1, 2, 3)] == [30, 30, 30]


def test_5_offsets_increase_and_survive_restarts() -> None:
    made = Cluster(kafka)
    offsets = [made.ask("send", value, key="k", thread=value % 2) for value in range(10)]
    assert offsets == list(range(10))
    assert made.ask("poll", 7, key="k") == ((7, 7), (8, 8), (9, 9))
    assert made.ask("poll", 0, key="other") == ()
    made.ask("commit", 5, key="k")
    made.ask("commit", 3, key="k")
    assert made.ask("committed", key="k", thread=1) == 5
    for name in ("s1", "s2"):
        made.undo(made.inject("kill", name))
    assert made.ask("poll", 9, key="k") == ((9, 9),)
    assert made.ask("committed", key="k") == 5


@pytest.mark.parametrize("servers", [1, 2])
def test_5a_to_5c_the_kafka_log_loses_nothing_and_needs_few_messages(servers: int) -> None:
    """Part 5c wants fewer messages than 5b; here an operation costs two, or three with the wrong server."""
    made = Cluster(kafka, servers=servers, clients=4)
    begun = made.sim.now
    offsets: dict[str, list[object]] = {"a": [], "b": [], "c": []}
    for number in range(300):
        key = "abc"[number % 3]
        offsets[key].append(made.ask("send", number, key=key, thread=number % 4))
    assert all(got == list(range(100)) for got in offsets.values())
    for place, key in enumerate("abc"):
        expected = tuple((offset, 3 * offset + place) for offset in range(100))
        assert made.ask("poll", 0, key=key) == expected
    delivered = sum(record["kind"] == "deliver" and record["time"] > begun for record in made.sim.trace)
    assert delivered <= (3 if servers > 1 else 2) * 303


def test_topologies_have_the_expected_neighbours() -> None:
    names = tuple("abcde")
    assert tree(names, 2) == {"a": ("b", "c"), "b": ("a", "d", "e"), "c": ("a",), "d": ("b",), "e": ("b",)}
    assert all(len(others) == 4 for others in total(names).values())
    assert TOPOLOGIES["line"](names)["c"] == ("b", "d")
    assert TOPOLOGIES["grid"](names) == {
        "a": ("b", "c"),
        "b": ("a", "d"),
        "c": ("d", "a", "e"),
        "d": ("c", "b"),
        "e": ("c",),
    }
