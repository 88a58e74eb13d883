import random

import pytest

from splitbrain.nemesis.effects import describe_effect, describe_targets, new_effect, none_had_effect
from splitbrain.nemesis.fault import Effect, Fault, Unit
from splitbrain.nemesis.faults.links import describe_cut
from splitbrain.nemesis.partitions import SHAPES, Nodes

KILL = Fault(unit=4, family="kill", at=0, lasts=1)
CUT = Fault(unit=5, family="partition", at=0, lasts=1, shape="halves")
HALVES = (("s1", "s2"), ("s1", "s3"), ("s2", "s1"), ("s3", "s1"))


def test_a_new_effect_counts_nodes_but_no_messages() -> None:
    killed = new_effect(Unit(fault=KILL, nodes=("s1", "s2"), downgraded="only two"), 7)
    assert killed == Effect(
        unit=4, family="kill", started=7, targets=("s1", "s2"), count=2, downgraded="only two", detail="s1 s2"
    )
    parted = new_effect(Unit(fault=CUT, grudge=HALVES), 7)
    assert (parted.count, parted.targets) == (0, ("s1", "s2", "s3"))


def test_a_run_is_inert_if_faults_were_planned_and_none_had_an_effect() -> None:
    nothing, something = Effect(unit=0, family="kill"), Effect(unit=1, family="kill", count=1)
    assert none_had_effect([KILL], [])
    assert none_had_effect([KILL], [nothing])
    assert not none_had_effect([KILL, CUT], [nothing, something])
    assert not none_had_effect([], [])


@pytest.mark.parametrize(
    ("shape", "phrase"),
    [
        ("halves", "{s1, s2} / {s3, s4}"),
        ("isolate", "{s1} / {s2, s3, s4}"),
        ("isolate-fully", "{c0, s2, s3, s4} / {s1}"),
        ("deaf", "s2 s3 s4 → s1"),
        ("mute", "s1 → c0 s2 s3 s4"),
        ("clients", "{c0} / {s1}"),
        ("deaf-clients", "s1 → c0"),
    ],
)
def test_each_partition_shape_has_a_short_description(shape: str, phrase: str) -> None:
    nodes = Nodes(("s1", "s2", "s3", "s4"), ("c0",), ("s1",))
    assert describe_cut(SHAPES[shape].generate(nodes, random.Random(0))) == phrase


def test_a_partition_without_sides_is_described_by_its_links() -> None:
    assert describe_cut((("s1", "s3"), ("s2", "s4"), ("s3", "s1"), ("s4", "s2"))) == "s1–s3, s2–s4"
    assert describe_cut((("s1", "s2"), ("s2", "s3"))) == "s1 → s2, s2 → s3"


def test_details_of_faults_of_messages() -> None:
    delay = Fault(unit=0, family="messages.delay", at=0, lasts=1, rate=0.25, delay=20_000_000)
    assert describe_targets(Unit(fault=delay, grudge=HALVES)) == "25.0% by up to 20 ms on all links"
    loss = Fault(unit=0, family="messages.loss", at=0, lasts=1, rate=0.025, on="s1")
    assert describe_targets(Unit(fault=loss, grudge=HALVES, chosen=("s1",))) == "2.5% on the links of s1"
    one_way = Fault(unit=0, family="messages.loss", at=0, lasts=1, rate=0.025, on="s1 > s2")
    assert describe_targets(Unit(fault=one_way, grudge=(("s1", "s2"),))) == "2.5% on s1 → s2"
    assert describe_targets(Unit(fault=loss)) == "no target"


def test_effect_descriptions() -> None:
    parted = new_effect(Unit(fault=CUT, grudge=HALVES), 1_200_000_000)
    assert describe_effect(parted) == "partition {s1} / {s2, s3} from 1.200 s on: no effect"
    parted.count, parted.stopped = 34, 1_900_000_000
    assert describe_effect(parted) == "partition {s1} / {s2, s3} from 1.200 s to 1.900 s: 34 messages dropped"
    killed = new_effect(
        Unit(fault=KILL, nodes=("s1",), downgraded="limited, since only 1 of the 3 servers may be down at once"), 0
    )
    assert describe_effect(killed) == (
        "kill s1 from 0.000 s on: 1 node killed (limited, since only 1 of the 3 servers may be down at once)"
    )
    assert describe_effect(Effect(unit=0, family="kill")) == "kill: never fired"
