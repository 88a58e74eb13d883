"""Livelocks, slow failovers and replicas that do not catch up. The servers' flaws say which runs must fail."""

import itertools

import pytest
from traced import needs_tracer
from walks import walk

from splitbrain import SECOND, Fault, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.shrinking.recordings import recordings
from splitbrain.reports.model.failure import has_same_failure

pytestmark = [pytest.mark.slow, needs_tracer, pytest.mark.usefixtures("in_tmp_path")]

RESTART = Fault(family="kill", on="n3", at="100ms", lasts="100ms")


def run_store(flaw, system="system", **options):
    return run(f"quorum_store:{system}", seed=1, options={"flaw": flaw}, diagnose=False, **options)


def outage(family="pause", on="n1", at="500ms", lasts="5s", shape=""):
    return Fault(family=family, on=on, at=at, lasts=lasts, shape=shape)


def longest_wait(result):
    """The longest time without a success, in seconds."""
    times = sorted(op.completed for op in result.history if op.outcome == "ok")
    return max(later - earlier for earlier, later in itertools.pairwise([*times, result.record.ended_at])) / SECOND


@pytest.mark.long_except("late-5-pause-", "late-5-partition-isolate")
@pytest.mark.parametrize(("family", "shape"), [("kill", ""), ("pause", ""), ("partition", "isolate")])
@pytest.mark.parametrize("flaw", ["late-2", "late-5"])
def test_an_outage_fails_if_it_lasts_three_times_the_failover(flaw, family, shape):
    result = run_store(flaw, schedule=[outage(family, shape=shape)], time="6s", timeout="700ms")
    assert result.record.liveness.is_violated == (longest_wait(result) > 3) == (flaw == "late-5")
    if flaw == "late-5":
        assert result.record.sentence.startswith("no service from a majority: n2 and n3 served no client")
    assert not any("set `failover`" in warning for warning in result.record.warnings)


@pytest.mark.parametrize(
    ("flaw", "schedule", "options"),
    [
        ("none", [outage("partition", "n1,n2", shape="thirds")], {}),  # no majority
        ("nonvoter", [outage()], {}),  # one of two voters
        ("stuck", [RESTART, outage(at="1s")], {}),  # n3 has had no time to catch up.
        ("late-5", [outage()], {"beyond_tolerance": True}),
        ("late-5", [outage()], {"system": "undeclared"}),
    ],
)
def test_an_outage_that_nothing_rules_out_is_no_violation(flaw, schedule, options):
    result = run_store(flaw, schedule=schedule, time="6s", timeout="700ms", **options)
    assert longest_wait(result) > 3
    assert not result.record.liveness.is_violated


@pytest.mark.long
@pytest.mark.parametrize("system", ["system", "undeclared"])
@pytest.mark.parametrize("flaw", ["none", "stuck"])
def test_the_ending_of_a_walk_needs_a_replica_that_has_restarted(flaw, system):
    # The undeclared store first shows that it serves without each server.
    absences = [f"heal, serve, pause {target}, serve" for target in ("leader", *["follower"] * 4)]
    plan = walk(*absences, "heal, restart leader, serve")
    result = run_store(flaw, system, clients=9, keys=1, faults="kill,pause", plan=plan)
    assert result.record.liveness.is_violated == (flaw == "stuck")
    if flaw == "stuck":
        assert "n2" in result.record.liveness.summary.partition(" served no client")[0]
        assert has_same_failure(result, run(recordings(result)[-1], diagnose=False))


def test_a_write_at_an_isolated_server_does_not_show_that_others_have_its_key():
    schedule = [outage("partition", at="100ms", lasts="500ms", shape="isolate"), outage(at="7s", lasts="9s")]
    result = run_store("unreplicated", "undeclared", schedule=schedule, keys=1, time="16s", timeout="700ms")
    assert any(op.f == "write" and op.outcome == "ok" for op in result.history if 0 < op.invoked < SECOND)
    assert longest_wait(result) > 8
    assert not result.record.liveness.is_violated


@pytest.mark.parametrize(("flaw", "grade"), [("none", "valid"), ("stuck", "invalid")])
def test_the_availability_check_works_for_a_store(flaw, grade):
    result = run_store(flaw, faults="kill,away", time="2s")
    assert result.grade == grade
    assert ("stayed available without" in result.record.liveness.sentence) == (flaw == "none")


@pytest.mark.long
def test_a_livelock_ends_a_walk_and_shows_its_messages(tmp_path):
    plan = walk("restart follower, rest, serve", *["serve"] * 5)
    result = run_store("livelock", clients=9, plan=plan, directory=tmp_path / "run")
    assert result.record.liveness.is_violated
    assert len(result.timing.walk.step_starts) < 3
    assert any("link was delayed by 20 ms" in warning for warning in result.record.warnings)
    assert "BEHIND" in str(result.record.story)
    # Without the delay, the two links carry over 6,000 packets in a second.
    assert result.events < 2000 * result.record.ended_at / SECOND


@pytest.mark.long
def test_a_passing_run_with_an_unserved_majority_is_saved(tmp_path):
    cuts = [
        outage("partition", lasts="1800ms", shape="isolate"),
        outage("partition", at="4s", lasts="450ms", shape="isolate"),
    ]
    test = run_store("late-2", schedule=cuts, time="5s").test
    row = run_job(Job(test=test, runs_dir=str(tmp_path), saved_warnings=()))
    [saved] = (tmp_path / "warnings").iterdir()
    assert row.passed
    assert row.warning_dir == str(saved)
    assert "started" in (saved / "nodes" / "n1.log").read_text()
