"""Tests that differ only in their options are counted apart."""

from pathlib import Path

from splitbrain import Test
from splitbrain.bench.campaign.remembering.memory import Memory
from splitbrain.bench.campaign.remembering.night import Night
from splitbrain.bench.campaign.remembering.triage import triage_of
from splitbrain.bench.campaign.running.job import Job, without_result
from splitbrain.bench.campaign.running.plan import CampaignPlan
from splitbrain.bench.campaign.running.store import About
from splitbrain.bench.campaign.showing.junit import junit
from splitbrain.bench.campaign.showing.page import overview
from splitbrain.bench.campaign.showing.words import digest, table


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
    night = Night(tmp_path, About(plan=plan, provenance={}), Memory())
    tally = night.tally
    for job in plan.left(()):
        tally.add(without_result(job, "invalid" if job.test.bug else "valid", ""))
    triage = triage_of(night)
    head, *rows = table(tally)
    assert head[3:5] == ("options", "valid")
    assert {row[3]: row[4] for row in rows} == dict.fromkeys([*named, "-"], "2") | {"bug reads-locally": "-"}
    assert "mvcc with isolation=snapshot: 2 valid" in [line.text for line in digest(triage)]
    assert all(name in junit("night", triage) for name in named)
    assert overview(tmp_path, plan, triage, "", "", lambda _: "").title == "1 new failure group"
