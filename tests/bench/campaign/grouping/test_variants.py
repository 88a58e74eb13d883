"""Tests that differ only in their options are counted apart."""

from pathlib import Path

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.store import CampaignMetadata
from splitbrain.bench.campaign.output.junit import junit
from splitbrain.bench.campaign.output.page import ReportLinks, overview
from splitbrain.bench.campaign.output.terminal import brief_table, table
from splitbrain.bench.campaign.tracking.campaign_run import CampaignRun
from splitbrain.bench.campaign.tracking.failure_db import FailureDatabase
from splitbrain.bench.campaign.tracking.triage import triage_of


def test_a_campaign_shows_the_options_of_its_tests(tmp_path: Path) -> None:
    tests = [
        Test("mvcc", options={"isolation": "serializable"}),
        Test("mvcc", options={"isolation": "snapshot"}),
        Test("raft", servers=3, time="3s"),
        Test("raft", servers=5, time="3s"),
        Test("raft", bug="reads-locally"),
        Test("paxos"),
    ]
    plan = CampaignPlan(tests=tuple(Job(test=test) for test in tests), seeds=2)
    named = ["isolation=serializable", "isolation=snapshot", "servers=3", "servers=5", "bug reads-locally"]
    assert plan.variants == [*named, ""]
    night = CampaignRun(tmp_path, CampaignMetadata(plan=plan, provenance={}), FailureDatabase())
    tally = night.tally
    for job in plan.remaining_jobs(()):
        tally.add(row_without_result(job, "invalid" if job.test.bug else "valid", ""))
    triage = triage_of(night)
    head, *rows = table(tally)
    assert head[3:5] == ("options", "valid")
    assert {row[3]: row[4] for row in rows} == dict.fromkeys([*named, "-"], "2") | {"bug reads-locally": "-"}
    assert "mvcc with isolation=snapshot: 2 valid" in [line.text for line in brief_table(triage.tally)]
    assert all(name in junit("night", triage) for name in named)
    assert (
        overview(tmp_path, plan, triage, "", "", lambda _: "", ReportLinks(lambda _: None, str)).title
        == "1 new failure group"
    )
