"""The inferred leader is compared with the true one of model clusters."""

from random import Random

import pytest

from splitbrain.nemesis.cluster.leader_inference import LeaderInference, Write
from splitbrain.nemesis.fault import Effect

SERVERS = ("n1", "n2", "n3")


class Cluster:
    def __init__(self, seed=0):
        self.random, self.effects, self.now, self.roles = Random(seed), [], 0, {}
        self.inference = LeaderInference(SERVERS, self.effects)

    def start_fault(self):
        self.now += 10
        self.effects.append(Effect(unit=len(self.effects), family="partition", started=self.now))

    def write(self, accepting, count=40):
        """Clients try the servers in a random order. `accepting` returns those that accept a key."""
        for _ in range(count):
            key, order = self.random.choice("xyz"), self.random.sample(SERVERS, 3)
            server = next((name for name in order if name in accepting(key)), "")
            self.now += 10
            rejecting = order[: order.index(server)] if server else order
            self.roles |= self.inference.roles_after(Write(key, self.now, self.now + 5, rejecting, server))

    @property
    def leaders(self):
        leaders = {name for name, role in self.roles.items() if role == "leader"}
        return set() if self.inference.has_several_writers else leaders


@pytest.fixture(params=range(10))
def cluster(request):
    return Cluster(request.param)


def test_the_leader_is_followed_through_failovers(cluster):
    for leader in cluster.random.choices(SERVERS, k=10):
        cluster.write(lambda _: ())
        cluster.write(lambda _, leader=leader: [leader])
        assert cluster.leaders == {leader}
        cluster.start_fault()


def test_a_contested_first_election_ends_with_one_leader(cluster):
    cluster.write(lambda _: ["n1"], count=2)
    cluster.write(lambda _: ["n2"], count=80)
    assert cluster.leaders == {"n2"}


def test_a_split_brain_has_two_leaders(cluster):
    cluster.write(lambda _: ["n1"])
    cluster.start_fault()
    cluster.write(lambda _: ["n1", "n2"])
    assert cluster.leaders == {"n1", "n2"}


def test_forwarding_servers_never_get_a_role(cluster):
    cluster.write(lambda _: ())  # They reject requests until the first election.
    cluster.write(lambda _: SERVERS)
    cluster.start_fault()
    cluster.write(lambda _: ["n2"])
    assert not cluster.roles


@pytest.mark.parametrize("starts_on_one_server", [False, True])
def test_shards_have_no_single_leader(cluster, starts_on_one_server):
    if starts_on_one_server:
        cluster.write(lambda _: ["n1"])
        cluster.start_fault()
    cluster.write(lambda key: [SERVERS["xyz".index(key)]])
    assert not cluster.leaders


def test_a_late_response_does_not_restore_a_former_leader():
    cluster = Cluster()
    cluster.write(lambda _: ["n1"])
    invoked = cluster.now
    cluster.start_fault()
    cluster.write(lambda _: ["n2"])
    assert cluster.inference.roles_after(Write("x", invoked, cluster.now + 9, (), "n1")) == {}


@pytest.mark.parametrize(("last_key", "is_sharded"), [("x", True), ("z", False)])
def test_a_returning_writer_leads_a_shard_only_if_it_accepts_one_of_its_earlier_keys(last_key, is_sharded):
    inference = LeaderInference(SERVERS, [Effect(unit=0, family="partition", started=0)])
    writes = [("x", (), "n1"), ("y", ("n1",), "n2"), (last_key, ("n2",), "n1")]
    for number, (key, rejecting, server) in enumerate(writes, 1):
        inference.roles_after(Write(key, 10 * number, 10 * number + 5, rejecting, server))
    assert inference.has_several_writers == is_sharded
