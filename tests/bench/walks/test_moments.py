"""The moments of a walk, inferred from the packets and file system calls of external servers."""

from random import Random

import pytest

from splitbrain import Fault, Trigger
from splitbrain.nemesis.injection.moments import BROADCAST_NS, FILE_CALL, REACTION_NS, Moments

SERVERS = ("n1", "n2", "n3")
VOTE = [("n1", "n2", 0), ("n2", "n1", 1)]


def after(sends, moment="", *, among=SERVERS, since=0, count=1, leader="", cut=()):
    moments = Moments(Random(0))
    moments.servers, moments.leader = dict.fromkeys(SERVERS), leader
    moments.watch(moment, among, since, count)
    for src, dst, sent in sends:
        moments.record_send(src, dst, sent, arrives=(src, dst) not in cut)
    return moments


@pytest.mark.parametrize(
    ("moment", "sends", "actor"),
    [
        ("reply", VOTE, "n2"),
        ("reply", [("n1", "n2", 0), ("n2", "n3", 1)], ""),
        ("reply", [("n1", "n2", 0), ("n2", "n1", REACTION_NS + 1)], ""),
        ("election", VOTE, ""),
        ("election", [*VOTE, ("n1", "n2", 2)], "n1"),
        ("election", [("n1", "n2", 0), ("n2", "n1", 1), ("n2", "n3", 2)], "n2"),
        ("election", [("n1", "n2", 0), ("n1", "n3", 1)], ""),
        ("response", [*VOTE, ("n1", "c0", 2)], "n1"),
        ("response", [*VOTE, ("c0", "n1", 2), ("n1", "c0", 3)], ""),
        ("response", [*VOTE, ("n1", "n2", 2), ("n1", "n3", 3)], ""),
    ],
)
def test_a_moment_is_a_reaction_to_a_peer(moment, sends, actor):
    moments = after(sends, moment)
    assert (moments.reached, moments.actor) == (moment if actor else "", actor)


def test_only_new_packets_that_arrive_and_involve_the_chosen_servers_count():
    sends = [("n1", "n2", 9), ("n2", "n3", 11), ("n1", "n3", 11), ("n2", "n1", 12), ("n1", "c0", 13), ("n3", "n1", 14)]
    moments = after(sends, "packet", among=["n1"], since=10, count=2, cut=[("n1", "n3")])
    assert (moments.actor, moments.peer) == ("n3", "n1")


def test_a_packet_that_a_partition_stops_causes_no_reaction():
    assert not after(VOTE, "reply", cut=[("n1", "n2")]).reached


@pytest.mark.parametrize(("leader", "claimants"), [("n3", ["n1"]), ("n1", []), ("n2", [])])
def test_only_an_exchange_without_the_leader_suggests_a_new_one(leader, claimants):
    assert after([*VOTE, ("n1", "n2", 2), ("n2", "n1", 3)], leader=leader).claimants == claimants


@pytest.mark.parametrize(
    ("second", "has_broadcast"),
    [(("n3", 1), True), (("n2", 1), False), (("c0", 1), False), (("n3", BROADCAST_NS + 1), False)],
)
def test_a_broadcast_reaches_several_peers_at_once(second, has_broadcast):
    assert ("n1" in after([("n1", "n2", 0), ("n1", *second)]).broadcast_at) == has_broadcast


def test_a_fault_begins_at_the_chosen_file_call_of_the_chosen_servers():
    moments = Moments(Random(0))
    moments.watch(FILE_CALL, ["n1"], 0, 2, lambda server, at: Fault(unit=0, family="kill", on=server, at=at, lasts=9))
    calls = [("n1", "write log", 10), ("n2", "write log", 20), ("n1", "write log", 30), ("n1", "write log", 40)]
    triggers = [fault and fault.at for fault in (moments.choose(*call) for call in calls)]
    assert triggers == [None, None, Trigger(moment="point", node="n1", type="write log", after=20), None]


def test_a_new_event_is_far_more_often_rare_than_a_frequent_one():
    moments = Moments(Random(0))
    for _ in range(100):
        assert not moments.is_rare(["frequent"])
    moments.watch("rare", SERVERS, 0)
    frequent = sum(moments.is_rare(["frequent"]) for _ in range(200))
    new = sum(moments.is_rare([number]) for number in range(200))
    assert new > 20 * (frequent + 1)
