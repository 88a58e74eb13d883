"""Raft, and a store on it (MIT 6.5840, labs 3 and 4; Princeton COS 418)."""

from typing import Any, Final

from ..lab import Part, case
from ..scenario import Scenario
from . import replicated, stores, torn

PROBE: Final[dict[str, Any]] = {"term": int, "vote": (str, type(None)), "last": int, "commit": int, "commit_term": int}


class Rules:
    """Checks the rules of the handout on the probes of the servers."""

    def __init__(self, run: Scenario) -> None:
        self._run = run
        self._last_probes: dict[tuple[str, int], dict[str, Any]] = {}
        self._leaders: dict[int, str] = {}
        self._committed_terms: dict[int, int] = {}

    def __call__(self) -> None:
        run = self._run
        probes = run.probes(PROBE)
        leaders = run.having("leader")
        for name, probe in probes.items():
            new = {**probe, "leads": name in leaders}
            incarnation = (name, run.simulation.epoch(name))
            if new != self._last_probes.get(incarnation):
                self._check(name, self._last_probes.get(incarnation, new), new)
                self._last_probes[incarnation] = new
                if new["leads"]:
                    self._check_leader(name, new["term"], probes)

    def _check(self, name: str, old: dict[str, Any], new: dict[str, Any]) -> None:
        term = new["term"]
        commit = new["commit"]
        entry_term = new["commit_term"]
        fail = self._run.fail

        for key in ("term", "commit"):
            if new[key] < old[key]:
                fail(f"{name}'s {key} decreased from {old[key]} to {new[key]} without a restart", name)
        if term == old["term"] and old["vote"] not in (None, new["vote"]):
            fail(f"{name} changed its vote in term {term} from {old['vote']} to {new['vote']}", name)
        if commit > new["last"]:
            fail(f"{name} has committed entry {commit}, but its log ends at {new['last']}", name)
        if (known := self._committed_terms.setdefault(commit, entry_term)) != entry_term:
            fail(
                f"{name} committed index {commit} with term {entry_term}, but it was committed with term {known}", name
            )
        if old["leads"] and term == old["term"] and commit > old["commit"] and entry_term != term:
            fail(f"{name}, the leader of term {term}, advanced its commit index to an entry of term {entry_term}", name)

    def _check_leader(self, name: str, term: int, probes: dict[str, dict[str, Any]]) -> None:
        run = self._run
        if self._leaders.setdefault(term, name) != name:
            run.fail(f"{self._leaders[term]} and {name} were both leader in term {term}", name)
        without_vote = [
            server
            for server, probe in probes.items()
            if probe["term"] < term or (probe["term"] == term and probe["vote"] != name)
        ]
        if 2 * len(without_vote) >= len(run.servers):
            run.fail(f"{name} is leader in term {term} without a vote from {', '.join(without_vote)}", name)


STORE = Part("raft", replicated.layout, "kv", rules=Rules)


@case(STORE, 3)
def first_election(run: Scenario) -> None:
    """A leader is elected. After 1 s more, all terms stay the same for 2 s, with at most 400 messages."""
    run.only("leader")
    run.wait(1000)
    term = run.probes(PROBE)[run.only("leader")]["term"]
    before = run.simulation.sent(run.servers, run.servers)
    run.wait(2000)
    for name, probe in run.probes(PROBE).items():
        run.require(
            probe["term"] == term,
            f"{name} is in term {probe['term']}, although no fault affected the leader of term {term}",
            name,
        )
    sent = run.simulation.sent(run.servers, run.servers) - before
    run.require(sent <= 400, f"the idle servers sent {sent:,} messages in 2 s (limit: 400)")


@case(STORE, 3)
def reelection(run: Scenario) -> None:
    """The leader is cut off, briefly or for long, and the others elect a new one. A server alone must not be
    elected."""
    for pause in (0, 0, 0, 1000):
        old = run.only("leader")
        run.isolate(old)
        new = run.only("leader", run.others(old))
        run.wait(pause)
        run.heal()
        run.separate([old], [new])
        run.wait(200)
        run.heal()
        run.wait(1000)
    alone = run.others(run.only("leader"))[0]
    run.isolate(alone)
    run.require(
        not run.wait(2000, lambda: run.having("leader", [alone])), f"{alone} became leader while isolated", alone
    )


