"""The cases of Princeton COS418's Chandy-Lamport lab, with topologies of the same sizes, in virtual time."""

import dataclasses

import pytest
from clusters.cluster import Cluster
from samples.handmade import build

from splitbrain.bench.workloads.snapshot import ConsistentCut, find_inconsistency
from splitbrain.checkers.checker import Budget
from splitbrain.checkers.verdict import Validity
from splitbrain.histories.operation import Operation, Value
from splitbrain.systems.snapshot import system
from splitbrain.systems.snapshot.system import deployment, ring

TOPOLOGIES: dict[str, dict[str, tuple[str, ...]]] = {
    "two nodes": {"s1": ("s2",), "s2": ("s1",)},
    "three in a circle": {"s1": ("s2",), "s2": ("s3",), "s3": ("s1",)},
    "a hub": {"s1": ("s2", "s3", "s4"), "s2": ("s1",), "s3": ("s1",), "s4": ("s1",)},
    "eight": ring(8),
    "ten": ring(10),
}


def snapshot_operation(output: Value) -> Operation:
    return Operation(index=0, process=0, f="snapshot", output=output, outcome="ok", call=0, return_=1, invoked=0)


def take_snapshots(made: Cluster, at_once: int) -> list[Value]:
    operations = [made.invoke("snapshot", key=None, thread=thread) for thread in range(at_once)]
    made.run(3_000, until=operations[-1])
    made.run(500)
    return [made.answers[operation].output for operation in operations]


@pytest.mark.parametrize("topology", TOPOLOGIES)
@pytest.mark.parametrize("at_once", [1, 2, 5, 10])
def test_every_snapshot_has_all_tokens_and_is_consistent(topology: str, at_once: int) -> None:
    made = Cluster(
        dataclasses.replace(system, deploy=lambda servers, bug: deployment(TOPOLOGIES[topology])), clients=at_once
    )
    for _ in range(10):
        for output in take_snapshots(made, at_once):
            assert isinstance(output, tuple)
            assert len(output) == len(TOPOLOGIES[topology])
            assert find_inconsistency(snapshot_operation(output)) == ("", "")


def test_some_snapshots_have_tokens_in_flight() -> None:
    made = Cluster(system)
    pictures = [output for _ in range(20) for output in take_snapshots(made, 1)]
    assert any(_has_tokens_in_flight(part) for output in pictures for part in _parts(output))


def _parts(output: Value) -> list[tuple[Value, ...]]:
    return [part for part in output if isinstance(part, tuple)] if isinstance(output, tuple) else []


def _has_tokens_in_flight(part: tuple[Value, ...]) -> bool:
    return any(isinstance(channel, tuple) and channel[1] for channel in _parts(part[4]))


def test_snapshots_are_inconsistent_without_ordered_channels() -> None:
    unordered = dataclasses.replace(system, fault_model=dataclasses.replace(system.fault_model, fifo=False))
    made = Cluster(unordered)
    assert any(
        find_inconsistency(snapshot_operation(output))[1] for _ in range(30) for output in take_snapshots(made, 2)
    )


def test_a_paused_node_delays_a_snapshot_without_corrupting_it() -> None:
    made = Cluster(system)
    unit = made.inject("pause", "s3")
    operation = made.invoke("snapshot", key=None)
    made.run(1_000)
    assert operation not in made.answers
    made.undo(unit)
    made.run(1_000)
    assert find_inconsistency(snapshot_operation(made.answers[operation].output)) == ("", "")


def test_the_checker_counts_tokens_and_messages() -> None:
    one: Value = ("s1", 10, (("s2", 1),), (("s2", 0),), (("s2", ()),))
    two: Value = ("s2", 7, (("s1", 0),), (("s1", 0),), (("s1", (3,)),))
    assert find_inconsistency(snapshot_operation((one, two))) == ("", "")
    lost: Value = ("s2", 7, (("s1", 0),), (("s1", 1),), (("s1", ()),))
    assert find_inconsistency(snapshot_operation((one, lost))) == ("tokens lost", "has 17 tokens, expected 20")
    from_nowhere: Value = ("s2", 7, (("s1", 0),), (("s1", 1),), (("s1", (3,)),))
    anomaly, sentence = find_inconsistency(snapshot_operation((one, from_nowhere)))
    assert anomaly == "message never sent"
    assert "has 2 messages from s1 to s2 received or in flight, but 1 sent" in sentence
    history = build([(0, "snapshot", None, (one, lost), "ok", 0, 1)])
    assert ConsistentCut().check(history, Budget()).validity is Validity.INVALID


@pytest.mark.parametrize(
    "parts",
    [
        pytest.param((), id="empty"),
        pytest.param((("s1", 10, (("s2", 0),), (), ()),), id="server missing"),
        pytest.param((("s1", 10, (), (), ()),) * 2, id="server repeated"),
        pytest.param((("s1", 10, (("s2", 3),), (), ()), ("s2", 10, (), (), ())), id="channel missing"),
    ],
)
def test_a_snapshot_has_each_server_and_channel_once(parts: Value) -> None:
    history = build([(0, "snapshot", None, parts, "ok", 0, 1)])
    assert ConsistentCut().check(history, Budget()).validity is Validity.INVALID
