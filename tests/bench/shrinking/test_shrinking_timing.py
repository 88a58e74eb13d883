"""Shrinking failures that depend on timing, and are therefore lost by most changes to a test."""

from collections.abc import Callable
from dataclasses import replace as changed
from itertools import islice

import pytest
from msgspec.structs import replace
from setups import hints_for, pinned_tests_of
from stored_plans import stored
from walks import walk

from splitbrain import Fault, Request, RunResult, Test, WalkStep, run
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.attempts import ShrinkAttempts
from splitbrain.bench.shrinking.checkpoint import Checkpoint
from splitbrain.bench.shrinking.drop_interval import with_pause
from splitbrain.bench.shrinking.failure_hints import suspected_requests
from splitbrain.bench.shrinking.guided_passes import (
    MAX_CONSECUTIVE_MISSES,
    cores_with_specific_messages,
    fewer_requests,
    fewer_requests_until_stuck,
    rerolled_cores,
)
from splitbrain.bench.shrinking.passes import fewer_clients
from splitbrain.bench.shrinking.shrinker import shrink
from splitbrain.bench.shrinking.specific_messages import with_one_message_class
from splitbrain.bench.shrinking.step_passes import shrink_walk
from splitbrain.bench.shrinking.workers import Workers
from splitbrain.support.units import SECOND

PING = Test("ping_pong", seed=100, operations=5, faults="none")


def trials_of(test: Test, fails: Callable[[Test], bool]) -> ShrinkAttempts:
    """Real runs, of which `fails` decides whether they count as the failure."""

    class Scripted(Investigation):
        def is_reproduction(self, result: RunResult, *, in_race: bool = False) -> bool:
            return fails(result.test)

    investigation = Scripted()
    investigation.subject = run(test)
    trials = ShrinkAttempts(setup_of(investigation.subject.test), investigation, Workers(), Checkpoint())
    trials.set_budget(10)
    return trials


def test_a_candidate_runs_with_its_own_seed() -> None:
    trials = trials_of(PING, lambda test: test.seed == 101)
    assert trials.try_in_order([PING, replace(PING, seed=101)])


def test_a_step_continues_with_the_seed_that_failed_last() -> None:
    trials = trials_of(PING, lambda test: test.seed == 2)
    trials.run_reduction(lambda: (replace(PING, operations=count) for count in (4, 3)), seeds=3)
    assert (trials.smallest.test.operations, len(trials.checkpoint.tried)) == (3, 5)


def test_a_separate_budget_is_available_after_the_main_one_is_spent() -> None:
    trials = trials_of(PING, lambda test: True)
    trials.set_budget(0)
    with trials.separate_budget(5):
        assert trials.try_in_order([PING])
    assert not trials.try_in_order([replace(PING, seed=1)])


@pytest.mark.slow
def test_rerolls_keep_the_counterexample_and_vary_both_padding_and_seed() -> None:
    whole = next(pinned_tests_of(run(stored("stale read"))))
    clues = hints_for(run(whole))
    needed = {
        (each.thread, each.f, each.input) for each in map(whole.requests.__getitem__, next(suspected_requests(clues)))
    }
    rerolls = list(rerolled_cores(clues))
    assert rerolls == list(rerolled_cores(clues))
    assert len({each.requests for each in rerolls if each.seed == whole.seed}) > 20
    assert len({each.seed for each in rerolls}) > 20
    for test in rerolls:
        assert len(test.requests) < len(whole.requests)
        assert needed <= {(each.thread, each.f, each.input) for each in test.requests}


def has_step(test: Test, step: WalkStep) -> bool:
    return test.plan is not None and step in test.plan.steps


@pytest.mark.slow
def test_a_costly_walk_loses_steps_even_if_that_needs_another_seed() -> None:
    plan = walk(*["heal, isolate follower, serve, burst 3"] * 6, "isolate leader")
    needed = plan.steps[-1]
    trials = trials_of(Test("raft", plan=plan, seed=100), lambda test: test.seed == 2 and has_step(test, needed))
    shrink_walk(trials, seeds=0)
    assert trials.smallest.plan.steps == (needed,)


def test_removing_requests_gives_up_when_every_proposal_loses_the_failure() -> None:
    clues = hints_for(run(next(pinned_tests_of(run(stored("stale read"))))))
    assert list(fewer_requests_until_stuck(clues)) == list(islice(fewer_requests(clues), MAX_CONSECUTIVE_MISSES))


