"""Symptoms are put together only on evidence, and each cause stands under the tests that had it."""

import json
import re
from pathlib import Path
from xml.etree import ElementTree

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from splitbrain import Test
from splitbrain.bench.campaign.execution.job import Job, row_without_result
from splitbrain.bench.campaign.execution.plan import CampaignPlan
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.execution.store import CampaignMetadata
from splitbrain.bench.campaign.grouping.examples import ExampleSaver
from splitbrain.bench.campaign.grouping.explanation import Explanation
from splitbrain.bench.campaign.grouping.failure_groups import Part, belongs_to, failure_groups_of
from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.campaign.output.page import ReportLinks, overview
from splitbrain.bench.campaign.tracking.campaign_run import CampaignRun
from splitbrain.bench.campaign.tracking.failure_db import FailureDatabase
from splitbrain.bench.campaign.tracking.triage import triage_of
from splitbrain.bench.cli import main
from splitbrain.bench.storage.run_directory import Results
from splitbrain.nemesis.fault import Effect
from splitbrain.reports.metrics.crash_points import RunCoverage
from splitbrain.reports.metrics.search_cost import SearchCost
from splitbrain.reports.model.causes import operation_of
from splitbrain.reports.model.migration import failure_name
from splitbrain.reports.model.origin import Origin
from splitbrain.reports.model.reason_codes import CHOSEN_SIZE
from splitbrain.reports.model.record import Finding, Liveness, RunRecord, Size
from splitbrain.reports.model.run_counts import RunCounts
from splitbrain.reports.model.trace_summary import Event, TraceSummary
from splitbrain.reports.model.violation import Violation

STALE, STALE_CAS = "linearizable: stale read, of get", "linearizable: stale read, of cas"
LOST = "linearizable: lost write, of get"
VOTED, FORGOT = "one-vote: … has voted for … and …", "one-vote: … forgot its vote for …"
READ, FORWARD = "a.py: on_Request 3-5, read 9", "a.py: on_Request 3 7, forward 12"


def failed_row(cause: str, job: Job | None = None, **fields: object) -> ResultRow:
    row = row_without_result(job or Job(test=Test("raft")), "invalid", "")
    named = {"failure": failure_name(cause), "failed_operation": operation_of(cause)}
    return replace(row, cause=cause, found_by=(cause.partition(":")[0],), **named | fields)


def group_part(cause: str, faults: str | None = None, code: str = READ, bug: str | None = None) -> Part:
    """A symptom whose shrunk run needs these faults, and ends in this code. Without faults it was not shrunk."""
    row = failed_row(cause, bug=bug)
    group = Tally(known=["*dirty*"]).add(row)
    if faults is None:
        return Part(group, Explanation(row))
    effects = tuple(Effect(unit=unit, family=family, started=1) for unit, family in enumerate(faults.split()))
    handler = code and f"a.py:2 {code.split()[1]}"
    event = Event(time=2, node="s1", kind="deliver", text="", position=0, handler=handler, code=code)
    is_invariant = not cause.startswith(("linearizable", "crash"))
    findings = (Finding(monitor=row.found_by[0], sentence="", node="s1", time=2),) if is_invariant else ()
    record = RunRecord(
        **dict.fromkeys(("sentence", "command", "again", "event_log"), ""),
        grade="invalid",
        facts=(),
        healed_at=None,
        ended_at=3,
        effects=effects,
        findings=findings,
        liveness=Liveness(promised=False, met=True, sentence=""),
        story=TraceSummary(sentences=(), events=(event,), look_at=(0,), needs=tuple(range(len(effects)))),
    )
    results = Results(record=record, violation=Violation(kind="", found_by="", sentence=""))
    return Part(group, Explanation(row, Path("report.html"), results, Size(100, 9, 5)))


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (group_part(STALE, "partition"), group_part(STALE_CAS, "pause messages.loss", "a.py: on_Request 3-4, read 10")),
        (group_part(VOTED, "kill"), group_part(FORGOT, "kill disk.loss")),
        (group_part(VOTED, "kill"), group_part("one-leader: … and … lead", "kill partition")),
        (group_part(STALE, "partition", ""), group_part(STALE_CAS, "", "")),
        (group_part(STALE), group_part(STALE_CAS)),
        (group_part(STALE, "kill"), group_part(STALE_CAS)),
    ],
)
def test_similar_failures_share_a_group(one: Part, other: Part) -> None:
    assert belongs_to(other, [one])


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (group_part(STALE, "partition"), group_part(LOST, "partition")),
        (group_part(STALE, "partition"), group_part(LOST, "kill")),
        (group_part(STALE, "partition"), group_part(STALE_CAS, "clock.drift")),
        (group_part(STALE, "partition"), group_part(LOST, "partition", FORWARD)),
        (group_part(STALE, "partition"), group_part(STALE_CAS, "partition", FORWARD)),
        (group_part(STALE, "partition", ""), group_part(LOST, "partition", "")),
        (group_part(STALE, "partition"), group_part(LOST)),
        (group_part(STALE, ""), group_part(VOTED, "")),
        (group_part(VOTED), group_part(FORGOT)),
        (group_part(VOTED, "kill"), group_part(FORGOT, "kill", "a.py: start 1")),
        (group_part(STALE, "kill"), group_part(STALE, "kill", bug="lazy-log")),
        (group_part(STALE, "kill"), group_part("linearizable: dirty read, of get", "kill")),
        (group_part("crash: … on_Ask: KeyError: …", ""), group_part("crash: … on_Ask: IndexError: …", "")),
    ],
)
def test_different_failures_have_separate_groups(one: Part, other: Part) -> None:
    assert not belongs_to(one, [other])
    assert not belongs_to(other, [one])


