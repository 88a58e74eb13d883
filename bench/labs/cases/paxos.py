"""Paxos: a log of agreements (MIT 6.824 of 2015, lab 3A), then a store with a stable leader (UW dslabs, lab 3)."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, Final

from splitbrain.support.units import MILLISECOND

from ..lab import Part, case, numbered
from ..scenario import OPERATION_TIMEOUT_MS, Scenario
from . import replicated, stores, torn

PEER: Final = {"decided": dict, "min": int, "max": int}
SERVER: Final = {"promised": tuple, "executed": int, "cleared": int}

LOG = Part(
    "paxos_log",
    lambda count: (dict.fromkeys(numbered("s", count), ("Peer", (numbered("s", count),))), ("given.Application", ())),
)


class Peers:
    """Drives each peer through a dedicated client, and checks every decision that the peers report."""

    def __init__(self, run: Scenario) -> None:
        self.run = run
        self.chosen: dict[int, object] = {}
        self._proposed: defaultdict[int, list[str]] = defaultdict(list)
        run.watchers.append(self._check)

    def begin(self, instance: int, peers: Sequence[str] = (), padding: int = 0, *, wait: bool = True) -> None:
        """Let these peers (default: all) propose different values."""
        for name in peers or self.run.servers:
            self._proposed[instance].append(value := f"{name}:{self.run.word()}{'v' * padding}")
            self.run.invoke("begin", name, (instance, value), self.run.servers.index(name))
        if wait:
            self.run.finish()

    def done(self, instance: int, peers: Sequence[str] = ()) -> None:
        for name in peers or self.run.servers:
            self.run.ask("done", name, (instance, None), self.run.servers.index(name))

    def decide(self, instances: Iterable[int], peers: Sequence[str] = ()) -> None:
        """Require these peers (default: all) to learn the decisions."""
        expected = [(name, instance) for instance in instances for name in peers or self.run.servers]

        def missing() -> list[tuple[str, int]]:
            probes = self.run.probes(PEER)
            return [(name, instance) for name, instance in expected if instance not in probes[name]["decided"]]

        if not self.run.wait(OPERATION_TIMEOUT_MS, lambda: not missing()):
            name, instance = missing()[0]
            self.run.fail(
                f"{name} did not learn the decision for instance {instance} within {OPERATION_TIMEOUT_MS // 1000} s",
                name,
            )

    def expect(self, key: str, number: int, after: str) -> None:
        for name, probe in self.run.probes(PEER).items():
            self.run.require(probe[key] == number, f"{name}'s {key} {after}: expected {number}, got {probe[key]}", name)

    def each_proposes(self, first: int) -> None:
        """Have each peer propose in a separate instance, so that every peer hears from every other."""
        for instance, name in enumerate(self.run.servers, first):
            self.begin(instance, [name])
            self.decide([instance])
        self.run.wait(1000)

    def _check(self) -> None:
        for name, probe in self.run.probes(PEER).items():
            for instance, value in probe["decided"].items():
                if value not in self._proposed[instance]:
                    self.run.fail(
                        f"{name} decided {value!r:.40} in instance {instance}, but no peer proposed that value", name
                    )
                if (known := self.chosen.setdefault(instance, value)) != value:
                    self.run.fail(
                        f"{name} decided {value!r:.40} in instance {instance}, but {known!r:.40} was already decided",
                        name,
                    )


@case(LOG, 2, clients=3)
def one_proposer(run: Scenario) -> None:
    """One peer at a time proposes, in instances 9 down to 0. All peers learn all, with at most 180 messages."""
    peers = Peers(run)
    for instance in reversed(range(10)):
        peers.begin(instance, [run.servers[instance % 3]])
        peers.decide([instance])
    peers.expect("max", 9, "after instances 0 to 9")
    sent = run.simulation.sent(run.servers, run.servers)
    run.require(sent <= 180, f"the peers sent {sent:,} messages for ten agreements (limit: 180)")


@case(LOG, 3, servers=5, clients=5)
def competing_proposers(run: Scenario) -> None:
    """All peers propose in 30 instances, in the second half while 20 % of the messages are lost and duplicated."""
    peers = Peers(run)
    for instance in range(30):
        if instance == 15:
            run.unreliable(0.2, "servers")
        peers.begin(instance)
    peers.decide(range(30))


@case(LOG, 3, servers=5, clients=5)
def minority_decides_nothing(run: Scenario) -> None:
    """Two peers are cut off, or hear no other peer. They decide nothing, and later learn the majority's decision."""
    peers = Peers(run)
    minority = run.servers[:2]
    majority = run.servers[2:]
    run.duplicate(1.0, 20, "servers")
    for instance, shape in enumerate(("isolate", "deaf")):
        cut = run.inject("partition", *minority, shape=shape)
        peers.begin(instance, minority)
        run.wait(1000)
        run.require(
            instance not in peers.chosen,
            f"instance {instance} was decided, although no proposer could reach a majority",
        )
        peers.begin(instance, majority)
        peers.decide([instance], majority)
        run.heal(cut)
        peers.decide([instance])


