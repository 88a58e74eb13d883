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
from splitbrain.errors import UsageError
from splitbrain.reports.model.failure import failure_of


@pytest.fixture(scope="module")
def invariant_only_failure():
    """A run in which the primary answers too early, and no client notices."""
    tests = seeds("primary_backup", bug="no-backup-ack", faults="kill,partition", operations=40)
    return first(tests, lambda result: result.found_by == ("accepted-first",))


def test_fail_on_linearizable_ignores_an_invariant_with_a_warning(invariant_only_failure):
    result = run(replace(invariant_only_failure.test, fail_on="linearizable"))
    assert not result.found_by
    assert result.record.event_log == invariant_only_failure.record.event_log
    assert (
        "ignored: invariant accepted-first broken, which --fail-on linearizable does not count"
        in result.record.warnings
    )
    assert "--fail-on linearizable" in result.record.command


def test_fail_on_linearizable_keeps_the_invariant_of_a_visible_violation():
    result = first(seeds("primary_backup", bug="no-backup-ack", fail_on="linearizable"), lambda each: each.found_by)
    assert {"accepted-first", "linearizable"} <= set(result.found_by)


@pytest.mark.parametrize("options", [{"fail_on": "views"}, {"fail_on": "linearizable", "stop_on_violation": True}])
def test_invalid_fail_on_is_rejected(options):
    with pytest.raises(UsageError, match=r"fail_on|--fail-on"):
        Test("paxos", **options)


@pytest.mark.slow
def test_a_broken_invariant_is_extended_to_a_violation_with_tolerated_faults(invariant_only_failure, monkeypatch):
    monkeypatch.setattr(client_impact, "MAX_CPU_SECONDS", inf)
    carried, sentence = find_client_impact(invariant_only_failure, Investigation())
    assert failure_of(carried).kind == "answer"
    assert carried.record.findings[0] == invariant_only_failure.record.findings[0]
    assert invariant_only_failure.found_by[0] in sentence
    assert not run(replace(carried.test, bug=None, plan=carried.plan)).found_by


@pytest.mark.slow
@pytest.mark.long
def test_an_extended_run_that_stays_large_gives_way_to_the_shrunk_invariant(
    invariant_only_failure, monkeypatch, tmp_path
):
    monkeypatch.setattr(client_impact, "MAX_CPU_SECONDS", inf)
    recorded = run(invariant_only_failure.test, tmp_path / "run", trials=False)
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


@pytest.mark.slow
def test_an_unsuccessful_search_reports_its_effort(monkeypatch):
    monkeypatch.setattr(client_impact, "MAX_TIME_SHARE", 0)
    harmless = first(seeds("sharded", bug="never-deletes"), lambda result: result.found_by == ("deleted",))
    carried, sentence = find_client_impact(harmless, Investigation(TimeBudget(1000)))
    assert carried is harmless
    assert "1 rerun with additional faults (limit: 3 s" in sentence