def test_a_pause_delays_later_events_and_extends_active_faults() -> None:
    def timeline(read_at: str, lasts: str, kill_at: str, time: str) -> Test:
        requests = [Request("write", "x", 1, at="1s"), Request("read", "x", at=read_at), Request("read", "x")]
        faults = [Fault(family="pause", at="1s", lasts=lasts), Fault(family="kill", at=kill_at, lasts="1s")]
        return Test("raft", requests=requests, schedule=faults, time=time)

    assert with_pause(timeline("2s", "2s", "4s", "6s"), 2 * SECOND, SECOND) == timeline("3s", "3s", "5s", "7s")


@pytest.mark.slow
@pytest.mark.long
def test_a_quorum_race_under_random_loss_shrinks_to_a_few_operations() -> None:
    """A read without write-back fails only with two lost messages and two particular read quorums."""
    loss = Fault(family="messages.loss", at=0, lasts="20s", rate=0.15)
    results = (run("quorum_register:system", schedule=[loss], keys=1, seed=seed) for seed in range(500))
    failures = list(islice((each for each in results if each.found_by), 3))
    assert len(failures) == 3
    for failure in failures:
        assert len(shrink(failure).result.history) <= 6


def test_specific_faults_lose_the_same_messages_without_the_other_requests() -> None:
    def lost_since(time: int, result: RunResult) -> set[tuple[str, str]]:
        return {(each.src, each.dst) for each in result.timing.affected_messages if each.sent >= time}

    requests = [Request("read", "x", thread=0, at=2 * number * SECOND) for number in range(6)]
    loss = Fault(family="messages.loss", type="Get", at=0, lasts="12s", rate=0.5)
    results = (
        run("quorum_register:system", requests=requests, schedule=[loss], time="12s", seed=seed) for seed in range(50)
    )
    original = next(each for each in results if len(lost_since(requests[-1].at, each)) == 1)
    clues = changed(hints_for(original), evidence=original.history.operations[-1:])
    core = next(cores_with_specific_messages(clues))
    assert len(core.requests) == 1
    for seed in range(5):
        assert lost_since(0, run(replace(core, seed=seed))) == lost_since(requests[-1].at, original)


def test_a_fault_follows_its_client_when_clients_are_renumbered() -> None:
    loss = Fault(family="messages.loss", on="c3 > s1,s2", at=0, lasts="1s", rate=1)
    test = Test("raft", requests=[Request("read", "x", thread=3)], schedule=[loss])
    assert next(fewer_clients(test)).schedule[0].on == "c0 > s1,s2"


@pytest.mark.slow
def test_shrinking_finds_the_step_and_the_move_that_did_the_damage() -> None:
    plan = walk(*["heal, isolate leader, serve"] * 4, "heal, pause follower, serve", *["heal, cut leader, serve"] * 9)
    trials = trials_of(Test("raft", plan=plan), lambda test: test.plan is not None and "pause" in str(test.plan.steps))
    shrink_walk(trials, seeds=0)
    assert trials.smallest.plan.steps == (WalkStep("pause follower", 4),)


def test_rerolls_let_a_fault_hit_different_moments_of_a_request() -> None:
    requests = [Request("write", "x", number, thread=0, at=number * SECOND // 10) for number in range(1, 20)]
    fault = Fault(family="pause", on="s1", at="1550ms", lasts="10ms")
    result = run(Test("raft", requests=requests, schedule=[fault], time="3s"))
    clues = changed(hints_for(result), evidence=result.history.operations[-1:])
    leads = {fault.at - each.at for test in rerolled_cores(clues) for each in test.requests}
    assert sum(0 <= lead < SECOND // 25 for lead in leads) > 20


def test_a_random_fault_can_concentrate_on_each_message_class() -> None:
    loss = Fault(family="messages.loss", type="Get", at=0, lasts="1ms", rate=0.01)
    requests = [Request("write", "x", number, at=number * SECOND) for number in range(1, 9)]
    result = run("quorum_register:system", requests=requests, schedule=[loss], time="9s")
    assert not result.timing.affected_messages
    reruns = map(run, with_one_message_class(hints_for(result), result.test))
    lost_classes = [{each.type for each in rerun.timing.affected_messages} for rerun in reruns]
    assert sorted(lost_classes, key=sorted) == [{"Get"}, {"Set"}]