@case(STORE, 3, servers=7)
def many_elections(run: Scenario) -> None:
    """Three of seven servers are cut off, ten times. The other four must have one leader."""
    for _ in range(10):
        old = run.only("leader")
        away = [old, *run.others(old)[:2]]
        run.isolate(*away)
        run.only("leader", run.others(*away))
        run.heal()


basic = case(STORE, 3)(stores.basic)
one_server = case(STORE, 2, servers=1)(stores.basic)
concurrent = case(STORE, 3, clients=8)(stores.concurrent)
speed = case(STORE, 3)(replicated.speed)
unreliable = case(STORE, 3, servers=5, clients=5)(stores.unreliable)
late_duplicates = case(STORE, 3, clients=3)(stores.late_duplicates)
progressive_failure = case(STORE, 2)(replicated.progressive_failure)
minority_waits = case(STORE, 4, servers=5, clients=3)(replicated.minority_waits)
one_server_switches_sides = case(STORE, 4, servers=5)(replicated.one_server_switches_sides)
paused_leader = case(STORE, 2, clients=7)(replicated.paused_leader)
old_leader_rejoins = case(STORE, 4, clients=4)(replicated.old_leader_rejoins)
moving_partitions = case(STORE, 4, servers=5, clients=3)(replicated.moving_partitions)


@case(STORE, 2)
def term_and_vote_survive(run: Scenario) -> None:
    """After 1 s of rest all servers restart. Each must begin with the term and the vote that it had."""
    stores.appends(run)
    run.wait(1000)
    before = run.probes(PROBE)
    run.restart()
    for name, probe in run.probes(PROBE).items():
        old, now = ((state["term"], state["vote"]) for state in (before[name], probe))
        run.require(old == now, f"{name}'s term and vote changed from {old} to {now} across a restart", name)
    stores.reads(run)


majorities_take_turns = case(STORE, 2, servers=5)(replicated.majorities_take_turns)
answers_survive_the_leader = case(STORE, 4)(replicated.answers_survive_the_leader)
readers_during_failovers = case(STORE, 4, clients=10)(replicated.readers_during_failovers)
restarts_before_replies = case(STORE, 4)(stores.restarts_before_replies)
leaders_are_cut_off = case(STORE, 6, clients=4)(replicated.leaders_are_cut_off)
all_crash_under_load = case(STORE, 2, servers=5, clients=5)(replicated.all_crash_under_load)
leaders_crash = case(STORE, 4, servers=5, clients=4)(replicated.leaders_crash)
old_votes_arrive = case(STORE, 3)(replicated.old_votes_arrive)
slow_network = case(STORE, 3, servers=5, clients=3)(replicated.slow_network)
log_stays_short = case(STORE, 4)(replicated.log_stays_short)
far_behind = case(STORE, 5)(replicated.far_behind)
killed_while_compacting = case(STORE, 4)(torn.killed_while_compacting)
killed_while_catching_up = case(STORE, 4, clients=4)(torn.killed_while_catching_up)


@case(STORE, 3)
def votes_are_synced(run: Scenario) -> None:
    """All servers restart at the moment when one is elected, 12 times. A majority must still have its vote for it.
    Then a server misses an election, is needed for an append, and restarts. It must still have the new term."""
    run.restart()
    for _ in range(12):
        elected = replicated.frozen_at_election(run)
        term = run.probes(PROBE)[elected]["term"]
        run.kill()
        run.heal()
        votes = {name: (probe["term"], probe["vote"]) for name, probe in run.probes(PROBE).items()}
        run.require(
            2 * sum(vote == (term, elected) or vote[0] > term for vote in votes.values()) > len(votes),
            f"{elected} was elected in term {term}, but after a restart the terms and votes are {votes}",
        )

    leader, absent = replicated.misses_an_election(run)
    term = run.probes(PROBE)[leader]["term"]
    stores.appends(run)
    run.restart(absent)
    recovered = run.probes(PROBE)[absent]["term"]
    run.require(
        recovered >= term,
        f"{absent} stored an entry in term {term} or later, but restarted in term {recovered}",
        absent,
    )
    stores.recover(run)