@pytest.mark.parametrize("vague", ["not linearizable", "stale read or lost write"])
def test_a_group_keeps_its_most_specific_name(vague: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "splitbrain.bench.campaign.grouping.failure_groups.explanation_of",
        lambda row, _: group_part(row.cause, "partition").explanation,
    )
    plan = CampaignPlan(tests=(Job(test=Test("raft", seed=0)),), seeds=3)
    campaign = CampaignRun(tmp_path, CampaignMetadata(name="n", plan=plan, provenance={}), FailureDatabase())
    for number, name in enumerate((vague, vague, "duplicate append")):
        campaign.add(failed_row(f"linearizable: {name}, of get", plan.job(number)))

    triage = triage_of(campaign)
    (group,), (stored,) = triage.failure_groups, triage.failure_db.failure_groups
    assert group.name == stored.name == "duplicate append"
    assert group.other_names == [vague]


def test_no_chain_of_symptoms_merges_two_groups() -> None:
    cause = [group_part(STALE, "partition"), group_part(STALE_CAS)]
    assert not belongs_to(group_part("linearizable: stale read, of append", "kill", FORWARD), cause)


def test_known_patterns_accept_names_and_causes() -> None:
    for pattern in ("raft: stale read", "raft: linearizable: stale read, of cas"):
        assert Tally(known=[pattern]).add(failed_row(STALE_CAS)).known
    for pattern in ("raft: one-vote", "raft: one-vote: *"):
        assert Tally(known=[pattern]).add(failed_row(VOTED)).known
    assert not Tally(known=["raft: stale read", "paxos: lost write"]).add(failed_row(LOST)).known


@pytest.mark.parametrize(
    ("kind", "fields", "is_known"),
    [
        ("power", {"required_kinds": ("power", "network")}, True),
        ("network", {"required_kinds": ("pause", "network")}, True),
        ("power", {"required_kinds": ("kill",)}, False),
        ("kill", {"required_kinds": ("disk error", "kill")}, False),
        ("network", {"required_kinds": ("kill", "network")}, False),
        ("power", {"assumed_kinds": ("power",)}, False),
    ],
)
def test_a_known_entry_matches_only_the_tested_requirement(kind, fields, is_known) -> None:
    assert Tally(known=[f"raft: lost write (requires {kind})"]).add(failed_row(LOST, **fields)).known == is_known


@pytest.mark.parametrize(("faults", "groups"), [(("power", "network"), 1), (("kill", "network"), 2)])
def test_a_violation_joins_a_group_only_if_its_run_had_the_required_faults(faults, groups, tmp_path: Path) -> None:
    plan = CampaignPlan(tests=(Job(test=Test("raft", seed=0)),), seeds=2)
    night = CampaignRun(tmp_path, CampaignMetadata(plan=plan, provenance={}), FailureDatabase())
    origin = Origin("linearizable", "lost write")
    night.add(failed_row(LOST, plan.job(0), origin=origin, fault_kinds=("power",), required_kinds=("power",)))
    night.add(night.with_assumed_kinds(failed_row(LOST, plan.job(1), origin=origin, fault_kinds=faults)))
    assert len(triage_of(night).failure_groups) == groups