@case(LOG, 3, clients=3)
def forgetting(run: Scenario) -> None:
    """Five values of 20 kB are decided. They are kept until every peer is done and has proposed again. A peer may then
    hold at most 15 kB, and ignores `begin` for a forgotten instance."""
    peers = Peers(run)
    for instance in range(5):
        peers.begin(instance, ["s1"], 20_000)
    peers.decide(range(5))
    peers.done(4, ["s1", "s2"])
    peers.each_proposes(5)
    peers.expect("min", 0, "while s3 is not done")
    peers.decide(range(5))
    peers.done(4, ["s3"])
    peers.each_proposes(8)
    peers.expect("min", 5, "after all peers were done with instance 4")
    peers.expect("max", 10, "after instances 0 to 10")
    peers.begin(0)
    run.wait(500)
    run.require_small(run.servers, 15, "after all peers were done with the large values")


@case(LOG, 3, servers=5, clients=5)
def peers_are_cut_off_and_restart(run: Scenario) -> None:
    """All peers propose in 30 instances while partitions move and peers restart. After the faults all propose again."""
    peers = Peers(run)
    run.unreliable(0.2, "servers")
    for instance in range(30):
        cut = run.cut(*run.others()[: run.random.randint(1, 2)])
        peers.begin(instance)
        run.wait(run.random.choice((3, 10, 50, 150)))
        run.restart(*run.others()[: run.random.choice((1, 1, 5))])
        run.heal(cut)
    run.heal()
    for instance in range(30):
        peers.begin(instance)
    peers.decide(range(30))


class Rules:
    """Checks the rules of the handout on the probes of the servers."""

    def __init__(self, run: Scenario) -> None:
        self._run = run
        self._last_probes: dict[tuple[str, int], dict[str, Any]] = {}
        self._abandoned_ballots: set[tuple[str, int, object]] = set()

    def __call__(self) -> None:
        run = self._run
        probes = run.probes(SERVER)
        leaders = run.having("leader")
        for name, probe in probes.items():
            if tuple(map(type, probe["promised"])) != (int, str):
                run.fail(f"{name}'s probe()['promised']: expected (number, name), got {probe['promised']!r:.60}", name)
        for name, probe in probes.items():
            new = {**probe, "leads": name in leaders}
            incarnation = (name, run.simulation.epoch(name))
            if new != self._last_probes.get(incarnation):
                self._check(incarnation, self._last_probes.get(incarnation, new), new, probes)
                self._last_probes[incarnation] = new

    def _check(
        self, incarnation: tuple[str, int], old: dict[str, Any], new: dict[str, Any], probes: dict[str, Any]
    ) -> None:
        name = incarnation[0]
        ballot = new["promised"]
        fail = self._run.fail
        for key in ("promised", "executed"):
            if new[key] < old[key]:
                fail(f"{name}'s {key!r} decreased from {old[key]} to {new[key]} without a restart", name)

        most_cleared = max(probes, key=lambda server: probes[server]["cleared"])
        least_executed = min(probes, key=lambda server: probes[server]["executed"])
        if (cleared := probes[most_cleared]["cleared"]) > (executed := probes[least_executed]["executed"]):
            fail(
                f"{most_cleared} has cleared {cleared} slots, although {least_executed} has executed only {executed}",
                name,
            )

        if old["leads"] and not new["leads"]:
            self._abandoned_ballots.add((*incarnation, old["promised"]))
        if new["leads"] and (*incarnation, ballot) in self._abandoned_ballots:
            fail(f"{name} reused ballot {ballot} after stepping down as leader", name)
        without_promise = [server for server, probe in probes.items() if probe["promised"] < ballot]
        if new["leads"] and 2 * len(without_promise) >= len(self._run.servers):
            fail(f"{name} is leader with ballot {ballot} without a promise from {', '.join(without_promise)}", name)


STORE = Part("paxos", replicated.layout, "kv", rules=Rules)

basic = case(STORE, 2)(stores.basic)
one_server = case(STORE, 2, servers=1)(stores.basic)
concurrent = case(STORE, 2, clients=8)(stores.concurrent)
speed = case(STORE, 3, servers=5)(replicated.speed)
unreliable = case(STORE, 3, servers=5, clients=5)(stores.unreliable)
late_duplicates = case(STORE, 3, clients=3)(stores.late_duplicates)
progressive_failure = case(STORE, 2)(replicated.progressive_failure)
minority_waits = case(STORE, 3, servers=5, clients=3)(replicated.minority_waits)
one_server_switches_sides = case(STORE, 3, servers=5)(replicated.one_server_switches_sides)
paused_leader = case(STORE, 2, clients=7)(replicated.paused_leader)
old_leader_rejoins = case(STORE, 4, clients=4)(replicated.old_leader_rejoins)


