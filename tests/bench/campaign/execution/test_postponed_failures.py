"""Which failures wait for their localization, and how much time that gets."""

import pytest
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.postponed_failures import TIME_SHARE, PostponedFailures
from splitbrain.bench.search.search_run import LOCALIZATION_SECONDS
from splitbrain.nemesis.plan import Aim, Outline, Plan
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.model.origin import Origin

PLAN = Plan((), Outline(1), aim=Aim(("restart",), "kill", None, most=16))
EARNS_ONE = LOCALIZATION_SECONDS / TIME_SHARE


def job_and_row(number, suspect="rename", cpu=1.0):
    job = Job(number=number, test=Test("compacting_store:system", mode="simulated"), skips_diagnosis=True)
    row = replace(row_without_result(job, "invalid", ""), found_by=("set",), origin=Origin("set", "lost"), key="lost")
    return job, replace(row, plan=PLAN, cpu=cpu, sites=RunCoverage(suspect=suspect))


def passed(number, cpu):
    job, _ = job_and_row(number)
    return job, replace(row_without_result(job, "valid", ""), cpu=cpu)


@pytest.fixture
def postponed():
    failures = PostponedFailures()
    assert failures.postpone(*job_and_row(0))
    return failures


def test_only_a_new_suspect_is_worth_localizing(postponed):
    assert not postponed.postpone(*job_and_row(1))
    assert not postponed.postpone(*passed(2, cpu=1))
    assert postponed.postpone(*job_and_row(3, suspect="remove"))
    assert [(job.number, job.diagnoses) for job in postponed.remaining_jobs()] == [(0, True), (3, True)]


def test_the_tests_earn_the_time_for_each_localization_between_them(postponed):
    postponed.postpone(*job_and_row(1, suspect="remove"))
    assert list(postponed.due_jobs()) == []
    postponed.postpone(*passed(2, cpu=EARNS_ONE))
    assert [job.number for job in postponed.due_jobs()] == [0]
    assert list(postponed.due_jobs()) == []
    postponed.finish(job_and_row(0, cpu=LOCALIZATION_SECONDS + 1)[1])
    assert (list(postponed.due_jobs()), postponed.has_time) == ([], False)
    postponed.postpone(*passed(3, cpu=EARNS_ONE))
    assert [job.number for job in postponed.due_jobs()] == [1]


@pytest.mark.parametrize("rerun", [{"found_by": (), "grade": "valid"}, {"origin": Origin("crash", "panic")}])
def test_a_rerun_that_differs_does_not_replace_the_failure(postponed, rerun):
    (original,) = postponed.rows
    assert postponed.finish(replace(original, **rerun)) is original
    assert postponed.rows == []