def test_a_group_has_its_failure_rate_and_real_time_runs_are_not_shrunk(tmp_path: Path) -> None:
    tests = [Test("raft", servers=servers, mode="real") for servers in (3, 5, 7)]
    plan = CampaignPlan(tests=tuple(Job(test=test) for test in tests), seeds=1)
    night = CampaignRun(tmp_path, CampaignMetadata(plan=plan, provenance={}), FailureDatabase())
    tally = night.tally
    tally.add(failed_row(STALE, plan.job(0), tested=RunCounts(episodes={"kill": 1, "pause": 2})))
    tally.add(failed_row(STALE_CAS, plan.job(1), tested=RunCounts(episodes={"pause": 1})))
    tally.add(row_without_result(plan.job(2), "valid", ""))
    (cause,) = overview(tmp_path, plan, triage_of(night), "", "", lambda _: "", ReportLinks(lambda _: None, str)).groups
    assert (cause.failures, cause.runs) == (2, 2)
    assert dict(cause.details)["Example"] == "Not shrunk, because a real-time run is not deterministic"
    assert dict(cause.details)["Faults in all its runs"] == "pause"
    assert ExampleSaver(tmp_path, plan, tally, 3, 60, 1).pending_jobs() == ([], [])


@pytest.mark.parametrize("effort", [UNSET, SearchCost(kind="drawn", sizes=(("servers", 5),))], ids=["lost", "recorded"])
def test_an_unconfirmed_size_is_rerun_only_with_its_control_runs(tmp_path: Path, effort: SearchCost) -> None:
    """Without the sizes that the search chose, the rerun would take the failure for a definite one."""
    plan = CampaignPlan(tests=(Job(test=Test("raft")),), seeds=1)
    row = row_without_result(plan.job(0), "unknown", "the run fails only with 5 servers")
    tally = Tally()
    tally.add(replace(row, reason_code=CHOSEN_SIZE, doubts=("risky-move",), effort=effort))
    required, optional = ExampleSaver(tmp_path, plan, tally, 1, 0, 1).pending_jobs()
    assert [(job.localizes, job.effort) for job in required + optional] == ([(True, effort)] if effort else [])


def test_time_is_left_for_shrinking_and_is_shared(tmp_path: Path) -> None:
    plan = CampaignPlan(tests=(Job(test=Test("raft")),), seconds=120)
    tally = Tally()
    keeping = ExampleSaver(tmp_path, plan, tally, examples=1, shrink_seconds=60, concurrency=2)
    assert keeping.reserved_seconds() == 0
    for number, cause in enumerate((STALE, LOST, VOTED, FORGOT)):
        tally.add(failed_row(cause, plan.job(number), seconds=0.1))
    assert 0 < keeping.reserved_seconds() < 60
    first, _ = keeping.pending_jobs()
    assert [keeping.with_share(job, first, 20).wall_seconds for job in first] == [10, 10, 20, 20]
    tally.add(failed_row(STALE_CAS, plan.job(4), seconds=30))
    assert keeping.reserved_seconds() == 60
    assert len(failure_groups_of(tally, lambda _: None)) == 4


@pytest.mark.slow
@pytest.mark.long
def test_each_failure_group_has_a_shrunk_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("two.toml").write_text('system = "two_phase_commit"\nbug = ["majority-commits", "silence-is-consent"]\n')
    assert main.run(["campaign", "two.toml", "--seeds", "1", "--shrink", "--junit", "junit.xml", "--json"]) == 1
    majority, silence = sorted(json.loads(capsys.readouterr().out)["causes"], key=lambda cause: cause["bug"])
    assert (majority["name"], majority["shrunk"], majority["needs_faults"]) == ("all-prepared", True, [])
    assert majority["ends_in"].startswith("on_Vote (")
    assert silence["shrunk"]
    assert silence["needs_faults"]
    rows = Path("runs/two/index.html").read_text().split("<tbody data-searched>")[1:]
    for cause in (majority, silence):
        (section,) = (row for row in rows if f"<small>bug {cause['bug']}</small>" in row)
        (command,) = re.findall(r"<code>splitbrain (replay .*?)</code>", section)
        assert command == f"replay {cause['examples'][0]['run']}/smallest"
        assert main.run(command.split()) == 1
    failures = [case.findtext("failure") for case in ElementTree.parse("junit.xml").iter("testcase")]
    assert len(failures) == 2
    assert all("\n> " in text and Path(text.partition("Report: ")[2]).is_file() for text in failures)


@pytest.mark.parametrize(("known", "failures"), [((), 3), (("stale read",), 1)])
def test_a_loss_stays_apart_from_stale_reads_at_the_same_crash_point(known, failures) -> None:
    tally = Tally(known=known)
    for cause in (STALE, STALE_CAS, LOST):
        tally.add(failed_row(cause, sites=RunCoverage(blamed=("before sync log",))))
    groups = {cause.name: cause.count for cause in failure_groups_of(tally, lambda row: None)}
    assert (groups, tally.failures) == ({"stale read": 2, "lost write": 1}, failures)
