"""A wrong answer comes before a broken invariant: it is searched for, and an invariant is carried on to it."""

from math import inf

import pytest
from msgspec.structs import replace
from seed_search import first, seeds

from splitbrain import Test, run
from splitbrain.bench.cli.main import run as command
from splitbrain.bench.investigation import Investigation
from splitbrain.bench.runner.replay_command import replay_command
from splitbrain.bench.shrinking import client_impact, stored_run
from splitbrain.bench.shrinking.client_impact import find_client_impact
from splitbrain.bench.storage.stored_run import read_run
from splitbrain.bench.time_budget import TimeBudget
from splitbrain.compat.former_causes import former_causes
from splitbrain.errors import UsageError
from splitbrain.reports.formatting.normalize import normalize_message
from splitbrain.reports.model.failure import failure_of
from splitbrain.systems.store_words import command_in_words


@pytest.fixture(scope="module")
def unseen():
    """A run in which the primary answers too early, and no client notices."""
    tests = seeds("primary_backup", bug="no-backup-ack", faults="kill,partition", operations=40)
    return first(tests, lambda result: result.found_by == ("accepted-first",))


def test_the_goal_passes_over_an_invariant_and_says_so(unseen):
    result = run(replace(unseen.test, goal="linearizable"))
    assert not result.found_by
    assert result.record.event_log == unseen.record.event_log
    assert (
        "ignored: invariant accepted-first broken, which --fail-on linearizable does not count"
        in result.record.warnings
    )
    assert "--fail-on linearizable" in result.record.command


def test_the_goal_keeps_the_invariant_as_the_sign_of_a_wrong_answer():
    result = first(seeds("primary_backup", bug="no-backup-ack", goal="linearizable"), lambda each: each.found_by)
    assert {"accepted-first", "linearizable"} <= set(result.found_by)


@pytest.mark.parametrize("options", [{"goal": "views"}, {"goal": "linearizable", "stop_on_violation": True}])
def test_a_goal_without_sense_is_refused(options):
    with pytest.raises(UsageError, match=r"fail_on|--fail-on"):
        Test("paxos", **options)


def test_an_invariant_is_carried_on_with_faults_that_the_correct_system_survives(unseen, monkeypatch):
    monkeypatch.setattr(client_impact, "MAX_CPU_SECONDS", inf)
    carried, sentence = find_client_impact(unseen, Investigation())
    assert failure_of(carried).kind == "answer"
    assert carried.record.findings[0] == unseen.record.findings[0]
    assert unseen.found_by[0] in sentence
    assert not run(replace(carried.test, bug=None, plan=carried.plan)).found_by


@pytest.mark.slow
def test_an_extended_run_that_stays_large_gives_way_to_the_shrunk_invariant(unseen, monkeypatch, tmp_path):
    monkeypatch.setattr(client_impact, "MAX_CPU_SECONDS", inf)
    recorded = run(unseen.test, tmp_path / "run", trials=False)
    with monkeypatch.context() as short_of_time:
        short_of_time.setattr(stored_run, "EXTENDED_TIME_SHARE", 0)
        short_of_time.setattr(stored_run, "FEW_FAULTS", 0)
        small, finished = stored_run.shrink_and_save(recorded, recorded.directory, Investigation(TimeBudget(1000)))
    assert (failure_of(small).kind, finished) == ("invariant", False)
    assert len(small.history) <= 2
    extended = recorded.directory / "extended"
    assert small.record.carried_on.endswith(replay_command(extended))
    assert command(["replay", str(extended), "--runs-dir", str(tmp_path / "runs")]) == 1
    assert failure_of(read_run(extended)).kind == "answer"

    # With more time, shrinking continues with the extended run.
    small, finished = stored_run.shrink_and_save(recorded, recorded.directory, Investigation(TimeBudget(2000)))
    assert (failure_of(small).kind, finished) == ("answer", True)


def test_a_search_in_vain_says_how_far_it_went(monkeypatch):
    monkeypatch.setattr(client_impact, "MAX_TIME_SHARE", 0)
    harmless = first(seeds("sharded", bug="never-deletes"), lambda result: result.found_by == ("deleted",))
    carried, sentence = find_client_impact(harmless, Investigation(TimeBudget(1000)))
    assert carried is harmless
    assert "1 rerun with additional faults (limit: 3 s" in sentence


@pytest.mark.parametrize("one", [None, ("c3", 62, "read", "x", None, None)])
@pytest.mark.parametrize("other", [None, ("c1", 7, "cas", "y", 4, None)])
def test_an_invariant_in_words_is_still_known_by_its_tuples(one, other):
    today = f"in slot 5, s3 executes {command_in_words(one)}, but s2 executed {command_in_words(other)}"
    released = f"in slot 5, s3 executes {one}, but another replica executed {other}"
    assert "None" not in today
    assert f"one-value: {normalize_message(released)}" in former_causes(f"one-value: {normalize_message(today)}")
