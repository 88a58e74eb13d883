"""The blame and the risky moves, on made-up servers whose flaws are known."""

import pytest
from made_up_runs import SITES, STORE, MadeUpRuns

from splitbrain import Aim, Outline, Plan, Test
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.checkers.anomaly_names import anomaly_name


def row_of(monkeypatch, server, large=False):
    MadeUpRuns(monkeypatch, server)
    aim = Aim(("burst", "restart"), "kill", "power", 16, enlarges_values=large)
    options = {"values": "large"} if large else {}
    test = Test(STORE, mode="simulated", options=options, plan=Plan((), Outline("20s"), aim=aim))
    return run_job(Job(test=test, localizes=True))


@pytest.mark.parametrize("site", SITES)
def test_the_flawed_crash_point_is_located(site, monkeypatch):
    assert row_of(monkeypatch, lambda had: "lost write" if site in had else "valid").crash_points == site


def test_a_failure_that_needs_two_crash_points_has_no_single_location(monkeypatch):
    row = row_of(monkeypatch, lambda had: "lost write" if {SITES[0], SITES[2]} <= had else "valid")
    assert (row.grade, row.crash_points, row.sites.blamed) == ("invalid", "", (SITES[2],))


def test_a_common_failure_does_not_replace_a_rare_one(monkeypatch):
    row = row_of(monkeypatch, lambda had: "lost write" if SITES[1] in had else "value nobody wrote")
    assert (row.name, row.crash_points) == ("stale read or lost write", SITES[1])
    assert [each.name for each in row.others] == ["value nobody wrote"]


@pytest.mark.parametrize(
    ("needs", "failure", "grade"),
    [
        ({"large", "kill"}, "lost write", "invalid"),
        ({"large", "kill"}, "crash", "crashed"),
        ({"large"}, "value nobody wrote", "unknown"),
        ({"large"}, "crash", "unknown"),
    ],
)
def test_large_values_do_not_dismiss_a_violation(needs, failure, grade, monkeypatch):
    row = row_of(monkeypatch, lambda had: failure if needs <= had else "valid", large=True)
    assert row.grade == grade
    assert anomaly_name(failure) in " ".join((row.sentence, *row.run_warnings))