@case(STORE, 3, servers=5, clients=3)
def moving_partitions(run: Scenario) -> None:
    """Every 2 s, two other servers are cut off, and 10 % of the messages are lost. Each response is due within 5 s.
    Then the leader and a follower are cut off 12 times, while old messages and their responses cross the partition."""
    replicated.moving_partitions(run)
    run.inject("old-messages", rate=1.0, delay=20 * MILLISECOND, shape="servers")
    for _ in range(12):
        old = replicated.leader(run)
        minority = old, run.others(old)[0]
        cut = run.isolate(*minority, "c0")
        run.append(client=0)
        run.append(client=1)
        run.wait(800)
        run.heal(cut)
        run.finish()
    stores.recover(run)


@case(STORE, 2)
def promises_survive(run: Scenario) -> None:
    """After 1 s of rest all servers restart. None may begin with a lower promise than it had."""
    stores.appends(run)
    run.wait(1000)
    before = run.probes(SERVER)
    run.restart()
    for name, probe in run.probes(SERVER).items():
        old, now = before[name]["promised"], probe["promised"]
        run.require(now >= old, f"{name}'s promise decreased from {old} to {now} across a restart", name)
    stores.reads(run)


majorities_take_turns = case(STORE, 2, servers=5)(replicated.majorities_take_turns)
answers_survive_the_leader = case(STORE, 4)(replicated.answers_survive_the_leader)
restarts_before_replies = case(STORE, 4)(stores.restarts_before_replies)
leaders_are_cut_off = case(STORE, 5, clients=4)(replicated.leaders_are_cut_off)
all_crash_under_load = case(STORE, 2, servers=5, clients=5)(replicated.all_crash_under_load)
leaders_crash = case(STORE, 4, servers=5, clients=4)(replicated.leaders_crash)
old_votes_arrive = case(STORE, 3)(replicated.old_votes_arrive)
slow_network = case(STORE, 3, servers=5, clients=3)(replicated.slow_network)
log_stays_short = case(STORE, 4)(replicated.log_stays_short)
far_behind = case(STORE, 4)(replicated.far_behind)
killed_while_compacting = case(STORE, 4)(torn.killed_while_compacting)
killed_while_catching_up = case(STORE, 4, clients=4)(torn.killed_while_catching_up)


@case(LOG, 3, clients=3)
def peers_are_killed_between_writes(run: Scenario) -> None:
    """All peers propose in 40 instances on an unreliable network, and are killed between two writes. Halfway, all are
    done with the first ten instances. After the faults all propose again in the others."""
    peers = Peers(run)
    run.unreliable(0.2, "servers")
    for instance in range(40):
        for proposer in run.others():
            fault = run.tear(*run.others(proposer))  # The proposer stays up: its request is sent only once.
            peers.begin(instance, [proposer])
            run.wait(run.random.choice((0, 5, 50)), run.down)
            run.heal(fault)
        if instance == 20:
            peers.done(9)
    run.heal()
    for instance in range(10, 40):
        peers.begin(instance)
    peers.decide(range(10, 40))


@case(STORE, 3)
def promises_are_synced(run: Scenario) -> None:
    """All servers restart at the moment when one begins to lead, 12 times. A majority must still have its promise.
    Then a server misses phase 1, is needed for an append, and restarts. It must have promised the new ballot."""
    run.restart()
    for _ in range(12):
        elected = replicated.frozen_at_election(run)
        ballot = run.probes(SERVER)[elected]["promised"]
        run.kill()
        run.heal()
        promises = {name: probe["promised"] for name, probe in run.probes(SERVER).items()}
        run.require(
            2 * sum(promise >= ballot for promise in promises.values()) > len(promises),
            f"{elected} became leader with ballot {ballot}, but after a restart the promises are {promises}",
        )

    leader, absent = replicated.misses_an_election(run)
    ballot = run.probes(SERVER)[leader]["promised"]
    stores.appends(run)
    run.restart(absent)
    recovered = run.probes(SERVER)[absent]["promised"]
    run.require(
        recovered >= ballot,
        f"{absent} voted in ballot {ballot} or later, but restarted with promise {recovered}",
        absent,
    )
    stores.recover(run)


@case(LOG, 3, clients=3)
def acceptors_remember(run: Scenario) -> None:
    """s1 and s3 cannot reach each other, so s2 alone keeps them from deciding two values. s2 restarts right after one
    of them has decided, and later between all steps of their competing proposals."""
    peers = Peers(run)
    for instance in range(8):
        cut = run.cut("s3")
        peers.begin(instance, ["s1"], wait=False)
        for _ in range(1000):
            if instance not in peers.chosen:
                run.wait(0.25)  # less than a message takes, so that s2 does not hear of the decision
        away = run.cut("s1")
        run.restart("s2")
        run.finish()
        run.heal(cut)
        peers.begin(instance, ["s3"])
        peers.decide([instance], ["s3"])
        run.heal(away)
    run.separate(["s1"], ["s3"])
    for first in (8, 16, 24):
        held = run.inject("messages.hold", rate=1.0, shape="servers")
        for instance in range(first, first + 8):
            peers.begin(instance, ["s1", "s3"])
        for _ in range(5):
            run.heal(held)
            held = run.inject("messages.hold", rate=1.0, shape="servers")
            run.wait(10)
            run.restart("s2")
        run.heal(held)
        peers.decide(range(first, first + 8), ["s1", "s3"])
